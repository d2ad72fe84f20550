package discovery

import (
	"strings"
	"testing"
)

func TestSyntaxErrorsNameTheCause(t *testing.T) {
	for _, c := range []struct {
		parse      func([]byte, int) ([]Server, details, error)
		list, want string
	}{
		{parseJSON, "[{\"targets\": [\"10.0.0.1\"]},\n]", "line 2: JSON has no comma before ]"},
		{parseJSON, `[{"targets": ["10.0.0.1"], }]`, "JSON has no comma before }"},
		{parseJSON, "// web\n[]", "JSON has no comments"},
		{parseYAML, "- targets:\n\t- 10.0.0.1\n", "not with tabs"},
	} {
		if _, _, err := c.parse([]byte(c.list), 10); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %s", c.list, err, c.want)
		}
	}
}

package heartbeat

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/convert"
)

func TestEmptyResources(t *testing.T) {
	for text, want := range map[string]bool{"": true, "# lb1 192.0.2.10\n\n": true, "lb1 192.0.2.10\n": false} {
		files := []convert.File{{Name: haCF, Data: []byte("node lb1 lb2\n")}, {Name: haResources, Data: []byte(text)}}
		notes := fmt.Sprint(Convert(files, convert.Options{}).Notes)
		if got := strings.Contains(notes, "has no resources"); got != want {
			t.Errorf("%q: refused: %t, want %t: %s", text, got, want, notes)
		}
	}
}

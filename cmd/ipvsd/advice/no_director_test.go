package advice

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestAdviceWithoutDirector(t *testing.T) {
	const file, record = "etc/ipvsd/ipvsd.toml", "var/lib/ipvsd-realserver/realserver.json"
	for want, files := range map[string]fstest.MapFS{
		"there is no /etc/ipvsd/ipvsd.toml; write it with `ipvsd init`": {"var/lib/ipvsd-realserver/other": {}},
		"try `ipvsd realserver status`":                                 {record: {}},
		"<nil>":                                                         {record: {}, file: {}},
	} {
		root := t.TempDir()
		if err := os.CopyFS(root, files); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(WithoutFile(root)); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

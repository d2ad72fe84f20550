package rollout

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/reload"
)

// lb3 is dead. Only a file that removes it may leave it out.
func TestAbsentDirector(t *testing.T) {
	for removed, want := range map[string][]reload.DirectorResult{
		`, "127.0.0.1:3"`: {{Name: "lb2"}, {Name: "lb1"}},
		`, "127.0.0.1:2"`: {{Name: "lb3", Error: "doesn't answer"}},
		"":                {{Name: "lb3", Error: "doesn't answer"}},
	} {
		withDirectors(t, func(net *network) {
			net.mu.Lock()
			net.nodes["lb3"].kill()
			net.mu.Unlock()
			one := net.nodes["lb1"]
			text := strings.Replace(one.text(newFile), removed, "", 1)
			a, _ := one.files.Apply(net.t.Context(), Request{Text: text, UID: os.Getuid()})
			if diff := cmp.Diff(want, a.Directors); diff != "" {
				net.t.Errorf("without %q (-want +got):\n%s", removed, diff)
			}
		})
	}
}

package demo

import (
	"strings"
	"testing"
)

func TestCheckPackages(t *testing.T) {
	const install = "the demo needs more packages. On Debian and Ubuntu:\n  sudo apt-get install --no-install-recommends "
	const disable, why = "\n  sudo systemctl disable --now ", "   # the demo starts its own"
	for _, c := range []struct {
		installed string
		scale     bool
		want      string
	}{
		{"", false, install + "nginx-light bird2   # bird2 only for --scale" + disable + "nginx bird" + why},
		{"nginx-light", false, ""},
		{"nginx-light", true, install + "bird2" + disable + "bird" + why},
		{"nginx-light bird2", true, ""},
	} {
		got := ""
		if err := checkPackages(c.scale, func(p string) bool { return strings.Contains(c.installed, p) }); err != nil {
			got = err.Error()
		}
		if got != c.want {
			t.Errorf("with %q, scale %t:\n%s\nwant\n%s", c.installed, c.scale, got, c.want)
		}
	}
}

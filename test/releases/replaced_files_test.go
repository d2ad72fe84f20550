package releases

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestReplacedFileOfRelease: a release has kept the file that apply --all replaced. After the upgrade, that copy
// undoes the change, and the next copy doesn't overwrite it.
func TestReplacedFileOfRelease(t *testing.T) {
	for _, release := range builds.Since("0.7") {
		t.Run(release, func(t *testing.T) { replacedFile(t, release) })
	}
}

func replacedFile(t *testing.T, release string) {
	c := newPair(t)
	one, two := c.Directors[0], c.Directors[1]
	file := func(i, weight int) string {
		return witnessedTable(c, i) + service("web", 80, fmt.Sprintf(`real = [{ address = "192.0.2.254", weight = %d }]`, weight))
	}
	for i, d := range c.Directors {
		start(d, release, file(i, 1))
		lab.Eventually(t, "lb1 has the VIP", one.HoldsVIP)
	}
	c.AwaitHolder(one.Name)
	one.Write(noHTTP + file(0, 2))
	one.Must("apply", "--all")

	two.StopWith(syscall.SIGUSR2, stopLimit)
	start(two, thisTree, file(1, 2))
	c.AwaitHolder(one.Name)
	two.Must("apply", "--all", two.Config()+".replaced.1")
	for _, d := range c.Directors {
		if got, want := reals(d)["web 192.0.2.254:80"], "weight 1"; got != want {
			t.Errorf("%s has %q, want %q", d.Name, got, want)
		}
	}
	for suffix, want := range map[string]string{".replaced.1": "weight = 1", ".replaced.2": "weight = 2"} {
		if got := farm.ReadFile(t, two.Config()+suffix); !strings.Contains(got, want) {
			t.Errorf("the copy %s lacks %q:\n%s", suffix, want, got)
		}
	}
}

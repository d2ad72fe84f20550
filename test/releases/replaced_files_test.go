package releases

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestReplacedFileOfRelease: a release has kept the file that apply --all replaced. After the upgrade, that copy
// undoes the change, and the next copy doesn't overwrite it.
func TestReplacedFileOfRelease(t *testing.T) {
	withPrevious(t, replaceFile, func(c *farm.Cluster, _ string) {
		c.Directors[1].StopWith(syscall.SIGUSR2, stopLimit)
		expectUndo(c)
	})
}

func TestStoredReplacedFile(t *testing.T) {
	withStored(t, "0.7", replaceFile, func(c *farm.Cluster, _ string) {
		start(c.Directors[0], thisTree, weightedFile(c, 0, 2))
		expectUndo(c)
	})
}

func weightedFile(c *farm.Cluster, i, weight int) string {
	return witnessedTable(c, i) + service("web", 80, fmt.Sprintf(`real = [{ address = "192.0.2.254", weight = %d }]`, weight))
}

func replaceFile(c *farm.Cluster, release string) {
	one := c.Directors[0]
	for i, d := range c.Directors {
		start(d, release, weightedFile(c, i, 1))
		lab.Eventually(c.T, "lb1 has the VIP", one.HoldsVIP)
	}
	c.AwaitHolder(one.Name)
	one.Write(noHTTP + weightedFile(c, 0, 2))
	one.Must("apply", "--all")
}

func expectUndo(c *farm.Cluster) {
	t, one, two := c.T, c.Directors[0], c.Directors[1]
	start(two, thisTree, weightedFile(c, 1, 2))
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

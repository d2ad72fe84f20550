package releases

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// storedElection decodes what a director has stored for its next process.
func storedElection(d *farm.Director) core.Memory {
	d.T.Helper()
	var record struct{ Election core.Memory }
	if err := json.Unmarshal([]byte(farm.ReadFile(d.T, filepath.Join(d.StateDir(), "addresses.json"))), &record); err != nil {
		d.T.Fatal(err)
	}
	return record.Election
}

// TestVotesAndChoiceOfRelease: an operator has moved the VIP to a director with a lower priority and a failing track.
// It stays there over the upgrade of both directors, and this tree reads how long the release's votes last.
func TestVotesAndChoiceOfRelease(t *testing.T) {
	withPrevious(t, chooseSecond, func(c *farm.Cluster, _ string) {
		for _, i := range []int{1, 0} {
			c.Directors[i].StopWith(syscall.SIGUSR2, stopLimit)
			upgradeVoter(c, i)
			expectChoiceLasts(c, c.Directors[i].Name)
		}
		expectUnpin(c)
	})
}

// TestStoredVotesAndChoice upgrades both directors at once, so that only their files have the choice.
func TestStoredVotesAndChoice(t *testing.T) {
	withStored(t, "0.7", chooseSecond, func(c *farm.Cluster, _ string) {
		// A choice lasts only while the VIP does. The release left it in the kernel like this.
		const vip = "ip addr add 192.0.2.10/32 dev eth0 label eth0:vip metric 7760240 valid_lft 5 preferred_lft 5 noprefixroute"
		c.Directors[1].Host.Run(strings.Fields(vip)...)
		upgradeVoter(c, 1)
		upgradeVoter(c, 0)
		expectChoiceLasts(c, "both")
		expectUnpin(c)
	})
}

func preemptingFile(c *farm.Cluster, i int) string {
	const keys = "priority = %d\npreempt = true\nprofile = \"relaxed\"\n[[cluster.track]]\nfile = %q\n"
	return witnessedTable(c, i) + fmt.Sprintf(keys, 150-50*i, c.Directors[i].Path("penalty")) + vipTable
}

func chooseSecond(c *farm.Cluster, release string) {
	one, two := c.Directors[0], c.Directors[1]
	two.Save("penalty", "30")
	for i, d := range c.Directors {
		start(d, release, preemptingFile(c, i))
	}
	c.AwaitHolder(one.Name)
	time.Sleep(10 * time.Second) // a first process stores no promise while it may be bound by an unknown one
	one.Must("failover", "--force")
	c.AwaitHolder(two.Name)
}

// upgradeVoter starts this tree on a director whose release has stopped.
func upgradeVoter(c *farm.Cluster, i int) {
	d := c.Directors[i]
	if got, want := storedElection(d).Promise, core.Relaxed.Dead; got != want {
		c.T.Errorf("the votes of %s last for %v, want %v", d.Name, got, want)
	}
	start(d, thisTree, preemptingFile(c, i))
}

func expectChoiceLasts(c *farm.Cluster, upgraded string) {
	time.Sleep(30 * time.Second)
	if !c.Directors[1].HoldsVIP() {
		c.T.Fatalf("after the upgrade of %s, the VIP has left lb2", upgraded)
	}
}

func expectUnpin(c *farm.Cluster) {
	one := c.Directors[0]
	one.Must("failover", "--unpin")
	lab.Within(c.T, 30*time.Second, "without the choice, lb1 has the VIP", one.HoldsVIP)
}

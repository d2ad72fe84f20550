package releases

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/builds"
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
	for _, release := range builds.Since("0.7") {
		t.Run(release, func(t *testing.T) { votesAndChoice(t, release) })
	}
}

func votesAndChoice(t *testing.T, release string) {
	c := newPair(t)
	one, two := c.Directors[0], c.Directors[1]
	file := func(i int) string {
		const keys = "priority = %d\npreempt = true\nprofile = \"relaxed\"\n[[cluster.track]]\nfile = %q\n"
		return witnessedTable(c, i) + fmt.Sprintf(keys, 150-50*i, c.Directors[i].Path("penalty")) + vipTable
	}
	two.Save("penalty", "30")
	for i, d := range c.Directors {
		start(d, release, file(i))
	}
	c.AwaitHolder(one.Name)
	time.Sleep(10 * time.Second) // a first process stores no promise while it may be bound by an unknown one
	one.Must("failover", "--force")
	c.AwaitHolder(two.Name)

	for _, i := range []int{1, 0} {
		d := c.Directors[i]
		d.StopWith(syscall.SIGUSR2, stopLimit)
		if got, want := storedElection(d).Promise, core.Relaxed.Dead; got != want {
			t.Errorf("the votes of %s last for %v, want %v", d.Name, got, want)
		}
		start(d, thisTree, file(i))
		time.Sleep(30 * time.Second)
		if !two.HoldsVIP() {
			t.Fatalf("after the upgrade of %s, the VIP has left %s", d.Name, two.Name)
		}
	}
	one.Must("failover", "--unpin")
	lab.Within(t, 30*time.Second, "without the choice, lb1 has the VIP", one.HoldsVIP)
}

package cluster

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestClusterUpgrade upgrades three directors to a later version, one at a time as
// the package does it, and goes back to this one. No request fails, the held
// connection lives, and a drain that was given to the later version still holds.
func TestClusterUpgrade(t *testing.T) {
	tr := scenario.NewTrial(farm.NewCluster(t, 3))
	tr.StartAll(scenario.Relaxed)
	tr.Holds = append(tr.Holds, tr.Client.Hold("tcp", "192.168.0.105:7"))
	time.Sleep(scenario.SyncDelay)
	load := tr.Client.Load("http://192.168.0.105/")
	tr.Loads = append(tr.Loads, load)

	this := farm.Binary()
	if _, err := os.Stat(this + laterSuffix); err != nil {
		t.Fatalf("%v; build it with -tags futureversion", err)
	}
	for _, name := range []string{"loadb3", "loadb2", "loadb1"} {
		install(tr, this+laterSuffix, name)
		tr.Whole("upgraded "+name, tr.Directors[0].Group("default").Holder)
	}

	tr.Directors[0].Must("drain", "192.168.0.102")
	// A connection that ended while the address moved may count for some minutes.
	drained := func() bool {
		for _, l := range tr.Directors {
			if s := farm.FindReal(l.Status(), "web", "192.168.0.102:80").State; s != status.StateDrained && s != status.StateDraining {
				return false
			}
		}
		return true
	}
	tr.Await("all directors know the drain", drained)
	tr.Table = []string{scenario.TutorialTable[0], scenario.TutorialTable[1], scenario.TutorialTable[3], scenario.TutorialTable[4]}

	for _, name := range []string{"loadb3", "loadb1", "loadb2"} {
		install(tr, this, name)
		tr.Whole("downgraded "+name, tr.Directors[0].Group("default").Holder)
		tr.Await("the drain still holds", drained)
		// The file that the later version wrote was read, not only the others' answers.
		l := tr.LB(name)
		tr.Logged(l, "records used: ", "a copy of the file is")
		copies, _ := filepath.Glob(filepath.Join(l.Dir, "state", "intents.json.broken-*"))
		if len(copies) != 1 || !strings.Contains(farm.ReadFile(t, copies[0]), "pause") {
			t.Errorf("%s: copies of the later version's file: %v", l.Name, copies)
		}
	}
	tr.End()
	scenario.NoneFailed(t, load.Report())
	for _, l := range tr.Directors {
		for _, complaint := range []string{"invalid overrides", "invalid operator commands", "is not accepted as a director"} {
			if strings.Contains(l.Proc.Output(), complaint) {
				t.Errorf("%s logs %q", l.Name, complaint)
			}
		}
	}
}

// install replaces the binary of a director as the package does: an active one
// hands over first, and the restart leaves everything in place.
func install(tr *scenario.Trial, binary, name string) {
	tr.T.Helper()
	l := tr.LB(name)
	if l.HoldsVIP() {
		// The others don't vote in the first seconds after their own start, and say so.
		tr.Await(name+" hands over", func() bool {
			_, code := l.Try("failover")
			return code == 0
		})
	}
	l.Proc.Signal(syscall.SIGUSR2)
	tr.Await(name+" ends", func() bool { return !l.Running() })
	launchBinary(l, binary)
	tr.Await("all directors are ready and see all, and the active one", func() bool {
		for _, other := range tr.Directors {
			s := other.Status()
			if !s.Ready || s.Cluster == nil || s.Cluster.Groups[0].Holder == "" {
				return false
			}
			for _, m := range s.Cluster.Members {
				if m.State != "alive" {
					return false
				}
			}
		}
		return true
	})
}

// launchBinary starts the daemon of another binary. Commands and later starts use the binary under test.
func launchBinary(d *farm.Director, binary string) {
	other := *d
	other.Binary = binary
	d.Proc = other.Launch()
}

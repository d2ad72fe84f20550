package scenario

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

// TestClusterUpgrade upgrades three directors to a later version, one at a time as
// the package does it, and goes back to this one. No request fails, the held
// connection lives, and a drain that was given to the later version still holds.
func TestClusterUpgrade(t *testing.T) {
	tr := newTrial(newCluster(t, 3))
	tr.startAll(relaxed)
	tr.holds = append(tr.holds, tr.client.Hold("tcp", "192.168.0.105:7"))
	time.Sleep(syncDelay)
	load := tr.client.Load("http://192.168.0.105/")
	tr.loads = append(tr.loads, load)

	this := os.Getenv(binaryVar)
	if _, err := os.Stat(this + laterSuffix); err != nil {
		t.Fatalf("%v; build it with -tags futureversion", err)
	}
	for _, name := range []string{"loadb3", "loadb2", "loadb1"} {
		tr.install(this+laterSuffix, name)
		tr.whole("upgraded "+name, tr.lbs[0].group("default").Holder)
	}

	out, code := tryOn(t, tr.lbs[0].host, "drain", "192.168.0.102", "--socket", tr.lbs[0].socket())
	if code != 0 {
		t.Fatalf("drain: exit %d\n%s", code, out)
	}
	// A connection that ended while the address moved may count for some minutes.
	drained := func() bool {
		for _, l := range tr.lbs {
			if s := real(l.status(), "web", "192.168.0.102:80").State; s != status.StateDrained && s != status.StateDraining {
				return false
			}
		}
		return true
	}
	tr.await("all directors know the drain", drained)
	tr.table = []string{tutorialTable[0], tutorialTable[1], tutorialTable[3], tutorialTable[4]}

	for _, name := range []string{"loadb3", "loadb1", "loadb2"} {
		tr.install(this, name)
		tr.whole("downgraded "+name, tr.lbs[0].group("default").Holder)
		tr.await("the drain still holds", drained)
		// The file that the later version wrote was read, not only the others' answers.
		l := tr.lb(name)
		tr.logged(l, "records used: ", "a copy of the file is")
		copies, _ := filepath.Glob(filepath.Join(l.dir, "state", "intents.json.broken-*"))
		if len(copies) != 1 || !strings.Contains(mustRead(t, copies[0]), "pause") {
			t.Errorf("%s: copies of the later version's file: %v", l.name, copies)
		}
	}
	tr.end()
	noneFailed(t, load.Report())
	for _, l := range tr.lbs {
		for _, complaint := range []string{"invalid overrides", "is not accepted as a director"} {
			if strings.Contains(l.proc.Output(), complaint) {
				t.Errorf("%s logs %q", l.name, complaint)
			}
		}
	}
}

// install replaces the binary of a director as the package does: an active one
// hands over first, and the restart leaves everything in place.
func (tr *trial) install(binary, name string) {
	tr.t.Helper()
	l := tr.lb(name)
	if l.hasVIP() {
		// The others don't vote in the first seconds after their own start, and say so.
		tr.await(name+" hands over", func() bool {
			_, code := tryOn(tr.t, l.host, "failover", "--socket", l.socket())
			return code == 0
		})
	}
	file := mustRead(tr.t, l.config())
	l.proc.Signal(syscall.SIGUSR2)
	tr.await(name+" ends", func() bool { return !l.runs() })
	this := os.Getenv(binaryVar)
	os.Setenv(binaryVar, binary)
	l.start(file)
	os.Setenv(binaryVar, this)
	tr.await("all directors are ready and see all, and the active one", func() bool {
		for _, other := range tr.lbs {
			s := other.status()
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

package scenario

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestKill kills the daemon with -9 under load and starts it again: no request
// fails, no connection breaks, and what a hand drained stays drained until the
// first verdict.
func TestKill(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.Nodes[0].Echo("tcp", ":7", "web1")
	file := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2) + "\n[[virtual]]\naddress = \"192.168.0.105:7\"\n[virtual.check]\ntype = \"connect\"\n[[virtual.real]]\n" + farm.Real1 + "\n"
	f.StartReady(file)
	load := f.Client.Load("http://192.168.0.105/", lab.Every(50*time.Millisecond))
	hold := f.Client.Hold("tcp", "192.168.0.105:7")
	time.Sleep(time.Second)

	f.Proc.Kill()
	f.Host.Run("ipvsadm", "-e", "-t", "192.168.0.105:80", "-r", "192.168.0.102:80", "-g", "-w", "0")
	time.Sleep(500 * time.Millisecond)
	webs[1].Hang(farm.TestPage) // no verdict before its timeout
	before := f.Table()
	f.Launch()
	f.Await("the director programmed the kernel", func(s status.Status) bool { return s.Kernel.Programmed })
	if now := f.Table(); now != before {
		t.Errorf("the restart changed the table from\n%s\nto\n%s", before, now)
	}
	webs[1].Page(farm.TestPage, 200, farm.TestBody)
	f.Await("ready again", func(s status.Status) bool { return s.Ready })
	f.AwaitTable("-a -t 192.168.0.105:80 -r 192.168.0.102:80 -g -w 1")
	time.Sleep(time.Second)
	scenario.NoneFailed(t, load.Stop())
	if r := hold.Stop(); r.Broken != nil {
		t.Errorf("held connection: %v", r)
	}
}

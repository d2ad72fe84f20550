package cluster

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// disk is a file system that can hang, as one on a lost storage network does.
type disk struct {
	t    *testing.T
	host *lab.Host
	dir  string
}

// newDisk mounts a file system of its own at dir, for the programs of one host.
func newDisk(t *testing.T, h *lab.Host, dir string) disk {
	t.Helper()
	image := filepath.Join(t.TempDir(), "disk")
	h.Run("modprobe", "loop")
	h.Run("truncate", "-s", "16M", image)
	h.Run("mkfs.ext4", "-q", image)
	h.Run("mkdir", "-p", dir)
	h.Run("mount", "-o", "loop", image, dir)
	t.Cleanup(func() { _, _ = h.Try("umount", "--lazy", dir) })
	return disk{t, h, dir}
}

// freeze lets each write hang until thaw, or until the test ends.
func (d disk) freeze() {
	d.host.Run("fsfreeze", "--freeze", d.dir)
	d.t.Cleanup(func() { _, _ = d.host.Try("fsfreeze", "--unfreeze", d.dir) })
}

func (d disk) thaw() { d.host.Run("fsfreeze", "--unfreeze", d.dir) }

// TestFrozenDisk changes all that the director stores, and its log, while their disk hangs. Each change takes
// effect, a failed real server goes out, and all is stored when the disk is back.
func TestFrozenDisk(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	state, list := f.StateDir(), f.Path("list.json")
	disk := newDisk(t, f.Host, state)
	discover := func(real string) {
		farm.WriteFile(t, list, `[{"targets": ["`+real+`"]}]`, 0o644)
	}
	discover("192.168.0.101:81")
	file := farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2) +
		"[[virtual]]\naddress = \"192.168.0.105:81\"\ncheck = { type = \"on\" }\ndiscover = { file = \"" + list + "\" }\n"
	f.Write(file)
	f.Proc = f.Host.Start("sh", "-c", `exec "$@" 2>"$0"`, filepath.Join(state, "log"),
		farm.Binary(), "director", "-c", f.Config(), "--socket", f.Socket())
	f.AwaitState("web", f.Node(1, false), "up")
	disk.freeze()

	out, code := f.Try("drain", "192.168.0.102")
	if code != 0 {
		t.Fatalf("drain: exit %d\n%s", code, out)
	}
	scenario.Says(t, out, "not saved")
	f.Try("enable", "192.168.0.102", "--reason", "while frozen")
	discover("192.168.0.102:81")
	f.AwaitTable("-a -t 192.168.0.105:81 -r 192.168.0.102:81 -g -w 1")
	f.Reload(file + "[[virtual]]\naddress = \"192.168.0.106:80\"\nreal = [{ " + farm.Real2 + " }]\n")
	f.AwaitTable("-a -t 192.168.0.106:80 -r 192.168.0.102:80 -g -w 1")

	webs[0].Page(farm.TestPage, 503, "")
	lab.Within(t, 3*time.Second, "web1 is out", func() bool {
		return farm.HasLines(farm.ReadTable(t, f.Host), "-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 0")
	})
	load := f.Client.Load("http://192.168.0.105/")
	time.Sleep(15 * time.Second)
	r := load.Stop()
	if scenario.NoneFailed(t, r); len(r.Servers) != 1 {
		t.Errorf("want only web2: %v", r)
	}
	out, _ = f.Try("status")
	scenario.Says(t, out, "the disk does not respond")
	if stuck := f.Status().Stuck; len(stuck) > 0 {
		t.Errorf("stuck: %v", stuck)
	}

	disk.thaw()
	for name, text := range map[string]string{
		"intents.json": "while frozen", "services.json": "192.168.0.106", "addresses.json": "192.168.0.106", "log": "real server is down",
	} {
		lab.Eventually(t, name+" has "+text, func() bool {
			stored, err := f.Host.Try("cat", filepath.Join(state, name)) // the first write makes the file
			return err == nil && strings.Contains(stored, text)
		})
	}
	lab.Eventually(t, "the problem is gone", func() bool { return f.Status().DiskError == "" })
}

// TestStuckLoop lets the loop of the active director hang in a read. The standby takes over, and both say why.
// If it is the only director left, it keeps the address, because its kernel still forwards.
func TestStuckLoop(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartAll(farm.Witnessed)
	one, two := c.Directors[0], c.Directors[1]
	pipe := one.Path("pipe")
	one.Host.Run("mkfifo", pipe)
	one.Host.Run("mount", "--bind", pipe, "/proc/sys/net/ipv4/vs/expire_nodest_conn")
	load := c.Client.Load("http://192.168.0.105/")
	lab.Within(t, 16*time.Second, "loadb2 takes over", two.HoldsVIP)
	if stuck := one.Status().Stuck; !slices.Equal(stuck, []string{"director"}) {
		t.Errorf("stuck: %v", stuck)
	}
	time.Sleep(2 * time.Second)
	for _, l := range c.Directors {
		out, code := l.Try("status")
		if scenario.Says(t, out, "is stuck"); code != 2 {
			t.Errorf("status on %s: exit %d", l.Name, code)
		}
	}
	two.Proc.Signal(syscall.SIGTERM)
	c.AwaitHolder(one.Name)
	scenario.NoneFailed(t, load.Stop())
}

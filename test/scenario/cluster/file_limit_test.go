package cluster

import (
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// denyNewFiles lets a daemon open no further file or socket, until the result is called.
func denyNewFiles(d *farm.Director) (undo func()) {
	d.T.Helper()
	prlimit := func(set, get *unix.Rlimit) {
		if err := unix.Prlimit(d.Proc.PID(), unix.RLIMIT_NOFILE, set, get); err != nil {
			d.T.Fatalf("%s: limit of open files: %v", d.Name, err)
		}
	}
	var old unix.Rlimit
	prlimit(nil, &old)
	prlimit(&unix.Rlimit{Cur: 3, Max: old.Max}, nil)
	return func() { prlimit(&old, nil) }
}

// A director that can open no socket can't read its addresses or renew the VIP. When that ends, no pause from the
// failed attempts may keep the pair from serving.
func TestPairServesSoonAfterFileShortage(t *testing.T) {
	c, served := startWithVIP(t)
	for i, tt := range []struct {
		both  bool // otherwise only the active director
		lasts time.Duration
	}{
		{false, 3 * time.Second},
		{true, time.Second},
		{true, 3 * time.Second},
		{true, 8 * time.Second},
		{true, 20 * time.Second},
	} {
		time.Sleep(10 * time.Second)
		lab.Eventually(t, "clients are served before the shortage", served)
		var names []string
		var undos []func()
		for j, d := range c.Directors {
			if tt.both || d.HoldsVIP() {
				names, undos = append(names, d.Name), append(undos, denyNewFiles(d))
				d.Host.AddAddr("eth0", fmt.Sprintf("10.77.%d.%d/32", i, j+1)) // the director must read its addresses again
			}
		}
		time.Sleep(tt.lasts)
		for _, undo := range undos {
			undo()
		}
		limit := 3 * time.Second
		if tt.both {
			limit += 5 * time.Second // the wait after a fault
		}
		lab.Within(t, limit, fmt.Sprintf("clients are served after %v lacked files for %v", names, tt.lasts), served)
	}
}

// startWithVIP starts a pair that serves 192.168.0.105, and returns whether a client gets an answer there.
func startWithVIP(t *testing.T) (c *farm.Cluster, served func() bool) {
	c = farm.NewCluster(t, 2)
	c.StartServices(scenario.OnBothNodes("web", `address = "192.168.0.105:80"`))
	return c, func() bool {
		_, err := c.Client.Get("http://192.168.0.105/", 250*time.Millisecond)
		return err == nil
	}
}

// makeVIPUnrenewable lets the director open no socket, and makes it read its addresses again.
func makeVIPUnrenewable(d *farm.Director) (undo func()) {
	undo = denyNewFiles(d)
	d.Host.AddAddr("eth0", "10.77.0.1/32")
	return undo
}

func TestStandbyTakesOverWhenRenewalsFail(t *testing.T) {
	c, served := startWithVIP(t)
	active, standby := c.Directors[0], c.Directors[1]
	time.Sleep(10 * time.Second)

	undo := makeVIPUnrenewable(active)
	lab.Within(t, 3*time.Second, "the standby has the VIP", standby.HoldsVIP)
	time.Sleep(30 * time.Second)
	if !served() {
		t.Error("clients fail while the first director can open no files")
	}
	if active.HoldsVIP() {
		t.Errorf("%s still has the VIP", active.Name)
	}
	undo()
}

// Without a standby, a fault would help nobody.
func TestLastDirectorAddsExpiredVIPAgain(t *testing.T) {
	for _, tt := range []struct {
		name  string
		leave func(*farm.Director)
		lasts time.Duration
	}{
		{"the standby has died", func(d *farm.Director) { d.Proc.Signal(os.Kill) }, 21 * time.Second},
		{"the standby has left", func(d *farm.Director) { d.Proc.Signal(os.Interrupt) }, 80 * time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c, served := startWithVIP(t)
			active := c.Directors[0]
			tt.leave(c.Directors[1])
			time.Sleep(10 * time.Second)

			undo := makeVIPUnrenewable(active)
			time.Sleep(tt.lasts)
			if active.HoldsVIP() {
				t.Fatal("the VIP has not expired")
			}
			undo()
			lab.Within(t, 2*time.Second, "clients are served", served)
		})
	}
}

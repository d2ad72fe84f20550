package cluster

import (
	"fmt"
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
	c := farm.NewCluster(t, 2)
	c.StartServices(scenario.OnBothNodes("web", `address = "192.168.0.105:80"`))
	served := func() bool {
		_, err := c.Client.Get("http://192.168.0.105/", 250*time.Millisecond)
		return err == nil
	}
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
		lab.Within(t, 3*time.Second, fmt.Sprintf("clients are served after %v lacked files for %v", names, tt.lasts), served)
	}
}

package realserver

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDirectorThatServes asks on a director that is its own real server, and was not prepared for that.
// It has faults unless it is certain that no failover can come.
func TestDirectorThatServes(t *testing.T) {
	const (
		socket = "/run/ipvsd/ipvsd.sock"
		faults = 3 // two ARP sysctls, and the VIP on lo
	)
	start := func(t *testing.T, d *farm.Director, head string) {
		d.Host.Private("/run/ipvsd", "/etc/systemd/system")
		d.Host.Web(":80", d.Name)
		d.StartReady(head + farm.WebFile("", `address = "`+d.Host.Addr("4").String()+`"`))
		lab.Eventually(t, "the director has the VIP", d.HoldsVIP)
		d.Host.Run("ln", "-s", d.Socket(), socket)
	}
	want := func(t *testing.T, d *farm.Director, when string, n int) {
		t.Helper()
		if missing, text := scenario.NodeStatus(t, d.Host, "--vip", farm.VIP4); len(missing) != n {
			t.Errorf("%s: %d faults, want %d\n%s", when, len(missing), n, text)
		}
	}

	t.Run("single", func(t *testing.T) {
		d := farm.New(t, 0).Director
		start(t, d, "")
		want(t, d, "alone", 0)

		d.Host.Run("mv", socket, socket+".away")
		want(t, d, "the director can't be asked", faults)
		d.Host.Run("mv", socket+".away", socket)

		d.Host.Start(d.Save("pacemakerd", "#!/bin/sh\ntouch $0.runs\nsleep 1000\n"))
		lab.Eventually(t, "the cluster manager runs", func() bool {
			_, err := d.Host.Try("test", "-e", d.Path("pacemakerd.runs"))
			return err == nil
		})
		want(t, d, "beside a cluster manager", faults)
	})
	t.Run("cluster", func(t *testing.T) {
		c := farm.NewCluster(t, 1)
		start(t, c.Directors[0], c.Head(0, ""))
		want(t, c.Directors[0], "in a cluster", faults)
	})
}

package databases

import (
	"bytes"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/sysctl"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDeadConnections: when a real server is back, the connections that died with it no longer count. Living ones go on,
// also those of a client behind a Linux router with NAT.
func TestDeadConnections(t *testing.T) {
	for _, method := range []string{"dr", "tun"} {
		t.Run(method, func(t *testing.T) { deadConnections(t, method) })
	}
	t.Run("cluster", deadConnectionsInCluster)
}

func deadConnections(t *testing.T, method string) {
	f := farm.New(t, 2)
	f.SetUpNodes(method, farm.VIP4, farm.VIP6)
	f.Nodes[0].QuietServer(":7")
	web2 := f.Nodes[1]
	crash := web2.QuietServer(":7")

	f.Net.Bridge("home")
	f.Client.Attach("home", "eth1", "10.7.0.1/24")
	f.Client.SetSysctl("net.ipv4.ip_forward", "1")
	f.Client.Run("iptables", "-t", "nat", "-A", "POSTROUTING", "-s", "10.7.0.0/24", "-j", "MASQUERADE")
	behindNAT := f.Net.Bare("laptop").Attach("home", "eth0", "10.7.0.2/24")
	behindNAT.Route("default", "10.7.0.1")

	f.StartReady(fmt.Sprintf(`
[check]
interval = "1s"
timeout = "500ms"
[[virtual]]
name = "v4"
address = "192.168.0.105:7"
forward = %[1]q
scheduler = "rr"
probe_clients = true
real = ["192.168.0.101", "192.168.0.102"]
[[virtual]]
name = "v6"
address = "[fd00::105]:7"
forward = %[1]q
scheduler = "rr"
probe_clients = true
real = ["fd00::101", "fd00::102"]
`, method))
	const v4, v6 = "192.168.0.105:7", "[fd00::105]:7"
	awaitWeb2 := func(state string) {
		t.Helper()
		f.AwaitState("v4", "192.168.0.102:7", state)
		f.AwaitState("v6", "[fd00::102]:7", state)
	}
	// expect takes the active connections of web1 and web2, first for IPv4.
	expect := func(what, want string) {
		t.Helper()
		time.Sleep(30 * time.Second) // longer than an entry lasts after a reset
		var got []string
		for _, v := range f.Status().Virtuals {
			got = append(got, fmt.Sprintf("%d/%d", v.Reals[0].Active, v.Reals[1].Active))
		}
		if strings.Join(got, " ") != want {
			t.Fatalf("%s: the kernel counts %v, want %s", what, got, want)
		}
	}
	awaitWeb2(status.StateUp)
	f.AwaitState("v4", "192.168.0.101:7", status.StateUp)
	f.AwaitState("v6", "[fd00::101]:7", status.StateUp)

	living := []*lab.Resting{f.Client.Rest(4, v4, v6), behindNAT.Rest(4, v4)}
	web2.Cut()
	awaitWeb2(status.StateDown)
	web2.Heal()
	awaitWeb2(status.StateUp)
	expect("after a pulled cable", "4/4 2/2")
	if !strings.Contains(f.Proc.Output(), "probing its old clients") {
		t.Error("no client was asked")
	}
	for _, r := range living {
		if broken, all := r.Broken(); broken > 0 {
			t.Errorf("after a pulled cable, %d of %d connections are broken", broken, all)
		}
	}

	if sysctl.ReadHost("/proc/sys").KernelMajor < 6 {
		behindNAT = f.Client // dead connections behind a router with Linux 5.10 stay counted; see docs/pool.md
	}
	resting := []*lab.Resting{f.Client.Rest(4, v4, v6), behindNAT.Rest(4, v4)}
	for range 2 {
		connectAndForget(t, f.Client, v4)
	}
	web2.Cut()
	crash()
	awaitWeb2(status.StateDown)
	expect("while web2 is dead", "5/5 2/2")
	web2.Heal()
	web2.QuietServer(":7")
	awaitWeb2(status.StateUp)
	expect("after a reboot", "5/0 2/0")
	for _, r := range resting {
		if broken, all := r.Broken(); broken != all/2 {
			t.Errorf("after a reboot, %d of %d connections are broken, want those of web2", broken, all)
		}
	}
}

// connectAndForget opens a connection, and ends it on the client without a packet.
func connectAndForget(t *testing.T, client *lab.Host, address string) {
	t.Helper()
	c, err := client.Dial("tcp", address, 5*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	raw, err := c.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	_ = raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_REPAIR, 1) })
	if err != nil {
		t.Fatal(err)
	}
}

// deadConnectionsInCluster: the standby stops counting them, too, and the packets to the clients raise no problem.
func deadConnectionsInCluster(t *testing.T) {
	c := farm.NewCluster(t, 2)
	web2 := c.Nodes[1]
	c.Nodes[0].QuietServer(":9")
	crash := web2.QuietServer(":9")
	c.StartWith(func(i int) string {
		return c.File(i, farm.Witnessed) + `
[[virtual]]
name = "quiet"
address = "192.168.0.105:9"
scheduler = "rr"
probe_clients = true
check = { type = "connect", interval = "1s", timeout = "500ms" }
real = ["192.168.0.101", "192.168.0.102"]
`
	})
	await := func(address, state string, active int) {
		t.Helper()
		for _, l := range c.Directors {
			lab.Within(t, 2*time.Minute, fmt.Sprintf("on %s, %s is %s with %d connections", l.Name, address, state, active), func() bool {
				time.Sleep(time.Second)
				r := farm.FindReal(l.Status(), "quiet", address)
				return r.State == state && int(r.Active) == active
			})
		}
	}
	const one, two = "192.168.0.101:9", "192.168.0.102:9"
	await(one, status.StateUp, 0)
	await(two, status.StateUp, 0)
	resting := c.Client.Rest(8, "192.168.0.105:9")
	web2.Cut()
	crash()
	await(two, status.StateDown, 4)
	web2.Heal()
	web2.QuietServer(":9")
	await(two, status.StateUp, 0)
	await(one, status.StateUp, 4)
	for _, l := range c.Directors {
		lab.Eventually(t, l.Name+" has no problem", func() bool { return len(l.Status().Problems) == 0 })
	}
	c.Directors[0].Host.Cut()
	lab.Eventually(t, "the standby takes over", c.Directors[1].HoldsVIP)
	if broken, all := resting.Broken(); broken != all/2 {
		t.Errorf("after a failover, %d of %d connections are broken, want those of web2", broken, all)
	}
}

// TestClientsAreProbedOnRequest has a check that fails for a while, although the server lives. By default, clients get no
// packet. With probe_clients, those in the director's subnet are asked within the ARP budget, even if their machines are gone.
func TestClientsAreProbedOnRequest(t *testing.T) {
	const clients = 30
	const file = `[[virtual]]
name = "quiet"
address = "192.168.0.105:7"
check = { type = "connect", interval = "1s", timeout = "500ms" }
real = ["192.168.0.101"]
`
	f := farm.New(t, 1)
	f.SetUpNodes("dr", farm.VIP4)
	f.Nodes[0].QuietServer(":7")
	f.StartReady(file)
	f.AwaitState("quiet", scenario.Web1+":7", status.StateUp)
	var living []*lab.Resting
	for i := range clients {
		h := f.Net.Host(fmt.Sprint("c", i), fmt.Sprintf("192.168.0.%d/24", 10+i))
		if r := h.Rest(1, farm.VIP4+":7"); i%3 == 0 {
			living = append(living, r)
		} else {
			h.Cut()
		}
	}
	mac := f.Host.MAC()
	sent := f.Host.Capture(func(frame []byte) bool {
		return len(frame) >= 54 && bytes.Equal(frame[6:12], mac) && frame[23] == unix.IPPROTO_TCP && net.IP(frame[26:30]).String() == farm.VIP4
	})
	flap := func() {
		f.Nodes[0].Run("iptables", "-A", "INPUT", "-p", "tcp", "-d", scenario.Web1, "-j", "REJECT", "--reject-with", "tcp-reset")
		f.AwaitState("quiet", scenario.Web1+":7", status.StateDown)
		f.Nodes[0].Run("iptables", "-F")
		f.AwaitState("quiet", scenario.Web1+":7", status.StateUp)
	}
	flap()
	time.Sleep(20 * time.Second)
	if sent.Count() > 0 {
		t.Fatalf("the director has sent %d packets to clients unasked", sent.Count())
	}

	f.Reload(file + "probe_clients = true\n")
	scenario.WithinBudget(t, "asking the clients", []*lab.Host{f.Host}, func() {
		flap()
		time.Sleep(45 * time.Second)
	})
	if sent.Count() != 3*clients {
		t.Errorf("%d packets for %d clients", sent.Count(), clients)
	}

	flap()
	f.Reload(file)
	time.Sleep(3 * time.Second)
	before := sent.Count()
	time.Sleep(30 * time.Second)
	if late := sent.Count() - before; late > 0 {
		t.Errorf("%d packets after the key was removed", late)
	}
	for _, r := range living {
		scenario.AtMostBroken(t, "afterwards", r, 0)
	}
}

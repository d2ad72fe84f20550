package ordinary

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// chore is something that happens to every farm. No request may fail, no resting connection may break, and the VIP may
// not move, unless it says so in the farm's outage, resting and active. It leaves the farm healthy.
type chore struct {
	name    string
	needs   trait
	prepare func(*testFarm) // before the directors start
	do      func(*testFarm)
}

// noticeTime is how long the checks need to take a server out: fall times the interval, and a timeout.
const noticeTime = 5 * time.Second

var chores = []chore{
	{name: "idle-hour", needs: cheapHour, prepare: beCalm, do: func(*testFarm) { time.Sleep(time.Hour) }},
	{name: "failover", needs: standby, do: func(f *testFarm) {
		f.directors[0].Must("failover")
		f.expectMove()
	}},
	{name: "failover-and-back", needs: standby | realServers | lasting, prepare: servePushes, do: failOverAndBack},
	{name: "firewall-reload", needs: realServers | flushing, prepare: servePushes, do: reloadFirewall},
	{name: "early-udp-sender", needs: realServers, do: addServiceForEarlySenders},
	{name: "restart", prepare: allowListOnHolder, do: restartInTurn},
	{name: "restart-together", prepare: allowListOnHolder, do: restartTogether},
	{name: "reboot", needs: standby | ownMachines, do: reboot},
	{name: "add-server", needs: realServers | otherServer, do: func(f *testFarm) { f.useServers(0, 1, 2) }},
	{name: "replace-server", needs: realServers | otherServer, do: func(f *testFarm) {
		f.takesOut(f.servers[0], time.Second)
		f.useServers(1, 2)
	}},
	{name: "add-vip", do: func(f *testFarm) { f.useSecondVIP(f.nextVIP) }},
	{name: "replace-vip", prepare: func(f *testFarm) { f.vips = append(f.vips, f.nextVIP) }, do: func(f *testFarm) {
		f.useSecondVIP(f.addr(f.vipSegment, 102))
		lab.Eventually(f.t, "the former VIP is gone", func() bool { return len(f.holders(f.nextVIP)) == 0 })
	}},
	{name: "take-over-vip", needs: sharedLAN, do: takeOverVIP},
	{name: "drain", needs: realServers | otherServer, do: drain},
	{name: "maintenance-page", needs: realServers | otherServer | standby | fallback, prepare: addFallback, do: showMaintenancePage},
	{name: "flapping-check", needs: realServers | otherServer, do: flap},
	{name: "dead-server", needs: realServers | otherServer | ownMachines, do: killServer},
	{name: "failed-track", needs: standby, prepare: trackUplink, do: func(f *testFarm) {
		sh(f.directors[0].Host, "ip link set uplink down")
		f.expectMove()
		f.losesNewest = true
		sh(f.directors[0].Host, "ip link set uplink up")
		f.expectReturn()
	}},
	{name: "cable-out", needs: standby | sharedLAN | ownMachines, do: pullCable},
	{name: "advice", do: followAdvice},
}

// beCalm saves the lab's time, and lets connections rest for an hour.
func beCalm(f *testFarm) {
	f.pace, f.check.interval = time.Minute, 10*time.Second
	f.clusterKeys += "profile = \"relaxed\"\n"
	f.tables += "[ipvs]\ntcp_timeout = \"2h\"\n"
}

func restartInTurn(f *testFarm) {
	for _, d := range slices.Backward(f.directors) {
		d.restart()
	}
	time.Sleep(4 * time.Second)
}

func restartTogether(f *testFarm) {
	for _, d := range f.directors {
		d.Proc.Signal(syscall.SIGUSR2)
	}
	for _, d := range f.directors {
		d.AwaitExit(stopLimit)
		d.Launch()
	}
	time.Sleep(4 * time.Second)
}

func reboot(f *testFarm) {
	d := f.directors[0]
	d.StopWith(syscall.SIGTERM, stopLimit)
	f.expectMove()
	d.Host.ForgetIPVS()
	d.Launch()
	f.expectReturn()
}

// takesOut allows what it costs if a living server gets no new clients: nothing, unless it is the one writer.
func (f *testFarm) takesOut(s *server, change time.Duration) {
	if f.oneWriter {
		f.resting.Forget(s.Name)
		f.outage = change
	}
}

// expectUnused wants a server to get no new clients.
func (f *testFarm) expectUnused(s *server) {
	f.t.Helper()
	for range 6 {
		if name, err := f.client.Get(f.url(f.vip), time.Second); err != nil || name == s.Name {
			f.t.Fatalf("%s should be out, and a client got %q, %v", s.Name, name, err)
		}
	}
}

// expectUsed waits until a server gets new clients.
func (f *testFarm) expectUsed(s *server) {
	f.t.Helper()
	if !f.sticky {
		f.awaitAnswer(f.vip, s.Name)
	}
}

func (f *testFarm) useServers(numbers ...int) {
	f.reals = nil
	for _, n := range numbers {
		f.reals = append(f.reals, f.servers[n].addr)
	}
	f.apply()
	f.expectUsed(f.servers[2])
}

func (f *testFarm) useSecondVIP(vip string) {
	f.vips = []string{f.vip, vip}
	f.apply()
	f.awaitAnswer(vip, "")
}

// takeOverVIP adds an address 3 s before its former machine drops it.
func takeOverVIP(f *testFarm) {
	old := f.machine("old", 9, front)
	old.Route("default", f.addr(front, 254))
	old.AddAddr(eth(front), f.alone(f.nextVIP))
	old.Web(hostPort("", webPort), old.Name)
	old.Echo("udp", hostPort(f.nextVIP, webPort), old.Name)
	f.awaitAnswer(f.nextVIP, old.Name)
	load := f.client.Load(f.url(f.nextVIP), lab.Every(f.pace))
	f.vips = append(f.vips, f.nextVIP)
	for _, d := range f.directors {
		d.configure()
		d.Proc.Signal(syscall.SIGHUP)
	}
	time.Sleep(3 * time.Second)
	old.DelAddr(eth(front), f.alone(f.nextVIP))
	time.Sleep(5 * time.Second)
	f.expectLoss(load.Stop(), 2500*time.Millisecond)
}

func drain(f *testFarm) {
	d, s := f.directors[len(f.directors)-1], f.servers[0]
	deadline := map[bool]string{false: "10m", true: "1s"}[f.oneWriter] // until then, new clients wait for the writer
	f.takesOut(s, 2*time.Second)
	d.Must("drain", s.addr, "--deadline", deadline)
	time.Sleep(noticeTime)
	f.expectUnused(s)
	d.Must("enable", s.addr)
	f.expectUsed(s)
}

// addFallback uses the spare server.
func addFallback(f *testFarm) {
	keys := f.serverKeys
	f.serverKeys = func() string {
		return fmt.Sprintf("%s\nfallback = { address = %q, forward = %q }", keys(), f.servers[2].addr, f.forward)
	}
}

// showMaintenancePage removes the real servers on the active director alone, for longer than a move would need.
func showMaintenancePage(f *testFarm) {
	d, reals := f.directors[0], f.reals
	f.reals = nil
	d.configure()
	d.Must("apply")
	time.Sleep(15 * time.Second)
	f.expectUnused(f.servers[0])
	f.expectUnused(f.servers[1])
	f.reals = reals
	f.apply()
	f.expectUsed(f.servers[0])
}

// flap lets the check of a living server fail for a while.
func flap(f *testFarm) {
	s := f.servers[0]
	f.takesOut(s, nextCheck)
	if f.marked && f.udp { // a mark has one weight for TCP and UDP, so the server is removed from both
		f.resting.Forget(s.Name)
	}
	s.health.Close()
	time.Sleep(noticeTime + nextCheck)
	f.expectUnused(s)
	s.health.Reopen()
	f.expectUsed(s)
	time.Sleep(15 * time.Second) // the kernel keeps a connection for 10 s after a reset
}

// killServer lets a machine hang. It still answers ARP.
func killServer(f *testFarm) {
	s, iptables := f.servers[0], map[bool]string{false: "iptables", true: "ip6tables"}[f.ipv6]
	f.outage = noticeTime
	f.takesOut(s, noticeTime+nextCheck)
	f.resting.Forget(s.Name)
	f.killed = s.Name
	sh(s.Host, "%s -A INPUT ! -p ipv6-icmp -j DROP", iptables)
	f.tellSite(s, lab.Silent)
	time.Sleep(2 * noticeTime)
	f.expectUnused(s)
	others := func(p status.Problem) bool { return p.Code != "real_down" }
	reported := f.problems(others)
	unrelated := func(text string) bool { return !strings.Contains(text, " is down") }
	if len(reported) == 0 && !f.oneWriter || slices.ContainsFunc(reported, unrelated) {
		f.t.Errorf("want the server to be down, and nothing critical: %q", reported)
	}
	f.active[0].expectNoExcuse()
	f.tellSite(s, lab.Serving)
	sh(s.Host, "%s -F INPUT", iptables)
	f.expectBackFromSilence(s)
}

func trackUplink(f *testFarm) {
	f.tables += "[[cluster.track]]\ninterface = \"uplink\"\nweight = 50\n"
	f.equip(func(d *director) { sh(d.Host, "ip link add uplink up type dummy") })
}

// pullCable cuts a standby off from the cluster's messages. Clients are served, so nothing is critical.
func pullCable(f *testFarm) {
	d := f.directors[len(f.directors)-1]
	d.Host.Cut(eth(cable))
	time.Sleep(8 * time.Second)
	for _, text := range f.problems(func(status.Problem) bool { return true }) {
		f.t.Errorf("without the cable: %s", text)
	}
	d.Host.Heal(eth(cable))
}

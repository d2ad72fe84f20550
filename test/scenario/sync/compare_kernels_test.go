package sync

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
	"github.com/ipvsd/ipvsd/test/seed"
)

var (
	streamSeed   = seed.Flag("stream.seed", 1, "TestStreamFaults: seed of the order and the times")
	streamRounds = flag.Int("stream.rounds", 4, "TestStreamFaults: how many failovers; each follows two faults")
)

const (
	quietService = `address = "192.168.0.105:9"`
	noticeTime   = 7 * time.Second // within which a loss that nothing reports ends "has all connections"
)

// templates returns the real server of each valid template in a director's kernel, by client.
func templates(l *farm.Director) map[string]string {
	servers := map[string]string{}
	for line := range strings.Lines(scenario.ConnectionsOf(l.T, l.Host)) {
		if f := strings.Fields(line); len(f) > 7 && f[2] == "0000" && f[4] == "000B" && f[6] != "FFFF" {
			servers[f[1]] = f[5]
		}
	}
	return servers
}

// TestKernelsAreCompared: the standby repairs what no record tells it, and harmless differences raise no alarm.
func TestKernelsAreCompared(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for _, h := range c.Nodes {
		h.QuietServer(":9")
		h.QuietServer(":11")
		h.QuietServer(":13")
	}
	services := scenario.OnBothNodes("sticky", "address = \""+farm.VIP4+":11\"\npersistence = \"1h\"") + scenario.OnBothNodes("quiet", quietService)
	c.StartServices(services)
	active, standby := c.Directors[0], c.Directors[1]

	ending, living := c.Client.Rest(6, farm.VIP4+":9"), c.Client.Rest(4, farm.VIP4+":9")
	awaitQuiet(standby, "at first", 10)
	standby.Stop()
	ending.Broken()
	time.Sleep(5 * time.Second)
	standby.Start(c.Head(1, farm.Witnessed) + services)
	awaitQuiet(standby, "but those that have ended", 4)

	late := scenario.OnBothNodes("late", `address = "192.168.0.105:13"`)
	standby.Reload(c.Head(1, farm.Witnessed) + services + strings.Replace(late, `, { address = "192.168.0.102" }]`, "]", 1))
	active.Reload(c.Head(0, farm.Witnessed) + services + late)
	time.Sleep(3 * time.Second)
	early := c.Client.Rest(4, farm.VIP4+":13")
	time.Sleep(noticeTime)
	standby.Reload(c.Head(1, farm.Witnessed) + services + late)
	lab.Within(t, 10*time.Second, "it counts those of a real server that came late", func() bool {
		n, _ := standby.Connections("late")
		return n == 4 && standby.HasAllConnections()
	})

	visit := func() map[string]string {
		c.Client.Rest(1, farm.VIP4+":11").Broken()
		return templates(active)
	}
	first := visit()
	server := map[string]string{"C0A80065": scenario.Web1, "C0A80066": "192.168.0.102"}[first["C0A80001"]]
	c.Client.Rest(1, farm.VIP4+":11") // keeps the drain open
	active.WantExit(0, "drain", "--virtual", "sticky", server, "--move-sessions")
	moved := visit()
	active.WantExit(0, "enable", "--virtual", "sticky", server)
	if len(moved) != 1 || moved["C0A80001"] == first["C0A80001"] {
		t.Fatalf("the drain has moved the client from %v to %v", first, moved)
	}
	lab.Within(t, 15*time.Second, "the standby has the client's new server", func() bool {
		return templates(standby)["C0A80001"] == moved["C0A80001"] && standby.HasAllConnections()
	})

	// Unanswered SYNs count as active for a minute, and only on the active director.
	active.Host.Route("198.18.0.0/15", "192.168.0.1")
	doubts := 0
	for second := range 40 {
		if second%4 == 0 {
			to := netip.MustParseAddrPort(farm.VIP4 + ":9")
			c.Client.Flood(lab.Flood{Via: active.Host.MAC(), To: to, Flags: lab.SYN, First: second, N: 2, Packets: 1})
		}
		time.Sleep(time.Second)
		if s := standby.Status(); len(s.Problems) > 0 {
			t.Fatalf("after %d s of handshakes: %v", second, s.Problems)
		}
		if !standby.HasAllConnections() {
			doubts++
		}
	}
	if doubts > 8 {
		t.Errorf("the standby has doubted for %d of 40 s", doubts)
	}
	lab.Eventually(t, "the standby has all connections", standby.HasAllConnections)
	active.PowerOff()
	lab.Eventually(t, "the standby takes over", standby.HoldsVIP)
	scenario.AtMostBroken(t, "older than the standby", living, 0)
	scenario.AtMostBroken(t, "older than its real server", early, 0)
}

// streamFault harms the way of the connections, until the result is called.
type streamFault struct {
	name string
	hurt func(active, standby *farm.Director) (heal func())
}

func commands(l *farm.Director, hurt, heal string) func() {
	shell(l, hurt)
	return func() { shell(l, heal) }
}

func dropOnLo(l *farm.Director, match string) func() {
	rule := " INPUT -i lo -p udp " + match + " -j DROP"
	return commands(l, "iptables -I"+rule, "iptables -D"+rule)
}

var streamFaults = []streamFault{
	{"the stream is dropped", func(_, s *farm.Director) func() { return scenario.DropStream(s) }},
	{"the stream is delayed", func(a, _ *farm.Director) func() { return holdStream(a) }},
	{"the master is stopped", func(a, _ *farm.Director) func() { return commands(a, "ipvsadm --stop-daemon master || true", "true") }},
	{"the backup is stopped", func(_, s *farm.Director) func() { return commands(s, "ipvsadm --stop-daemon backup || true", "true") }},
	{"the active director's lo is closed", func(a, _ *farm.Director) func() { return dropOnLo(a, "") }},
	{"the standby's lo drops long messages", func(_, s *farm.Director) func() { return dropOnLo(s, "-m length --length 100:") }},
	{"the master's queue overflows", func(a, _ *farm.Director) func() {
		before := a.Host.Sysctl("net.ipv4.vs.sync_qlen_max")
		a.Host.SetSysctl("net.ipv4.vs.sync_qlen_max", "0")
		return func() { a.Host.SetSysctl("net.ipv4.vs.sync_qlen_max", before) }
	}},
	{"the standby's daemon hangs", func(_, s *farm.Director) func() {
		s.Proc.Signal(syscall.SIGSTOP)
		time.Sleep(time.Second)
		s.Proc.Signal(syscall.SIGCONT)
		return func() {}
	}},
	{"a program replaces the standby's real servers", func(_, s *farm.Director) func() {
		s.Await("the standby has its table after a reboot", func(now status.Status) bool { return now.Ready })
		server := fmt.Sprintf("-t %s:9 -r %s:9", farm.VIP4, scenario.Web1)
		return commands(s, "ipvsadm -d "+server+"; sleep 0.1; ipvsadm -a "+server+" -g || true", "true")
	}},
	{"the standby reboots", func(_, s *farm.Director) func() { s.Reboot(); return func() {} }},
}

// TestStreamFaults cuts the active director's cable as soon as the standby says that it has all connections, with the
// faults or after them. No connection that was opened before may break.
func TestStreamFaults(t *testing.T) {
	c, active, standby := startQuietPair(t, "true")
	r := rand.New(rand.NewPCG(streamSeed(), 0))
	var order []int
	for round := 0; round < *streamRounds; round, active, standby = round+1, standby, active {
		if len(order) < 2 {
			order = r.Perm(len(streamFaults))
		}
		lab.Eventually(t, "the standby has all connections", standby.HasAllConnections)
		resting := []*lab.Resting{c.Client.Rest(3, farm.VIP4+":9")}
		what, heals := fmt.Sprintf("seed %d, round %d", streamSeed(), round), []func(){}
		for _, i := range order[:2] {
			what, heals = what+"; "+streamFaults[i].name, append(heals, streamFaults[i].hurt(active, standby))
			resting = append(resting, c.Client.Rest(1+r.IntN(6), farm.VIP4+":9"))
		}
		order = order[2:]
		heal := func() {
			for ; len(heals) > 0; heals = heals[1:] {
				heals[0]()
			}
		}
		if time.Sleep(noticeTime); !scenario.Poll(time.Duration(r.IntN(5))*time.Second, standby.HasAllConnections) {
			what += "; healed"
			heal()
			lab.Eventually(t, what+": the standby has all connections", standby.HasAllConnections)
		}
		active.Host.Cut()
		lab.Eventually(t, "the standby takes over", standby.HoldsVIP)
		heal()
		for _, connections := range resting {
			scenario.AtMostBroken(t, what, connections, 0)
		}
		active.Host.Heal()
		lab.Eventually(t, "one director is active", func() bool {
			return active.HoldsVIP() != standby.HoldsVIP() && (active.HasAllConnections() || standby.HasAllConnections())
		})
		if active.HoldsVIP() {
			active, standby = standby, active
		}
	}
}

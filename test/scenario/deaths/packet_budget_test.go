package deaths

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const defaultInterval = 10*time.Second + 200*time.Millisecond // with the time that its result needs

// openSessions opens connections that stay open.
func openSessions(f *farm.Farm, n int, pause time.Duration) {
	f.T.Helper()
	for range n {
		c, err := f.Client.Dial("tcp", farm.VIP4+":80", 3*time.Second)
		if err != nil {
			f.T.Fatalf("%v\n%s", err, f.Proc.Output())
		}
		f.T.Cleanup(func() { c.Close() })
		time.Sleep(pause)
	}
}

// TestLimitedServersStayUp has healthy real servers, and clients that look as if they failed.
func TestLimitedServersStayUp(t *testing.T) {
	f := scenario.NewLimitedFarm(t, "dr")
	other := f.Net.Host("other", "192.168.0.2/24")
	f.StartReady(scenario.PairFile(`scheduler = "rr"`, false))
	during := func(what string, act func()) {
		t.Helper()
		act()
		f.NeverRejected(what)
		if strings.Contains(f.Proc.Output(), scenario.Unresponsive) || !scenario.AllServe(f.Farm) {
			t.Fatalf("%s: a healthy server was taken out:\n%s", what, f.Proc.Output())
		}
	}
	during("long connections", func() { openSessions(f.Farm, 30, 2*time.Second) })
	during("short and long ones in turn", func() {
		for range 8 {
			load := f.Client.Load("http://" + farm.VIP4)
			time.Sleep(time.Second)
			scenario.NoneFailed(t, load.Stop())
			openSessions(f.Farm, 6, 20*time.Millisecond)
			time.Sleep(5 * time.Second)
		}
	})
	during("a client over its own limit", func() {
		load := other.Load("http://"+farm.VIP4, lab.Every(200*time.Millisecond))
		time.Sleep(35 * time.Second)
		if r := load.Stop(); r.OK != 10 {
			t.Errorf("want five answers from each server: %v", r)
		}
	})
	during("half-open connections", func() {
		defer scenario.SendSYNs(t, f.Client, 1024, 100*time.Millisecond, true)()
		time.Sleep(35 * time.Second)
	})
	during("a server that gets many copies of a SYN before its answer arrives", func() {
		time.Sleep(31 * time.Second)
		f.Nodes[0].Delay(300 * time.Millisecond)
		openSessions(f.Farm, 4, 3*time.Second)
	})
}

func TestLimitedServersWithLdirectordFile(t *testing.T) {
	f := scenario.NewLimitedFarm(t, "dr")
	f.Host.Private("/var/lib/ipvsd")
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	file := f.Save("web.cf", fmt.Sprintf("virtual=%s:80\n\tchecktype=connect\n\treal=%s gate\n\treal=%s gate\n", farm.VIP4, scenario.Web1, scenario.Web2))
	f.Launch("-c", file)
	lab.Eventually(t, "both serve", func() bool { return scenario.AllServe(f.Farm) })
	openSessions(f.Farm, 40, 2*time.Second)
	f.NeverRejected("long connections")
}

// TestDeathOfLimitedServer has the default check, which leaves the watch two SYNs in 30 s.
func TestDeathOfLimitedServer(t *testing.T) {
	for _, method := range []string{"dr", "nat"} {
		t.Run(method, func(t *testing.T) {
			f := scenario.NewLimitedFarm(t, method)
			f.StartReady(scenario.PairFile(fmt.Sprintf("scheduler = \"rr\"\nforward = %q", method), false))
			suffer := func(what string, most int, fail, mend func()) {
				t.Helper()
				load := f.Client.Load("http://"+farm.VIP4, lab.Deadline(4*time.Second))
				time.Sleep(time.Second)
				fail()
				time.Sleep(2 * time.Second)
				r := load.Stop()
				t.Logf("%s: %v", what, r)
				if len(r.Failed) > most || r.Slowest > 1500*time.Millisecond || scenario.AllServe(f.Farm) {
					t.Errorf("%s: want weight 0, at most %d failures, and no request slower than 1.5 s: %v", what, most, r)
				}
				mend()
				lab.Within(t, defaultInterval, "the server has its weight again", func() bool { return scenario.AllServe(f.Farm) })
				f.NeverRejected(what)
			}
			kill := func(what string) { suffer(what, 5, f.WebServers[0].Close, f.WebServers[0].Reopen) }

			kill("soon after the start")
			time.Sleep(31 * time.Second)
			kill("the first death")
			load := f.Client.Load("http://"+farm.VIP4, lab.Every(100*time.Millisecond))
			time.Sleep(2 * time.Second)
			f.WebServers[0].Close() // the first death has used both SYNs
			lab.Within(t, defaultInterval, "the check finds a second death", func() bool { return !scenario.AllServe(f.Farm) })
			load.Stop()
			f.WebServers[0].Reopen()
			time.Sleep(31 * time.Second)
			openSessions(f.Farm, 20, 300*time.Millisecond)
			suffer("after false suspicions", 10, f.WebServers[0].Close, f.WebServers[0].Reopen) // open connections are usual now
			time.Sleep(31 * time.Second)
			openSessions(f.Farm, 20, 300*time.Millisecond)
			suffer("its machine dies after false suspicions", 1, func() { f.Nodes[0].Cut() }, func() { f.Nodes[0].Heal() })
			time.Sleep(31 * time.Second)
			f.NeverRejected("afterwards")
		})
	}
}

// TestBanEnds has another program on the director exceed the limit once.
func TestBanEnds(t *testing.T) {
	for name, check := range map[string]string{ // the checker has two ways to connect
		"default": "", "goroutine": `check = { type = "http", follow_redirects = true }`,
	} {
		t.Run(name, func(t *testing.T) { banEnds(t, check) })
	}
}

func banEnds(t *testing.T, check string) {
	f := scenario.NewLimitedFarm(t, "dr")
	f.StartReady(scenario.PairFile("scheduler = \"rr\"\n"+check, false))
	time.Sleep(35 * time.Second)
	for range 10 {
		_, _ = f.Host.Get("http://"+scenario.Web1, 100*time.Millisecond)
	}
	banned := time.Now()
	load := f.Client.Load("http://"+farm.VIP4, lab.Every(500*time.Millisecond))
	openSessions(f.Farm, 2, 0)
	lab.Within(t, defaultInterval, "the check fails", func() bool { return !scenario.AllServe(f.Farm) })
	time.Sleep(time.Until(banned.Add(30*time.Second + defaultInterval + 4*time.Second))) // the sessions cause one SYN of the watch
	for range 6 {
		if !scenario.AllServe(f.Farm) {
			t.Fatalf("the ban lasts for %v:\n%s", time.Since(banned), f.Proc.Output())
		}
		time.Sleep(10 * time.Second)
	}
	scenario.NoneFailed(t, load.Stop())
	if strings.Contains(f.Proc.Output(), scenario.Unresponsive) {
		t.Errorf("the ban has suspended a server:\n%s", f.Proc.Output())
	}
}

// TestOwnSYNOverTheLimit has real servers that serve their clients, but accept no further connection of the director.
func TestOwnSYNOverTheLimit(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.StartReady(scenario.PairFile("scheduler = \"rr\"\n"+scenario.Rarely, false))
	for i, verdict := range []string{"REJECT", "DROP"} {
		f.Nodes[i].Run("iptables", "-A", "INPUT", "-s", "192.168.0.103", "-p", "tcp", "--syn", "-j", verdict)
	}
	openSessions(f, 8, time.Second)
	for _, h := range f.Nodes {
		if scenario.RulePackets(t, h, "iptables", "INPUT", 1) == 0 {
			t.Errorf("the director hasn't tried %s", h.Name)
		}
	}
	if strings.Contains(f.Proc.Output(), scenario.Unresponsive) {
		t.Errorf("a healthy server was suspended:\n%s", f.Proc.Output())
	}
}

// TestAttemptsBackOff counts the SYNs to a real server that stays dead.
func TestAttemptsBackOff(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.StartReady(scenario.PairFile(`scheduler = "rr"`, false))
	time.Sleep(35 * time.Second)
	f.Nodes[0].Run("iptables", "-A", "INPUT", "-s", "192.168.0.103", "-p", "tcp", "--syn") // only counts
	webs[0].Close()
	f.Client.Load("http://"+farm.VIP4, lab.Every(time.Second))
	time.Sleep(2 * time.Minute)
	if n := scenario.RulePackets(t, f.Nodes[0], "iptables", "INPUT", 1); n > 12+3 {
		t.Errorf("%d SYNs in two minutes, of which the checks send 12", n)
	}
}

// TestDeathsCauseFewARPRequests lets a machine with five addresses and two ports on each die.
func TestDeathsCauseFewARPRequests(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	reals := `{ address = "192.168.0.102" }`
	for i := range 5 {
		f.Nodes[0].AddAddr("eth0", fmt.Sprintf("192.168.0.%d/24", 50+i))
		reals += fmt.Sprintf(`, { address = "192.168.0.%d" }`, 50+i)
	}
	for _, h := range f.Nodes {
		h.Web(":81", h.Name)
	}
	service := func(port int) string {
		return fmt.Sprintf("[[virtual]]\naddress = \"%s:%d\"\nscheduler = \"rr\"\nreal = [%s]\n", farm.VIP4, port, reals)
	}
	f.StartReady(service(80) + service(81))
	f.Client.Load("http://" + farm.VIP4)
	f.Client.Load("http://" + farm.VIP4 + ":81")
	time.Sleep(2 * time.Second)
	requests := f.Nodes[1].Capture(func(b []byte) bool { // broadcasts for the five addresses
		return len(b) >= 42 && b[12] == 8 && b[13] == 6 && b[21] == 1 && 50 <= b[41] && b[41] < 55
	})
	f.Nodes[0].Cut()
	time.Sleep(time.Second)
	if n := requests.Count(); n == 0 || n > 4 {
		t.Errorf("%d ARP requests in the second after the death, want 1 to 4", n)
	}
	time.Sleep(time.Second)
	if n := strings.Count(f.Proc.Output(), scenario.Unresponsive); n != 10 {
		t.Errorf("%d real servers accept no connections, want 10:\n%s", n, f.Proc.Output())
	}
}

// TestBusyDirector has a flood of packets to one virtual service, and real servers that fail in another.
func TestBusyDirector(t *testing.T) {
	f := farm.New(t, 2)
	webs := f.StartWebs()
	f.RouteForNAT()
	f.Host.Run("sh", "-ec", "ip link add out type dummy; ip link set out up; ip addr add 10.9.1.1/24 dev out")
	f.Host.Route("198.18.0.0/15", f.Client.Addr("4").String())
	f.StartReady(scenario.PairFile("scheduler = \"rr\"\nforward = \"nat\"", false) +
		fmt.Sprintf("[[virtual]]\naddress = \"%s:81\"\ncheck = { type = \"on\" }\nreal = [{ address = \"10.9.1.11\" }]\n", farm.VIP4))
	via, to := f.Host.MAC(), netip.MustParseAddrPort(farm.VIP4+":81")

	total := 0 // of all floods, so that no flood has the clients of an earlier one
	// flood returns the share of the time in which a packet socket gets IPv4 packets.
	flood := func(lasts time.Duration, clients int) float64 {
		began, listening, rounds := time.Now(), 0, 0
		for sent := 0; time.Since(began) < lasts; {
			due := int(12_000*time.Since(began).Seconds())/100*100 - sent
			f.Client.Flood(lab.Flood{Via: via, To: to, Flags: lab.SYN, First: total % clients, N: min(clients, due/5), Packets: due})
			sent, total = sent+due, total+due
			for range 7 {
				time.Sleep(10 * time.Millisecond)
				sockets := farm.ReadFile(t, fmt.Sprintf("/proc/%d/net/packet", f.Proc.PID()))
				listening += strings.Count(sockets, " 0800 ")
				rounds++
			}
		}
		return float64(listening) / float64(rounds)
	}
	for _, clients := range []int{100, 1_000_000} { // few or many new connections
		flood(8*time.Second, clients)
		share := flood(5*time.Second, clients)
		t.Logf("%d clients: %.0f %%", clients, 100*share)
		if share > 50.0/270 {
			t.Errorf("%d clients: packet sockets are open for %.0f %% of the time", clients, 100*share)
		}
	}

	flood(2*time.Second, 100)
	load := f.Client.Load("http://" + farm.VIP4)
	flood(time.Second, 100)
	webs[0].Close()
	began := time.Now()
	flood(time.Second, 100)
	if r := load.Between(began, time.Now()); len(r.Failed) == 0 || len(r.Failed) > 5 {
		t.Errorf("want 1 to 5 failures: %v", r)
	}

	f.Nodes[1].Run("ip", "route", "flush", "table", "100") // its answers bypass the director
	for began = time.Now(); !strings.Contains(f.Proc.Output(), `msg="clients fail"`); flood(time.Second, 100) {
		if time.Since(began) > scenario.NoticeWithin {
			t.Fatal("the samples don't show that clients fail")
		}
	}
	t.Logf("clients that fail were noticed after %v", time.Since(began))
}

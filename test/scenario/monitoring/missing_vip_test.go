package monitoring

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// awaitOnlyMissingVIP waits until the only problem is a warning that a suspended real server lacks the VIP.
func awaitOnlyMissingVIP(f *farm.Farm, real string) {
	f.T.Helper()
	f.Await(real+" is suspended, and clients no longer fail", func(s status.Status) bool {
		if len(s.Problems) != 1 || !farm.FindReal(s, "web", real).Suspended {
			return false
		}
		p := s.Problems[0]
		return p.Code == "real_lacks_vip" && p.Real == real && p.Severity == status.Warning && !p.Since.IsZero()
	})
}

// TestServerWithoutVIP: a server that forwards packets, as with Docker, loses the VIP, and is repaired as the status says.
func TestServerWithoutVIP(t *testing.T) {
	for _, ipv6 := range []bool{false, true} {
		t.Run(fmt.Sprint("ipv6=", ipv6), func(t *testing.T) {
			f := newServedFarm(t, "dr", ipv6, "")
			broken, real := f.Nodes[0], f.Node(0, ipv6)
			broken.SetSysctl("net.ipv4.ip_forward", "1")
			broken.SetSysctl("net.ipv6.conf.all.forwarding", "1")
			broken.Run("ip", "address", "flush", "to", f.vip)
			first := f.Client.Load(f.url(), lab.Every(500*time.Millisecond))
			awaitOnlyMissingVIP(f.Farm, real)
			first.Stop()

			load := f.Client.Load(f.url(), lab.Every(500*time.Millisecond))
			time.Sleep(20 * time.Second)
			scenario.NoneFailed(t, load.Report())
			repair := "ipvsd realserver setup --vip " + f.vip
			oneLine := func(text string) string { return strings.Join(strings.Fields(text), " ") }
			scenario.Says(t, oneLine(f.WantExit(2, "status")), real+" seems to lack the VIP", repair, "1 up, 1 kept out", "up, 1 of 2")
			scenario.Says(t, oneLine(f.Must("explain", real)), "seems to lack the VIP", repair)
			if _, cure := scenario.ExamineDirector(f.Director, "--fix").Finding("missing-vip"); !strings.Contains(cure, repair) {
				t.Errorf("the doctor's cure is %q, want %q", cure, repair)
			}
			scenario.Says(t, f.WantExit(1, "status", "--nagios"), "WARNING")
			scenario.Says(t, f.Proc.Output(), `msg="real server seems to lack the VIP"`)

			broken.Run(farm.Binary(), "realserver", "setup", "--vip", f.vip)
			lab.Within(t, 8*time.Second, "both servers answer", func() bool { return len(load.Report().Servers) == 2 })
			scenario.NoneFailed(t, load.Report())
			awaitGreen(f.Farm)
		})
	}
}

// TestStickyClientLeavesServerWithoutVIP: unlike other suspensions, this one ends the server's sticky sessions.
func TestStickyClientLeavesServerWithoutVIP(t *testing.T) {
	f := newServedFarm(t, "dr", false, "[[virtual]]\naddress = \""+farm.VIP4+":80\"\npersistence = \"30m\"")
	if _, err := f.Client.Get(f.url(), time.Second); err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(f.Status().Virtuals[0].Reals, func(r status.Real) bool { return r.Sessions > 0 })
	f.Nodes[i].Run("ip", "address", "flush", "to", f.vip)
	load := f.Client.Load(f.url(), lab.Every(500*time.Millisecond))
	awaitOnlyMissingVIP(f.Farm, f.Node(i, false))
	lab.Within(t, 3*time.Second, "the other server answers", func() bool { return load.Report().OK > 0 })
}

// TestServerWithVIPKeepsItsWeight: the clients of a server fail, but not for lack of the VIP.
func TestServerWithVIPKeepsItsWeight(t *testing.T) {
	const ban = "-A INPUT -s 192.168.0.1 -j DROP"
	for name, hurt := range map[string]func(*servedFarm){
		"its firewall closes the port at the VIP": func(f *servedFarm) {
			f.iptables(f.Nodes[0], "-A INPUT -d "+f.vip+" -p tcp -j DROP")
		},
		"it bans the client, and takes the VIP by REDIRECT": func(f *servedFarm) {
			f.iptables(f.Nodes[0], "-t nat -A PREROUTING -p tcp -d "+f.vip+" -j REDIRECT")
			f.Nodes[0].Run("ip", "address", "flush", "to", f.vip)
			f.iptables(f.Nodes[0], ban)
		},
		"it bans the client, and all servers drop the director at the VIP": func(f *servedFarm) {
			for _, h := range f.Nodes {
				f.iptables(h, "-A INPUT -s 192.168.0.103 -d "+f.vip+" -j DROP")
			}
			f.iptables(f.Nodes[0], ban)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newServedFarm(t, "dr", false, "")
			hurt(f)
			f.Client.Load(f.url(), lab.Every(500*time.Millisecond))
			awaitClientFailure(f.Farm, "handshake", f.Node(0, false))
			time.Sleep(20 * time.Second)
			if log := f.Proc.Output(); strings.Contains(log, "to lack the VIP") {
				t.Error("the director has suspended the server, want only clients_fail")
			}
		})
	}
}

// TestTrialAddsServerWithoutVIP: the suspension must not hide from a trial that clients have failed.
func TestTrialAddsServerWithoutVIP(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.Nodes[1].Run("ip", "address", "flush", "to", farm.VIP4)
	f.StartReady(farm.WebFile(`scheduler = "rr"`, farm.Real1))
	f.Client.Load("http://"+farm.VIP4+"/", lab.Every(300*time.Millisecond))
	f.Write(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2))
	f.Must("apply", "--confirm", "1h")
	lab.Within(t, time.Minute, "the trial ends by itself", func() bool { return f.Status().Config.Trial == nil })
	scenario.Says(t, f.WantExit(1, "confirm"), "the unconfirmed configuration failed")
}

// TestFailoverBesideServerWithoutVIP: the clients that fail until the successor has found that server don't undo the move.
func TestFailoverBesideServerWithoutVIP(t *testing.T) {
	c := farm.NewCluster(t, 2)
	c.StartServices(farm.WebFile(`scheduler = "rr"`, farm.Real1, farm.Real2))
	one, two := c.Directors[0], c.Directors[1]
	suspends := func(s status.Status) bool { return farm.FindReal(s, "web", scenario.Web2+":80").Suspended }
	c.Nodes[1].Run("ip", "address", "flush", "to", farm.VIP4)
	c.Client.Load("http://"+farm.VIP4+"/", lab.Every(50*time.Millisecond))
	one.Await("the server is suspended", suspends)
	time.Sleep(15 * time.Second) // its clients have given up
	one.Must("failover")
	two.Await("the successor suspends it, too", suspends)
}

package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const anyHook = slow + "\n[cluster.hooks]\nactive = [\"/bin/true\"]"

func TestMoveWithHookIsJudgedLater(t *testing.T) {
	s := newSite(t, "dr")
	s.pair(anyHook, anyHook)
	undo := scenario.FilterInSwitch(s.two.Host, siteVIP)
	r := s.command(s.one, 1, "went back to lb1, which serves clients again", "failover")
	if outage := r.Outage.Duration(); outage < 10*time.Second || outage > 12*time.Second {
		t.Errorf("%v", r)
	}
	undo()

	s.router.Run("ip", "neigh", "replace", siteVIP, "lladdr", s.one.Host.MAC().String(), "dev", "eth0", "nud", "permanent")
	s.command(s.one, 0, "still arrive at the former director", "failover")
	s.expectHolder("while the router doesn't follow", s.two)
}

// The hook might add a route to the real servers, but doesn't.
func TestFailedTryIsNotRepeated(t *testing.T) {
	s := newSite(t, "nat")
	s.reals = `["10.6.0.11"]`
	s.Nodes[0].AddAddr("eth1", "10.6.0.11/24")
	s.one.Host.Run("sh", "-c", "ip route add 10.6.0.0/24 dev eth1; ip link add spare up type dummy")
	s.pair(anyHook+"\n[[cluster.track]]\ninterface = \"spare\"\nweight = 50", anyHook)
	s.expectVerdict(s.two, "unknown", "may become reachable once this director has the VIP")
	s.one.Host.Run("ip", "link", "set", "spare", "down")
	lab.Eventually(t, "the track moves the VIP", func() bool { return !s.has(s.one) })
	lab.Within(t, 20*time.Second, "it is back", func() bool { return !s.has(s.two) })
	s.stays("after the try", s.one, 30*time.Second)
	s.expectVerdict(s.two, "no", "no real server is up")
}

func TestSilenceAfterMove(t *testing.T) {
	s := newSite(t, "dr")
	s.more = fmt.Sprintf("[[virtual]]\naddress = \"%s:53\"\nprotocol = \"udp\"\ncheck = { port = 80 }\nreal = %s\n", siteVIP, s.reals)
	s.pair(slow, slow)

	t.Log("UDP clients return with the VIP")
	load := s.Client.Load("udp://"+siteVIP+":53", lab.Every(50*time.Millisecond))
	undo := scenario.FilterInSwitch(s.two.Host, siteVIP)
	s.say(s.one, 1, siteVIP+":53/udp: no client arrived", "failover")
	s.expectHolder("with a filter", s.one)

	t.Log("clients that pause don't")
	command := s.one.Host.Start(s.one.Argv("failover")...)
	lab.Eventually(t, "the VIP moves", func() bool { return s.has(s.two) })
	load.Stop()
	undo()
	if err := command.Wait(time.Minute); err != nil || !strings.Contains(command.Output(), "clients paused") {
		t.Errorf("%v: %s", err, command.Output())
	}
	s.expectHolder("after a pause", s.two)
	s.expectVerdict(s.two, "yes", "")
}

func TestStandbyLacksAService(t *testing.T) {
	s := newSite(t, "dr")
	s.pair(slow, slow)
	s.Nodes[0].Web(":81", "new")
	s.one.Reload(s.file(s.one, slow) + "[[virtual]]\naddress = \"" + siteVIP + ":81\"\ncheck = { port = 80 }\nreal = [\"10.8.0.11\"]\n")
	time.Sleep(3 * time.Second)
	s.say(s.two, 0, "", "failover")
	s.say(s.two, 0, "", "failover")
	s.expectHolder("while it has no clients", s.one)
	if _, err := s.Client.Get("http://"+siteVIP+":81/", time.Second); err != nil {
		t.Fatal(err)
	}
	s.say(s.two, 1, "missing from its configuration", "failover")
}

// Each address is refused while the router has it, and none may be taken when it becomes silent.
func TestSilentAddressIsNotTaken(t *testing.T) {
	s := newSite(t, "dr")
	const keys = slow + "\nwitnesses = [\"10.9.0.254\", \"10.9.0.21\"]"
	s.reals = `["10.8.0.11", "10.9.0.22"]`
	s.one.Host.Route("198.51.100.0/24", "10.9.0.23")
	s.run(s.one, keys)
	s.awaitServed()
	for _, c := range []struct {
		addr, words string
		kept        time.Duration
	}{
		{"10.9.0.21", "a witness", 0}, {"10.9.0.22", "a real server", 0}, {"10.9.0.23", "a gateway", 0}, {"10.9.0.24", "within a minute", time.Minute},
	} {
		s.router.AddAddr("eth0", c.addr+"/32")
		scenario.Applies(s.one, s.file(s.one, slow)+"[[vip]]\naddress = \""+c.addr+"\"\n", "apply", 1, c.words)
		time.Sleep(c.kept)
		s.router.DelAddr("eth0", c.addr+"/32")
		if time.Sleep(5 * time.Second); s.one.Holds(c.addr) {
			t.Fatalf("the director has taken %s", c.addr)
		}
	}
}

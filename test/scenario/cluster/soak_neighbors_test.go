package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The directors of the soak get their addresses from dhclient, and have a firewall that drops what it doesn't know.

// neighborFaults are what other programs on a director do. They may take it out of service.
var neighborFaults = []fault{
	{"addresses flushed", func(s *soak, _ *rand.Rand, l *farm.Director) func() {
		s.cut.Store(true)
		l.Host.Run("ip", "addr", "flush", "dev", "eth0")
		return func() { s.release(l); s.lease(l) }
	}},
	{"DHCP client restarted", func(s *soak, _ *rand.Rand, l *farm.Director) func() {
		s.cut.Store(true)
		s.release(l)
		s.lease(l)
		return func() {}
	}},
	{"interface deleted", func(s *soak, _ *rand.Rand, l *farm.Director) func() {
		s.cut.Store(true)
		s.dhclients[l].Kill()
		s.setUnplugged(l)
		l.Host.Run("ip", "link", "del", "eth0")
		return func() {
			l.Host.Attach("lan", "eth0")
			s.setUnplugged(nil)
			s.lease(l)
		}
	}},
	{"firewall reloaded", func(s *soak, r *rand.Rand, l *farm.Director) func() {
		s.cut.Store(true)
		l.Host.Run("iptables", "-F") // the policy stays, and drops everything
		time.Sleep(time.Duration(r.IntN(1000)) * time.Millisecond)
		s.loadFirewall(l)
		return func() {}
	}},
}

// hiddenFaults make clients fail while all health checks pass. ipvsd can't mend them, but must report them.
var hiddenFaults = []struct {
	name string
	hurt func(s *soak, r *rand.Rand) (heal func())
}{
	{"a real server closes its port at the VIP", func(s *soak, r *rand.Rand) func() {
		i := r.IntN(len(s.Nodes))
		if soakReals[i] == s.model.heldWeb() {
			i = (i + 1) % len(s.Nodes)
		}
		return scenario.DropInput(s.Nodes[i], "-d", farm.VIP4, "-p", "tcp", "--dport", "80")
	}},
	{"the firewalls close the port", func(s *soak, _ *rand.Rand) func() { return s.dropOnAll("--dport", "80") }},
	{"the firewalls drop what follows a SYN", func(s *soak, _ *rand.Rand) func() { return s.dropOnAll("--dport", "80", "!", "--syn") }},
}

func (s *soak) dropOnAll(match ...string) (heal func()) {
	for _, l := range s.Directors {
		l.Host.Run(slices.Concat([]string{"iptables", "-I", "INPUT", "-p", "tcp", "-j", "DROP"}, match)...)
	}
	return func() {
		for _, l := range s.Directors {
			s.loadFirewall(l)
		}
	}
}

// startDHCP starts a server on the client's host, and lets it give the directors their addresses.
func (s *soak) startDHCP() {
	var hosts []string
	for i, l := range s.Directors {
		hosts = append(hosts, fmt.Sprintf("id:%s,192.168.0.%d,infinite", l.Name, 111+i)) // a new interface has a new MAC address
	}
	scenario.DHCPServer(s.Network, hosts...)
	s.dhclients = map[*farm.Director]*lab.Proc{}
	for _, l := range s.Directors {
		l.Host.Own("/etc")
		l.Host.Run("sh", "-c", `echo "send dhcp-client-identifier \"$0\";" >/etc/dhcp/dhclient.conf; ip -4 addr flush dev eth0`, l.Name)
		s.lease(l)
	}
}

// lease starts dhclient and waits for the default route, which it adds last.
func (s *soak) lease(l *farm.Director) {
	s.dhclients[l] = scenario.DHClient(l)
	lab.Eventually(s.T, l.Name+" has a lease", func() bool { return scenario.SourceFor(l.Host, scenario.Outside4) != "" })
}

func (s *soak) release(l *farm.Director) {
	s.dhclients[l].Kill()
	if err := scenario.DHClient(l, "-r").Wait(scenario.SettleLimit); err != nil {
		s.T.Fatalf("%s: dhclient -r: %v", l.Name, err)
	}
}

func firewallFile(l *farm.Director) string { return l.Path("rules.v4") }

// startFirewall gives a running director a stateful firewall, with the rules that ipvsd asks for.
func (s *soak) startFirewall(l *farm.Director) {
	rules, code := farm.TryOn(s.T, l.Host, "firewall", "--format", "iptables", "-c", l.Config())
	if code != 0 {
		s.T.Fatalf("ipvsd firewall: exit status %d\n%s", code, rules)
	}
	l.Host.Run("sh", "-ec", strings.Join([]string{
		"iptables -A INPUT -i lo -j ACCEPT",
		"iptables -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
		"iptables -A INPUT -m conntrack --ctstate INVALID -j DROP",
		rules,
		"iptables -P INPUT DROP",
	}, "\n"))
	farm.WriteFile(s.T, firewallFile(l), l.Host.Run("iptables-save"), 0o644)
}

func (s *soak) loadFirewall(l *farm.Director) { l.Host.Run("iptables-restore", firewallFile(l)) }

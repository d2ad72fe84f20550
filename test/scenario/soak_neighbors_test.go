package scenario

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// The directors of the soak get their addresses from dhclient, and have a firewall that drops what it doesn't know.

// neighborFaults are what other programs on a director do. They may take it out of service.
var neighborFaults = []fault{
	{"addresses flushed", func(s *soak, _ *rand.Rand, l *lb) func() {
		s.cut.Store(true)
		l.host.Run("ip", "addr", "flush", "dev", "eth0")
		return func() { s.release(l); s.lease(l) }
	}},
	{"DHCP client restarted", func(s *soak, _ *rand.Rand, l *lb) func() {
		s.cut.Store(true)
		s.release(l)
		s.lease(l)
		return func() {}
	}},
	{"interface deleted", func(s *soak, _ *rand.Rand, l *lb) func() {
		s.cut.Store(true)
		s.dhclients[l].Kill()
		s.setUnplugged(l)
		l.host.Run("ip", "link", "del", "eth0")
		return func() {
			l.host.Attach("lan", "eth0")
			s.setUnplugged(nil)
			s.lease(l)
		}
	}},
	{"firewall reloaded", func(s *soak, r *rand.Rand, l *lb) func() {
		s.cut.Store(true)
		l.host.Run("iptables", "-F") // the policy stays, and drops everything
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
	{"a real server loses the VIP", func(s *soak, r *rand.Rand) func() {
		i := r.IntN(len(s.nodes))
		if soakReals[i] == s.drained {
			i = (i + 1) % len(s.nodes)
		}
		s.nodes[i].DelAddr("lo", vip4+"/32")
		return func() { s.nodes[i].AddAddr("lo", vip4+"/32") }
	}},
	{"the firewalls close the port", func(s *soak, _ *rand.Rand) func() { return s.dropOnAll("--dport", "80") }},
	{"the firewalls drop what follows a SYN", func(s *soak, _ *rand.Rand) func() { return s.dropOnAll("--dport", "80", "!", "--syn") }},
}

func (s *soak) dropOnAll(match ...string) (heal func()) {
	for _, l := range s.lbs {
		l.host.Run(slices.Concat([]string{"iptables", "-I", "INPUT", "-p", "tcp", "-j", "DROP"}, match)...)
	}
	return func() {
		for _, l := range s.lbs {
			s.loadFirewall(l)
		}
	}
}

// startDHCP starts a server on the client's host, and lets it give the directors their addresses.
func (s *soak) startDHCP() {
	var hosts []string
	for i, l := range s.lbs {
		hosts = append(hosts, fmt.Sprintf("id:%s,192.168.0.%d,infinite", l.name, 111+i)) // a new interface has a new MAC address
	}
	s.dhcpServer(hosts...)
	s.dhclients = map[*lb]*lab.Proc{}
	for _, l := range s.lbs {
		l.host.Own("/etc")
		l.host.Run("sh", "-c", `echo "send dhcp-client-identifier \"$0\";" >/etc/dhcp/dhclient.conf; ip -4 addr flush dev eth0`, l.name)
		s.lease(l)
	}
}

// lease starts dhclient and waits for the default route, which it adds last.
func (s *soak) lease(l *lb) {
	s.dhclients[l] = l.dhclient()
	lab.Eventually(s.t, l.name+" has a lease", func() bool { return sourceFor(l.host, outside4) != "" })
}

func (s *soak) release(l *lb) {
	s.dhclients[l].Kill()
	if err := l.dhclient("-r").Wait(settleLimit); err != nil {
		s.t.Fatalf("%s: dhclient -r: %v", l.name, err)
	}
}

func (l *lb) firewallFile() string { return filepath.Join(l.dir, "rules.v4") }

// startFirewall gives a running director a stateful firewall, with the rules that ipvsd asks for.
func (s *soak) startFirewall(l *lb) {
	rules, code := tryOn(s.t, l.host, "firewall", "--format", "iptables", "-c", l.config())
	if code != 0 {
		s.t.Fatalf("ipvsd firewall: exit status %d\n%s", code, rules)
	}
	l.host.Run("sh", "-ec", strings.Join([]string{
		"iptables -A INPUT -i lo -j ACCEPT",
		"iptables -A INPUT -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT",
		"iptables -A INPUT -m conntrack --ctstate INVALID -j DROP",
		rules,
		"iptables -P INPUT DROP",
	}, "\n"))
	if err := os.WriteFile(l.firewallFile(), []byte(l.host.Run("iptables-save")), 0o644); err != nil {
		s.t.Fatal(err)
	}
}

func (s *soak) loadFirewall(l *lb) { l.host.Run("iptables-restore", l.firewallFile()) }

package scenario

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// DropStream drops the packets of the cluster's TCP port on a director, until the result is called.
func DropStream(l *farm.Director) (undo func()) {
	rules := func(op string) {
		for _, port := range []string{"--dport", "--sport"} {
			l.Host.Run("iptables", op, "INPUT", "-p", "tcp", port, "7946", "-j", "DROP")
			l.Host.Run("ip6tables", op, "INPUT", "-p", "tcp", port, "7946", "-j", "DROP")
		}
	}
	rules("-I")
	return func() { rules("-D") }
}

// LimitedFarm has two real servers with `ufw limit` on port 80, from which only f.Client is exempt.
type LimitedFarm struct {
	*farm.Farm
	WebServers []*lab.Web
}

func NewLimitedFarm(t *testing.T, method string) LimitedFarm {
	f := farm.New(t, 2)
	webs := f.StartWebs()
	if method == "nat" {
		f.RouteForNAT()
	} else {
		f.SetUpNodes(method, farm.VIP4)
	}
	for _, h := range f.Nodes {
		h.Run("iptables", "-A", "INPUT", "-s", f.Client.Addr("4").String(), "-j", "ACCEPT")
		h.Run("iptables", "-A", "OUTPUT", "-d", "192.168.0.103", "-p", "icmp", "--icmp-type", "port-unreachable") // only counts
		UFWLimit(t, h, 80)
	}
	return LimitedFarm{f, webs}
}

func (f LimitedFarm) NeverRejected(what string) {
	f.T.Helper()
	for _, h := range f.Nodes {
		if n := RulePackets(f.T, h, "iptables", "OUTPUT", 1); n > 0 {
			f.T.Fatalf("%s: %s has rejected the director %d times:\n%s", what, h.Name, n, f.Proc.Output())
		}
	}
}

// UFWLimit gives a real server the rules of `ufw limit PORT/tcp`: it rejects an address from its sixth new connection in 30 s
// on, and rejected ones count, too. The result counts the rejected packets of all addresses.
func UFWLimit(t *testing.T, h *lab.Host, port int) (rejected func() int) {
	t.Helper()
	chain := fmt.Sprint("limit-", port)
	for _, iptables := range []string{"iptables", "ip6tables"} {
		rule := func(text string) { h.Run(append([]string{iptables}, strings.Fields(text)...)...) }
		rule("-N " + chain)
		rule("-A " + chain + " -m recent --set")
		rule("-A " + chain + " -m recent --update --seconds 30 --hitcount 6 -j REJECT")
		rule("-A INPUT -p tcp --dport " + strconv.Itoa(port) + " -m conntrack --ctstate NEW -j " + chain)
	}
	return func() int { return RulePackets(t, h, "iptables", chain, 2) + RulePackets(t, h, "ip6tables", chain, 2) }
}

// RulePackets returns how many packets have matched a rule. The first one has the number 1.
func RulePackets(t *testing.T, h *lab.Host, iptables, chain string, rule int) (n int) {
	t.Helper()
	if _, err := fmt.Sscan(h.Run(iptables, "-nvxL", chain, strconv.Itoa(rule)), &n); err != nil {
		t.Fatal(err)
	}
	return n
}

func DropInput(h *lab.Host, rule ...string) (undo func()) {
	change := func(op string) { h.Run(slices.Concat([]string{"iptables-legacy", op, "INPUT", "-j", "DROP"}, rule)...) }
	change("-I")
	return func() { change("-D") }
}

// FilterInSwitch drops the clients' packets before a director can see them. Nothing shows that on a standby.
func FilterInSwitch(h *lab.Host, vip string) (undo func()) {
	_, _ = h.Try("tc", "qdisc", "add", "dev", "eth0", "clsact") // it may have one
	h.Run("tc", "filter", "add", "dev", "eth0", "ingress", "pref", "900", "protocol", "ip", "u32", "match", "ip", "dst", vip, "action", "drop")
	return func() { h.Run("tc", "filter", "del", "dev", "eth0", "ingress", "pref", "900") }
}

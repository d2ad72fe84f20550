package scenario

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// ufwLimit gives a real server the rules of `ufw limit PORT/tcp`: it rejects an address from its sixth new connection in 30 s
// on, and rejected ones count, too. The result counts the rejected packets of all addresses.
func ufwLimit(t *testing.T, h *lab.Host, port int) (rejected func() int) {
	t.Helper()
	chain := fmt.Sprint("limit-", port)
	for _, iptables := range []string{"iptables", "ip6tables"} {
		rule := func(text string) { h.Run(append([]string{iptables}, strings.Fields(text)...)...) }
		rule("-N " + chain)
		rule("-A " + chain + " -m recent --set")
		rule("-A " + chain + " -m recent --update --seconds 30 --hitcount 6 -j REJECT")
		rule("-A INPUT -p tcp --dport " + strconv.Itoa(port) + " -m conntrack --ctstate NEW -j " + chain)
	}
	return func() int { return rulePackets(t, h, "iptables", chain, 2) + rulePackets(t, h, "ip6tables", chain, 2) }
}

// rulePackets returns how many packets have matched a rule. The first one has the number 1.
func rulePackets(t *testing.T, h *lab.Host, iptables, chain string, rule int) (n int) {
	t.Helper()
	if _, err := fmt.Sscan(h.Run(iptables, "-nvxL", chain, strconv.Itoa(rule)), &n); err != nil {
		t.Fatal(err)
	}
	return n
}

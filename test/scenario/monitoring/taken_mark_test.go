package monitoring

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestReloadRefusesTakenMark gives the firewall one rule set after the other, and then changes the mark of a service.
func TestReloadRefusesTakenMark(t *testing.T) {
	const (
		web      = "address = \"" + farm.VIP4 + ":80,443\"\n"
		byHand   = "family = \"ipv4\"\ncheck.port = 80\n"
		mangle   = "iptables -t mangle -A PREROUTING "
		chain    = "nft 'table ip t { chain c { type filter hook prerouting priority 0; %s; }; }'"
		refusal  = "the mark 7"
		marked   = web + "fwmark = 7"
		gives    = " -j MARK --set-mark 7"
		port80   = mangle + "-p tcp --dport 80" + gives
		ownPorts = mangle + "-d " + farm.VIP4 + " -p tcp -m multiport --dports 80,443" + gives
		connmark = mangle + "-j CONNMARK --set-mark 7; " + mangle + "-j CONNMARK --restore-mark"
	)
	file := func(keys string) string {
		return "[[virtual]]\nname = \"web\"\nreal = [\"192.168.0.101\"]\ncheck.type = \"on\"\n" + keys + "\n"
	}
	f, _ := farm.NewDR(t, 1)
	f.StartReady(file(web))
	for _, c := range []struct {
		name, rules, before, after string
		refused                    bool
	}{
		{"an uplink", mangle + "-i eth0 -j MARK --set-mark 7", web, marked, true},
		{"CONNMARK", connmark, web, marked, true},
		{"a map", fmt.Sprintf(chain, "meta mark set iifname map { eth0 : 7 }"), web, marked, true},
		{"the service's own ports", ownPorts, web, marked, false},
		{"IPv6", "ip6tables -t mangle -A PREROUTING -j MARK --set-mark 7", web, marked, false},
		{"a mark without an address", port80, web, byHand + "fwmark = 7", false},
		{"from such a mark to an address", port80, byHand + "fwmark = 7", marked, false},
		{"a mark that runs", mangle + "-j MARK --set-mark 7", marked, marked + "\nscheduler = \"rr\"", false},
	} {
		f.Host.Run("nft", "flush ruleset")
		f.Reload(file(c.before))
		lab.Eventually(t, "the last mark has left the kernel", func() bool {
			return strings.Contains(c.before, "fwmark") || !strings.Contains(f.Table(), "-f 7")
		})
		f.Host.Run("sh", "-ec", c.rules)
		f.Write(file(c.after))
		if said, code := f.Try("apply"); (code != 0) != c.refused || c.refused && !strings.Contains(said, refusal) {
			t.Errorf("%s: apply exits with %d, want a refusal: %t\n%s", c.name, code, c.refused, said)
		}
	}
}

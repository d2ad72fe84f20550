package served

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/vip"
)

func TestConflicts(t *testing.T) {
	addr, own := netip.MustParseAddr("192.0.2.10"), netip.MustParseAddr("192.0.2.1")
	links := []vip.Link{{MAC: [6]byte{1}}, {MAC: [6]byte{2}}}
	answers := map[rune][]vip.Announcement{
		'x': {{Addr: addr, MAC: [6]byte{9}}},
		's': {{Addr: addr, MAC: links[0].MAC}},
		'2': {{Addr: addr, MAC: links[1].MAC}, {Addr: own, MAC: links[1].MAC}},
		'p': {{Addr: addr, MAC: [6]byte{8}}, {Addr: own, MAC: [6]byte{8}}},
	}
	for _, tt := range []struct{ name, rounds, want string }{
		{"another machine comes and goes", "-xxxx----", "---!!!!--"},
		{"lost packets", "x-x--x-x", "-----!!!"},
		{"a failover", "x---x---x", "---------"},
		{"a switch answers with this machine's MAC", "ssss", "----"},
		{"a second interface", "2222", "----"},
		{"a proxy answers for everything", "pppp", "----"},
	} {
		c, got := conflicts{}, new(strings.Builder)
		for _, round := range tt.rounds {
			c.update([]netip.Addr{addr}, answers[round], []vip.Held{{Addr: netip.PrefixFrom(own, 24)}}, links)
			got.WriteString(map[bool]string{true: "!", false: "-"}[c[addr].answers >= answersToReport])
		}
		if got.String() != tt.want {
			t.Errorf("%s: %s gives %s, want %s", tt.name, tt.rounds, got, tt.want)
		}
		if c.update(nil, answers['x'], nil, links); len(c) > 0 {
			t.Errorf("%s: a conflict stays although this machine has given the address up", tt.name)
		}
	}
}

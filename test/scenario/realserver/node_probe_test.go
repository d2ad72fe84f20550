package realserver

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestNodeProbe: a machine that has the VIP and an IPVS table asks who else answers for the VIP.
func TestNodeProbe(t *testing.T) {
	const (
		onCard   = "ip addr add $VIP/$HOST dev eth0 preferred_lft 0; "
		proxy    = onCard + "ip addr add $LAN.101/$HOST dev eth0 preferred_lft 0"
		routed   = "ip addr add $VIP/32 dev lo; "
		bridge   = "ip link add br0 up type bridge; ip addr flush dev eth0; ip link set eth0 master br0; ip addr add $VIP/$NET dev br0; "
		isActive = "note: this machine counts as the active director"
		conflict = "missing: both this machine and"
	)
	for _, c := range []struct {
		name, node, other string
		ipv6, otherSubnet bool
		prefix            []string
		want              string
	}{
		{name: "the own second card answers", node: onCard + "ip addr add $LAN.102/24 dev eth1", want: isActive},
		{name: "a standby", node: onCard, other: routed + "sysctl -w net.ipv4.conf.all.arp_ignore=1", want: isActive},
		{name: "a bridge", node: bridge, want: isActive},
		{name: "a bridge and another holder", node: bridge, other: onCard, want: conflict},
		{name: "a proxy for all addresses", node: onCard, other: proxy, want: isActive},
		{name: "another holder with IPv6", node: onCard, other: onCard, ipv6: true, want: conflict},
		{name: "active-active", node: routed, other: routed, otherSubnet: true, want: "note: both this machine and"},
		{
			name: "no right to probe", node: onCard, other: onCard, want: "note: could not probe",
			prefix: []string{"setpriv", "--bounding-set=-net_raw"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			r, n := nodeRecipe{ipv6: c.ipv6}, lab.New(t)
			expand := r.expand
			if c.otherSubnet {
				expand = strings.NewReplacer("$VIP", "203.0.113.5", "$LAN.", "192.168.0.", "[", "", "]", "").Replace
			}
			node := n.Host("node", r.expand("$LAN.101/$NET")).Attach("lan", "eth1")
			farm.IsolateRecord(node)
			node.Run("sh", "-ec", expand(c.node+"\nipvsadm -A -t [$VIP]:80; ipvsadm -a -t [$VIP]:80 -r [$LAN.7]:80 -g"))
			n.Host("other", r.expand("$LAN.103/$NET")).Run("sh", "-ec", expand(c.other))
			out, err := node.Try(append(c.prefix, farm.Binary(), "realserver", "status", "--vip", expand("$VIP"))...)
			if !strings.Contains(out, c.want) {
				t.Errorf("want %q in:\n%s", c.want, out)
			}
			if hasFault := farm.ExitStatus(t, err) != 0; hasFault != (c.want == conflict) {
				t.Errorf("the exit status is wrong: %v\n%s", err, out)
			}
		})
	}
}

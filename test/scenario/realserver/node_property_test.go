package realserver

import (
	"bytes"
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
	"github.com/ipvsd/ipvsd/test/seed"
)

var (
	nodeCount = flag.Uint64("nodes.count", 16, "random real servers of TestNodeProperty")
	nodeSeed  = seed.Flag("nodes.seed", 1, "seed of the first of them")
)

// TestNodeProperty compares `ipvsd realserver status` with what the kernel does on random real servers.
// A server works if a client is served through IPVS, no ARP packet reveals the VIP, and it reaches its neighbors.
//
// A working server must get no fault, and must still work after `ipvsd realserver setup`. A broken one must get a fault,
// or a note that names the cause, and must work after the printed fixes have run once and in order.
// An ARP rule that an earlier rule overrides gets a note, but no fix.
func TestNodeProperty(t *testing.T) {
	lab.New(t).Bare("loader").Run("modprobe", "-a", "ipip", "ip6_tunnel", "ip_gre", "ip6_gre")
	counts := make(map[string]int)
	for seed := nodeSeed(); seed < nodeSeed()+*nodeCount; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { counts[newNodeTrial(t, randomNode(seed)).judge()]++ })
	}
	t.Logf("nodes: %v", counts)
}

// TestNodeLookalikes checks the property on nodes at the border between a note and a fault.
func TestNodeLookalikes(t *testing.T) {
	lab.New(t).Bare("loader").Run("modprobe", "ipip")
	const (
		plain    = "ip addr add $LAN.101/$NET dev eth0; ip route add default via $LAN.1; "
		onCard   = plain + "ip addr add $VIP/$HOST dev eth0 preferred_lft 0; "
		redirect = "$IPTABLES -t nat -A PREROUTING -p tcp -j REDIRECT --dport "
		drop     = "$IPTABLES -A OUTPUT -s $VIP -p icmpv6 -j DROP --icmpv6-type "
		onLo     = plain + "ip addr add $VIP/32 dev lo; "
		quiet    = plain + "sysctl -w net.ipv4.conf.all.arp_ignore=1; "
		table    = "ipvsadm -A -t $VIP:81"
		arpRules = "arptables-legacy -A INPUT -d $VIP -j DROP; arptables-legacy -A OUTPUT -s $VIP -j mangle --mangle-ip-s $LAN.101; "
		noSubnet = "ip addr add $LAN.101/32 dev eth0; ip route add default via $LAN.1 dev eth0 onlink; "
	)
	dr := nodeRecipe{method: "dr"}
	nat := nodeRecipe{method: "nat", flags: []string{"--gateway", "$LAN.103"}}
	for _, c := range []struct {
		name string
		nodeRecipe
		commands, want string
	}{
		{"redirect by port", dr, plain + redirect + "80", "working"},
		{"redirect to another port", dr, plain + redirect + "443 --to-ports 8443", "fault"},
		{"redirect beside a wrong address", dr, onCard + redirect + "443", "fault"},
		{"rule for another port", dr, quiet + redirect + "443 --to-ports 8443 -d $VIP", "fault"},
		{"rule for the only server", nodeRecipe{method: "dr", webPort: "8080"}, quiet + redirect + "80 --to-ports 8080 -d $VIP", "working"},
		{"ipvsd without sysctls", nodeRecipe{method: "dr", heldByIpvsd: true}, onLo, "fault"},
		{"table without sysctls", nodeRecipe{method: "dr", hasTable: true}, onLo + table, "fault"},
		{"table behind ARP rules", nodeRecipe{method: "dr", hasTable: true}, onCard + arpRules + table, "working"},
		{"no discovery", nodeRecipe{method: "dr", ipv6: true, knowsRouter: true}, onCard + drop + "136; " + drop + "135", "working"},
		{"only no advertisements", nodeRecipe{method: "dr", ipv6: true}, onCard + drop + "136", "fault"},
		{"tunnel that looks remote", nodeRecipe{method: "tun"}, noSubnet + "ip link set tunl0 up; ip addr add $VIP/32 dev tunl0", "fault"},
		{"route for other clients", nat, plain + "ip route add $INNER.0/24 via $LAN.103", "fault"},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.card = "eth0"
			c.flags = append(c.flags, "--vip", "$VIP", "--method", c.method)
			c.add(c.commands)
			if got := newNodeTrial(t, &c.nodeRecipe).judge(); got != c.want {
				t.Errorf("the node's class is %q, want %q", got, c.want)
			}
		})
	}
}

type nodeFinding struct{ What, Cure string }

type nodeReport struct{ Missing, Notes []nodeFinding }

// nodeTrial is a farm around one node: a client behind a router, and a director that ipvsadm has set up.
type nodeTrial struct {
	*nodeRecipe
	t                    *testing.T
	client, router, node *lab.Host
	owner                net.HardwareAddr // of the machine that must answer for the VIP
}

func newNodeTrial(t *testing.T, r *nodeRecipe) *nodeTrial {
	n := lab.New(t)
	x := &nodeTrial{nodeRecipe: r, t: t, node: n.Host("node")}
	x.client = n.Bare("client").Attach("far", "eth0", r.expand("$FAR.7/$NET"))
	x.client.Route("default", r.expand("$FAR.1"))
	x.router = n.Host("router", r.expand("$LAN.1/$NET")).Attach("far", "eth1", r.expand("$FAR.1/$NET"))
	director := n.Host("director", r.expand("$LAN.103/$NET")).Attach("inner", "eth1", r.expand("$INNER.103/$NET"))
	director.Route("default", r.expand("$LAN.1"))
	for _, h := range []*lab.Host{x.router, director} {
		h.SetSysctl("net.ipv4.ip_forward", "1")
		h.SetSysctl("net.ipv6.conf.all.forwarding", "1")
	}
	if r.twoCards {
		x.node.Attach("inner", "eth1", r.expand("$INNER.101/$NET"))
	}
	farm.IsolateRecord(x.node)
	t.Log(r.expand(fmt.Sprintf("%s to %s101, %s: %s", r.method, r.network(), r.flags, strings.Join(r.commands, "; "))))
	x.sh(x.node, r.commands...)
	if r.knowsRouter {
		x.sh(x.node, "ip neigh replace $LAN.1 dev $CARD lladdr "+x.router.MAC().String())
	}
	x.owner = x.node.MAC(r.card)
	if !r.active {
		x.balanceOn(director)
	}
	// A node that answers ARP must not decide where the client's packets go.
	x.sh(x.router, "ip neigh replace $VIP dev eth0 lladdr "+x.owner.String())
	for _, h := range []*lab.Host{x.client, x.router} {
		h.Web(":80", h.Name)
	}
	x.node.Web(":"+cmp.Or(r.webPort, "80"), x.node.Name)
	return x
}

func (x *nodeTrial) balanceOn(director *lab.Host) {
	x.owner = director.MAC()
	director.SetSysctl("net.ipv4.conf.all.arp_announce", "2")
	director.SetSysctl("net.ipv4.conf.all.send_redirects", "0")
	director.SetSysctl("net.ipv4.conf.eth0.send_redirects", "0")
	if x.ipv6 {
		x.sh(director, "$IPTABLES -A OUTPUT -p icmpv6 --icmpv6-type redirect -j DROP")
	}
	forward := map[string]string{"dr": "-g", "nat": "-m", "tun": "-i", "gre": "-i --tun-type gre"}[x.method]
	x.sh(director, "ip addr add $VIP/$HOST dev eth0 preferred_lft 0",
		"ipvsadm -A -t [$VIP]:80", "ipvsadm -a -t [$VIP]:80 -r ["+x.network()+"101]:80 "+forward)
}

func (x *nodeTrial) sh(h *lab.Host, commands ...string) {
	x.t.Helper()
	h.Run("sh", "-ec", x.expand(strings.Join(commands, "\n")))
}

func (x *nodeTrial) reaches(from, to *lab.Host, addr string) bool {
	name, err := from.Get(x.expand("http://["+addr+"]/"), 5*time.Second)
	return err == nil && strings.TrimSpace(name) == to.Name
}

// nodeSymptoms is empty for a node that works.
type nodeSymptoms struct{ drops, leaks, losesNeighbors bool }

func (x *nodeTrial) observe() (s nodeSymptoms) {
	vip := netip.MustParseAddr(x.expand("$VIP"))
	isStranger := func(mac net.HardwareAddr) bool { return !bytes.Equal(mac, x.owner) }
	announced := x.router.Capture(func(f []byte) bool {
		if isNeighborSolicitation(f) {
			return netip.AddrFrom16([16]byte(f[22:38])) == vip && isStranger(f[6:12])
		}
		return scenario.IsARP(f) && netip.AddrFrom4([4]byte(f[28:32])) == vip && isStranger(f[6:12])
	})
	x.node.Run("ip", "neigh", "flush", "all") // so the first reply needs an ARP request
	s.drops = !x.reaches(x.client, x.node, "$VIP")
	ask := x.router.ARP
	if x.ipv6 {
		ask = x.router.NDP
	}
	answers := ask(vip, 2)
	s.leaks = len(announced.Stop()) > 0 || slices.ContainsFunc(answers, isStranger)
	s.losesNeighbors = !x.reaches(x.node, x.router, "$LAN.1")
	return s
}

func isNeighborSolicitation(frame []byte) bool {
	const ipv6, icmpv6, solicitation = "\x86\xdd", 58, 135
	return len(frame) > 54 && string(frame[12:14]) == ipv6 && frame[20] == icmpv6 && frame[54] == solicitation
}

func (x *nodeTrial) args() []string { return strings.Fields(x.expand(strings.Join(x.flags, " "))) }

func (x *nodeTrial) status() (r nodeReport) {
	if x.heldByIpvsd {
		x.sh(x.node, fmt.Sprintf("ip addr add $VIP/$HOST dev $CARD metric %d", vip.Mark))
		defer x.sh(x.node, "ip addr del $VIP/$HOST dev $CARD")
	}
	_, text := scenario.NodeStatus(x.t, x.node, x.args()...)
	if err := json.Unmarshal([]byte(text), &r); err != nil {
		x.t.Fatal(err)
	}
	return r
}

// judge checks the property, and returns the node's class.
func (x *nodeTrial) judge() (class string) {
	s, report := x.observe(), x.status()
	hasFault := len(report.Missing) > 0
	dropNotes, leakNotes := notesNaming(report.Notes, x.mayDrop), notesNaming(report.Notes, x.mayLeak)
	switch works := s == (nodeSymptoms{}); {
	case works && hasFault:
		x.t.Fatalf("a working node gets a fault: %+v", report)
	case works && x.hasTable: // setup refuses a machine that balances to others
		return "working"
	case works:
		x.mustWorkAfter("setup", func() { scenario.RunRealserver(x.node, append([]string{"setup"}, x.args()...)...) })
		return "working"
	case len(notesNaming(report.Missing, []string{"both this machine and"})) > 0:
		return x.judgeWithoutTable(report)
	case hasFault:
		class = "fault"
	case s.drops && len(dropNotes) == 0, s.leaks && len(leakNotes) == 0, s.losesNeighbors:
		x.t.Fatalf("a broken node gets neither a fault nor a note with its cause: %+v, %+v", s, report)
	default:
		class = "note"
	}
	x.mustWorkAfter("the fixes", func() {
		for _, f := range slices.Concat(report.Missing, dropNotes) {
			x.t.Logf("%s: %s", f.What, f.Cure)
			x.sh(x.node, f.Cure)
		}
	})
	return class
}

// judgeWithoutTable judges the node as an operator would who knows that it is not a director.
func (x *nodeTrial) judgeWithoutTable(report nodeReport) (class string) {
	if slices.ContainsFunc(report.Missing, func(f nodeFinding) bool { return f.Cure != "" }) {
		x.t.Fatalf("a node that may be the director gets a command: %+v", report)
	}
	if !x.hasTable {
		x.t.Fatalf("a node without a table counts as a director: %+v", report)
	}
	x.hasTable = false
	x.sh(x.node, "ipvsadm -C")
	return x.judge()
}

func (x *nodeTrial) mustWorkAfter(what string, change func()) {
	reachedFar := x.reaches(x.node, x.client, "$FAR.7")
	change()
	s, report := x.observe(), x.status()
	if len(notesNaming(report.Notes, x.mayLeak)) > 0 {
		s.leaks = false // no command is printed for a rule without effect
	}
	if s != (nodeSymptoms{}) {
		x.t.Errorf("the node is broken after %s: %+v", what, s)
	}
	if len(report.Missing) > 0 {
		x.t.Errorf("faults remain after %s: %+v", what, report.Missing)
	}
	if reachedFar && !x.reaches(x.node, x.client, "$FAR.7") {
		x.t.Errorf("the node has lost another network after %s", what)
	}
}

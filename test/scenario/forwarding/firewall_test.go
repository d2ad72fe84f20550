package forwarding

import (
	"bufio"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// walledService is a kind of virtual service. It has a port of its own, on each VIP.
type walledService struct {
	name, protocol string
	port           uint16
	node           int
	keys           string
}

var (
	walledDR  = walledService{"dr", "tcp", 7001, 0, ""}
	walledNAT = walledService{"nat", "tcp", 7003, 0, `forward = "nat"`}
)

// walled is a farm whose first director has a firewall.
type walled struct {
	*farm.Cluster
	*farm.Director // runs without a cluster, on the host of the first director

	vips     []string
	services []walledService // those that run
	echoes   []*lab.Echo
}

// newWalled builds the hosts, with an echo server for each of the services. The first
// node takes direct routing, the second one tunnels.
func newWalled(t *testing.T, vips []string, services ...walledService) *walled {
	w := &walled{Cluster: farm.ClusterOf(farm.New(t, 2), 2), vips: vips}
	w.Director = farm.NewDirector(t, w.Directors[0].Host)
	for i, method := range []string{"dr", "tun"} {
		farm.SetUpNode(w.Nodes[i], method, vips...)
	}
	for _, vip := range vips {
		family, client := "-4", "192.168.0.1"
		if vip == farm.VIP6 {
			family, client = "-6", "fd00::1"
		}
		w.Nodes[0].Run("ip", family, "rule", "add", "from", walledNode(0, vip), "to", client, "table", "100")
		w.Nodes[0].Run("ip", family, "route", "add", client, "via", walledGateway[vip], "dev", "eth0", "table", "100")
		for _, s := range services {
			addr := vip
			if strings.Contains(s.keys, `"nat"`) {
				addr = walledNode(s.node, vip)
			}
			if s.node >= 0 {
				w.echoes = append(w.echoes, w.Nodes[s.node].Echo(s.protocol, scenario.Target(addr, s.port), s.name))
			} else if vip == farm.VIP4 { // for both families
				w.echoes = append(w.echoes, w.Host.Echo(s.protocol, fmt.Sprint(":", s.port), s.name))
			}
		}
	}
	for _, key := range []string{"ipv4.conf.all", "ipv4.conf.eth0", "ipv6.conf.eth0"} {
		w.Nodes[0].SetSysctl("net."+key+".accept_redirects", "0")
	}
	for _, l := range w.Directors {
		l.Host.SetSysctl("net.ipv4.conf.all.send_redirects", "0")
		l.Host.SetSysctl("net.ipv4.conf.eth0.send_redirects", "0")
	}
	return w
}

// walledGateway has the address by which real servers reach the active director.
var walledGateway = map[string]string{farm.VIP4: "192.168.0.106", farm.VIP6: "fd00::106"}

// walledNode returns the address of a node in the family of a VIP. Node -1 is the director.
func walledNode(node int, vip string) string {
	n := 101 + node
	if node < 0 {
		n = 111
	}
	return strings.TrimSuffix(vip, "105") + fmt.Sprint(n)
}

func (s walledService) nameOn(vip string) string {
	return s.name + map[string]string{farm.VIP4: "4", farm.VIP6: "6"}[vip]
}

// virtuals returns the file for these services, which from now on are those that run.
func (w *walled) virtuals(services ...walledService) string {
	w.services = services
	var b strings.Builder
	for _, vip := range w.vips {
		fmt.Fprintf(&b, "[[vip]]\naddress = %q\ninterface = \"eth0\"\n", walledGateway[vip])
		for _, s := range services {
			match := fmt.Sprintf("address = %q\nprotocol = %q", scenario.Target(vip, s.port), s.protocol)
			real := scenario.Target(walledNode(s.node, vip), s.port)
			if strings.Contains(s.keys, "fwmark") {
				real = walledNode(s.node, vip)
				match = fmt.Sprintf("family = %q", map[string]string{farm.VIP4: "ipv4", farm.VIP6: "ipv6"}[vip])
			}
			if !strings.Contains(s.keys, "check") {
				match += "\ncheck = { type = \"on\" }"
			}
			fmt.Fprintf(&b, "[[virtual]]\nname = %q\n%s\n%s\nreal = [{ address = %q }]\n", s.nameOn(vip), match, s.keys, real)
		}
	}
	return b.String()
}

// ask sends a line on a connection and waits for the answer.
func ask(c net.Conn, limit time.Duration) error {
	_ = c.SetDeadline(time.Now().Add(limit))
	if _, err := fmt.Fprintln(c, "hello"); err != nil {
		return err
	}
	_, err := bufio.NewReader(c).ReadString('\n')
	return err
}

// answers reports whether a client gets an answer at once.
func (w *walled) answers(s walledService, vip string) bool {
	c, err := w.Client.Dial(s.protocol, scenario.Target(vip, s.port), 500*time.Millisecond)
	if err != nil {
		return false
	}
	defer c.Close()
	return ask(c, 500*time.Millisecond) == nil
}

// serves wants answers from all services: soon, and then without a failure.
func (w *walled) serves(when string) {
	w.T.Helper()
	for _, vip := range w.vips {
		for _, s := range w.services {
			lab.Eventually(w.T, when+": "+s.nameOn(vip)+" answers", func() bool { return w.answers(s, vip) })
			for range 2 {
				if !w.answers(s, vip) {
					w.T.Errorf("%s: %s answers only sometimes", when, s.nameOn(vip))
				}
			}
		}
	}
}

// open returns the number of connections that the real servers have.
func (w *walled) open() (n int) {
	for _, e := range w.echoes {
		n += e.Open()
	}
	return n
}

// works wants answers, and that real servers and director see the connections end.
func (w *walled) works(when string, of func() status.Status) {
	w.T.Helper()
	w.serves(when)
	lab.Eventually(w.T, when+": the connections end", func() bool {
		return w.open() == 0 && !slices.ContainsFunc(of().Virtuals, func(v status.Virtual) bool { return v.Reals[0].Active > 0 })
	})
}

// sh runs a script on the director with the firewall.
func (w *walled) sh(script string) string {
	w.T.Helper()
	return w.Host.Run("sh", "-ec", script)
}

// findings returns what the doctor says about the firewall as "check object", and the cures as a script.
func (w *walled) findings(file, socket string) (found []string, cures string) {
	w.T.Helper()
	for _, f := range scenario.Examine(w.T, w.Host, "-c", file, "--socket", socket).Findings {
		if strings.HasPrefix(f.Check, "firewall") || f.Check == "snat" {
			found, cures = append(found, f.Check+" "+f.Object), cures+f.Cure+"\n"
		}
	}
	slices.Sort(found)
	return found, cures
}

// doctorFinds wants these findings about the single director, and returns their cures.
func (w *walled) doctorFinds(when string, want ...string) string {
	w.T.Helper()
	found, cures := w.findings(w.Config(), w.Socket())
	if slices.Sort(want); !slices.Equal(found, want) {
		w.T.Errorf("%s: the doctor finds %q, want %q\n%s", when, found, want, cures)
	}
	return cures
}

// each returns a finding for the services on each VIP.
func (w *walled) each(check string, services ...walledService) (out []string) {
	for _, vip := range w.vips {
		for _, s := range services {
			out = append(out, check+" "+s.nameOn(vip))
		}
	}
	return out
}

// TestFirewallWithoutNftables: with iptables-legacy on a kernel without nftables, the
// director can't have rules of its own. It makes nat work where that breaks nothing,
// and the doctor names the rules for the rest.
func TestFirewallWithoutNftables(t *testing.T) {
	w := newWalled(t, []string{farm.VIP4, farm.VIP6}, walledDR, walledNAT)
	w.StartReady(w.virtuals(walledDR, walledNAT))
	w.works("no firewall", w.Status)
	if got := w.Host.Sysctl("net.ipv4.vs.conntrack"); got != "0" || strings.Contains(w.Proc.Output(), "nftables") {
		t.Errorf("without a firewall, net.ipv4.vs.conntrack is %s, and the log is\n%s", got, w.Proc.Output())
	}
	w.sh(`for t in iptables-legacy ip6tables-legacy; do for chain in INPUT FORWARD; do
		$t -A $chain -p ipv6-icmp -j ACCEPT
		$t -A $chain -p icmp -j ACCEPT
		$t -A $chain -m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT
		$t -A $chain -m conntrack --ctstate INVALID -j DROP
		$t -P $chain DROP
	done; done`)
	time.Sleep(3 * time.Second)
	w.doctorFinds("closed", w.each("firewall", walledDR, walledNAT)...)
	w.sh(`for t in iptables-legacy ip6tables-legacy; do $t -A INPUT -p tcp --dport 7001:7003 -j ACCEPT; done`)
	time.Sleep(3 * time.Second)
	w.services = []walledService{walledDR}
	w.serves("the ports are open")
	w.services = append(w.services, walledNAT)
	if w.open() == 0 {
		t.Error("the firewall lets FIN pass, so that there is nothing to find")
	}
	w.sh(w.doctorFinds("open", append(w.each("firewall-close", walledDR, walledNAT), w.each("firewall", walledNAT)...)...))
	w.works("with the doctor's rules", w.Status)
	w.doctorFinds("with the doctor's rules")

	// With nat alone, the ports are enough.
	w.sh(`for t in iptables-legacy ip6tables-legacy; do for chain in INPUT FORWARD; do
		while $t -S $chain 1 | grep -q 'port 700'; do $t -D $chain 1; done
	done; done`)
	w.Reload(w.virtuals(walledNAT))
	w.works("nat alone", w.Status)
	w.doctorFinds("nat alone")
}

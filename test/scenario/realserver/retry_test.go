package realserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// What a client gets for its first SYN.
const (
	connects = "connects"
	refused  = "is refused"
	waits    = "waits"
)

var bothVIPs = []string{farm.VIP4, farm.VIP6}

// expect connects from a host to a port of each address.
func expect(t *testing.T, from *lab.Host, want string, port int, addrs ...string) {
	t.Helper()
	for _, addr := range addrs {
		to := net.JoinHostPort(addr, fmt.Sprint(port))
		conn, err := from.Dial("tcp", to, 900*time.Millisecond)
		got := fmt.Sprint(err)
		var timeout net.Error
		switch {
		case err == nil:
			got = connects
			conn.Close()
		case errors.Is(err, syscall.ECONNREFUSED):
			got = refused
		case errors.As(err, &timeout) && timeout.Timeout():
			got = waits
		}
		if got != want {
			t.Errorf("%s to %s: got %q, want %q", from.Name, to, got, want)
		}
	}
}

// retryNode is a real server, and a client whose packets arrive as from a director with direct routing.
type retryNode struct {
	*lab.Host
	t      *testing.T
	client *lab.Host
}

func newRetryNode(t *testing.T) retryNode {
	network := lab.New(t)
	n := retryNode{network.Host("web", "192.168.0.101/24", "fd00::101/64"), t, network.Host("client", "192.168.0.1/24", "fd00::1/64")}
	farm.IsolateRecord(n.Host)
	n.client.Route(farm.VIP4+"/32", "192.168.0.101")
	n.client.Route(farm.VIP6+"/128", "fd00::101")
	return n
}

func setUpBothVIPs(h *lab.Host, flags ...string) string {
	return scenario.RunRealserver(h, append([]string{"setup", "--vip", farm.VIP4, "--vip", farm.VIP6}, flags...)...)
}

func (n retryNode) realserver(args ...string) string { return scenario.RunRealserver(n.Host, args...) }

func (n retryNode) sh(script string) string { return n.Run("sh", "-ec", script) }

func (n retryNode) trafficControl() string {
	return n.sh("tc qdisc show; tc filter show dev eth0 ingress; tc filter show dev eth0 egress")
}

// expectNote wants status to exit with 0, with or without the note on a missing filter.
func (n retryNode) expectNote(want bool) {
	n.t.Helper()
	if out := n.realserver("status"); strings.Contains(out, "note: the filter of --retry is not in place on eth0") != want {
		n.t.Errorf("want a note on the filter: %t, got:\n%s", want, out)
	}
}

// TestRetryMethods sends clients through IPVS. One that waits is served when the program starts.
func TestRetryMethods(t *testing.T) {
	for method, forward := range map[string]string{
		"dr": "-g", "tun": "-i", "gue": "-i --tun-type gue --tun-port 6080", "gre": "-i --tun-type gre",
	} {
		t.Run(method, func(t *testing.T) {
			client, director, nodes := scenario.NodeFarm(t)
			director.Run("ip", "-6", "addr", "change", farm.VIP6+"/128", "dev", "eth0", "preferred_lft", "0") // not the tunnel's source
			director.Run("sh", "-ec", `for port in 80 113; do
				ipvsadm -A -t 192.168.0.105:$port; ipvsadm -a -t 192.168.0.105:$port -r 192.168.0.101 $0
				ipvsadm -A -t [fd00::105]:$port; ipvsadm -a -t [fd00::105]:$port -r [fd00::101]:$port $0
			done`, forward)
			setUpBothVIPs(nodes[0], "--method", method, "--retry", "80")
			expect(t, client, refused, 113, bothVIPs...)
			expect(t, client, waits, 80, bothVIPs...)
			expect(t, director, refused, 80, "192.168.0.101", "fd00::101")

			load := client.Load("http://"+farm.VIP4, lab.Every(100*time.Millisecond), lab.Deadline(5*time.Second))
			time.Sleep(500 * time.Millisecond)
			nodes[0].Web(":80", "web1")
			if r := load.Stop(); len(r.Failed) > 0 || r.Slowest < time.Second {
				t.Errorf("got %v, want answers after a second", r)
			}
			expect(t, client, connects, 80, bothVIPs...)
		})
	}
}

// TestRetrySparesOwnPrograms: their repeated SYN would never reach a director. The containers exist before the setup.
func TestRetrySparesOwnPrograms(t *testing.T) {
	n := newRetryNode(t)
	n.Attach("bridged", "veth1a2b").Attach("routed", "cali1a2b", "172.18.0.1/16", "fd18::1/64")
	n.sh(`ip link add docker0 up type bridge; ip link set veth1a2b master docker0
		ip address add 172.17.0.1/16 dev docker0; ip address add fd17::1/64 dev docker0 nodad`)
	setUpBothVIPs(n.Host, "--retry", "80")
	for name, subnet := range map[string]string{"bridged": "17", "routed": "18"} {
		container := n.Net().Bare(name).Attach(name, "eth0", "172."+subnet+".0.2/16", "fd"+subnet+"::2/64")
		container.Route("default", "172."+subnet+".0.1")
		container.Route("default", "fd"+subnet+"::1")
		time.Sleep(3 * time.Second) // for the link-local addresses
		expect(t, container, refused, 80, bothVIPs...)
	}
	expect(t, n.Host, refused, 80, bothVIPs...)
	expect(t, n.client, waits, 80, bothVIPs...)
}

// TestRetryResetsOpenConnections: only the answer to a SYN is dropped.
func TestRetryResetsOpenConnections(t *testing.T) {
	n := newRetryNode(t)
	setUpBothVIPs(n.Host, "--retry", "80")
	for _, vip := range bothVIPs {
		for _, isForgotten := range []bool{false, true} {
			addr := net.JoinHostPort(vip, "80")
			crash := n.QuietServer(addr)
			conn, err := n.client.Dial("tcp", addr, time.Second)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			time.Sleep(100 * time.Millisecond)
			if isForgotten { // the client misses the first reset, and sends data
				n.LossOut(100)
				crash()
				time.Sleep(100 * time.Millisecond)
				n.LossOut(0)
				fmt.Fprintln(conn, "hello")
			} else {
				crash()
			}
			_ = conn.SetReadDeadline(time.Now().Add(time.Second))
			if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("%s, forgotten: %t: got %v, want a reset", addr, isForgotten, err)
			}
		}
	}
}

// TestRetryLife goes from a dry run over further setups to the teardown.
func TestRetryLife(t *testing.T) {
	const laterVIP = "192.168.0.106"
	n := newRetryNode(t)
	n.client.Route(laterVIP+"/32", "192.168.0.101")
	before := n.trafficControl()
	commands := setUpBothVIPs(n.Host, "--retry", "80,443", "--dry-run")
	if got := n.trafficControl(); got != before {
		t.Errorf("--dry-run has changed the filters:\n%s", got)
	}

	setUpBothVIPs(n.Host)
	expect(t, n.client, refused, 80, bothVIPs...)
	commands, _, _ = strings.Cut(commands, "note:")
	n.sh(commands[strings.Index(commands, "tc "):])
	if out := n.realserver("setup", "--retry", "443,80"); !strings.HasPrefix(out, "nothing to change") {
		t.Errorf("setup after the commands of --dry-run:\n%s", out)
	}
	expect(t, n.client, waits, 443, bothVIPs...)
	var report struct{ Retry []int }
	if err := json.Unmarshal([]byte(n.realserver("status", "--json")), &report); err != nil || !slices.Equal(report.Retry, []int{80, 443}) {
		t.Errorf("status --json: got %v, %v, want the ports 80 and 443", report, err)
	}
	if out := n.realserver("status"); !strings.Contains(out, "set up with --retry 80,443\n") {
		t.Errorf("status doesn't name the ports:\n%s", out)
	}

	n.realserver("setup", "--vip", laterVIP)
	expect(t, n.client, waits, 80, farm.VIP4, farm.VIP6, laterVIP)
	n.realserver("setup", "--retry", "8080")
	expect(t, n.client, refused, 80, bothVIPs...)
	expect(t, n.client, waits, 8080, bothVIPs...)

	n.expectNote(false)
	n.sh("tc qdisc del dev eth0 clsact")
	n.expectNote(true)
	expect(t, n.client, refused, 8080, bothVIPs...)
	n.realserver("setup")
	expect(t, n.client, waits, 8080, bothVIPs...)

	for _, undo := range [][]string{{"setup", "--retry", "none"}, {"teardown"}} {
		n.realserver("setup", "--retry", "80")
		n.realserver(undo...)
		if got := n.trafficControl(); got != before {
			t.Errorf("after %q: got\n%swant\n%s", undo, got, before)
		}
	}
}

func TestRetryRefusals(t *testing.T) {
	n := newRetryNode(t)
	before := nodePicture(n.Host) + n.trafficControl()
	refuses := func(want string, flags ...string) {
		t.Helper()
		out, status := farm.TryOn(t, n.Host, append([]string{"realserver", "setup"}, flags...)...)
		if status != 1 || !strings.Contains(out, want) {
			t.Errorf("%q: got the exit status %d and %q, want 1 and %q", flags, status, out, want)
		}
	}
	refuses(`"https" is not a port`, "--vip", farm.VIP4, "--retry", "80,https")
	refuses("with nat, clients and health checks", "--vip", farm.VIP4, "--method", "nat", "--retry", "80")
	n.sh("tc qdisc add dev eth0 ingress")
	refuses("use clsact", "--vip", farm.VIP4, "--retry", "80")
	n.sh("tc qdisc del dev eth0 ingress")
	if got := nodePicture(n.Host) + n.trafficControl(); got != before {
		t.Errorf("got\n%swant\n%s", got, before)
	}
	n.realserver("setup", "--vip", farm.VIP4, "--method", "nat")
	refuses("with nat, clients and health checks", "--retry", "80")
}

func TestRetryKeepsOperatorsFilters(t *testing.T) {
	const filters = `tc filter add dev eth0 ingress pref 10 protocol ip u32 match ip dport 23 0xffff action drop
		tc filter add dev eth0 egress pref 9000 protocol ip u32 match ip sport 25 0xffff action drop`
	n := newRetryNode(t)
	n.sh("tc qdisc add dev eth0 root tbf rate 100mbit burst 100k latency 50ms; tc qdisc add dev eth0 clsact; " + filters)
	before := n.trafficControl()
	setUpBothVIPs(n.Host, "--retry", "80")
	expect(t, n.client, waits, 80, bothVIPs...)
	expect(t, n.client, waits, 23, farm.VIP4)
	expect(t, n.client, waits, 25, farm.VIP4)
	n.realserver("teardown")
	if got := n.trafficControl(); got != before {
		t.Errorf("after teardown: got\n%swant\n%s", got, before)
	}

	n.sh("tc qdisc del dev eth0 clsact")
	setUpBothVIPs(n.Host, "--retry", "80")
	n.sh(filters)
	n.realserver("setup", "--retry", "none")
	expect(t, n.client, refused, 80, bothVIPs...)
	expect(t, n.client, waits, 25, farm.VIP4) // the filter in ipvsd's qdisc has stayed

	n.realserver("setup", "--retry", "80")
	n.sh("tc qdisc del dev eth0 clsact; tc qdisc add dev eth0 ingress")
	before = n.trafficControl()
	n.realserver("setup")
	n.expectNote(true)
	if got := n.trafficControl(); got != before {
		t.Errorf("beside the qdisc ingress: got\n%swant\n%s", got, before)
	}
}

// TestRetryStackedInterfaces: the filter on the card covers an interface that is created later.
func TestRetryStackedInterfaces(t *testing.T) {
	for kind, create := range map[string]string{
		"bridge": "ip link add top type bridge; ip link set eth0 master top",
		"bond":   "ip link add top type bond mode active-backup; ip link set eth0 down; ip link set eth0 master top",
		"vlan":   "ip link add top link eth0 type vlan id 7",
	} {
		t.Run(kind, func(t *testing.T) {
			n := newRetryNode(t)
			setUpBothVIPs(n.Host, "--retry", "80")
			for h, number := range map[*lab.Host]string{n.Host: "101", n.client: "1"} {
				h.Run("sh", "-ec", "ip address flush dev eth0 scope global; "+create+`; ip link set top up
					ip address add 192.168.0.$0/24 dev top; ip address add fd00::$0/64 dev top nodad`, number)
			}
			n.client.Run("sh", "-ec", `ip route replace 192.168.0.105 via 192.168.0.101
				ip -6 route flush fd00::105; ip route add fd00::105 via fd00::101 dev top`)
			time.Sleep(3 * time.Second) // for the link-local addresses
			expect(t, n.client, refused, 113, bothVIPs...)
			expect(t, n.client, waits, 80, bothVIPs...)
			n.expectNote(false)
		})
	}
}

// TestRetrySecondCard: replies leave by another card than the requests came in, and that card is replaced.
func TestRetrySecondCard(t *testing.T) {
	n := newRetryNode(t)
	n.client.Attach("back", "eth1", "10.0.0.1/24")
	for _, flags := range [][]string{{"--vip", farm.VIP4, "--retry", "80"}, nil} {
		n.Attach("back", "eth1", "10.0.0.101/24")
		n.Route("192.168.0.1/32", "10.0.0.1")
		n.realserver(append([]string{"setup"}, flags...)...)
		expect(t, n.client, refused, 113, farm.VIP4)
		expect(t, n.client, waits, 80, farm.VIP4)
		n.sh("ip link del eth1")
		n.realserver("status")
	}
}

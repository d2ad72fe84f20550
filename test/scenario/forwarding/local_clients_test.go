package forwarding

import (
	"bufio"
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const localClientsKey = "local_clients = true\n"

var bothVIPs = []string{farm.VIP4, farm.VIP6}

// unanswered returns the services that give a host no answer. Its requests over TCP need many full packets.
func (w *walled) unanswered(from *lab.Host) (names []string) {
	for _, vip := range w.vips {
		for _, s := range w.services {
			c, err := from.Dial(s.protocol, scenario.Target(vip, s.port), 500*time.Millisecond)
			if err == nil {
				if s.protocol == "tcp" {
					fmt.Fprint(c, strings.Repeat("x", 10_000)) // ask ends the line, and shows a failure
				}
				err = ask(c, 500*time.Millisecond)
				c.Close()
			}
			if err != nil {
				names = append(names, s.nameOn(vip))
			}
		}
	}
	return names
}

// awaitAnswers waits until all services answer these hosts.
func (w *walled) awaitAnswers(when string, hosts ...*lab.Host) {
	w.T.Helper()
	for _, h := range hosts {
		if !scenario.Poll(15*time.Second, func() bool { return w.unanswered(h) == nil }) {
			w.T.Fatalf("%s: %s gets no answer from %v\n%s", when, h.Name, w.unanswered(h), routing(h))
		}
	}
}

// routing returns a host's rules, and its routes for local clients.
func routing(h *lab.Host) string {
	return h.Run("sh", "-c", "ip rule; ip -6 rule; ip route show table all | grep 'table 4951' || true")
}

// obstacle returns why local_clients doesn't work, according to a status.
func obstacle(s status.Status) string {
	i := slices.IndexFunc(s.Notices, func(p status.Problem) bool { return p.About == "local_clients" })
	if i < 0 {
		return ""
	}
	return s.Notices[i].Reason
}

// TestLocalClients: programs on both directors use each kind of service, before and after a failover.
func TestLocalClients(t *testing.T) {
	services := []walledService{
		walledDR,
		{"tun", "tcp", 7002, 1, `forward = "tun"`},
		{"udp", "udp", 7004, 0, ""},
		{"udptun", "udp", 7005, 1, `forward = "tun"`},
	}
	w := newWalled(t, bothVIPs, services...)
	one, two := w.Directors[0], w.Directors[1]
	for _, d := range w.Directors {
		d.DirectorKeys = localClientsKey
		d.Host.SetSysctl("net.ipv4.conf.all.rp_filter", "1")
	}
	w.StartServices(w.virtuals(services...))
	w.awaitAnswers("at the start", w.Client, one.Host, two.Host)
	var held []*lab.Hold
	for _, d := range w.Directors {
		held = append(held, d.Host.Hold("tcp", farm.VIP4+":7001"), d.Host.Hold("tcp", "[fd00::105]:7002"))
	}

	scenario.MoveTo(w.Cluster, two.Name)
	w.awaitAnswers("after a failover", w.Client, one.Host, two.Host)
	time.Sleep(8 * time.Second) // the former holder resets sockets on the VIPs
	scenario.NoneBroken(t, "after a failover", held)
	for _, d := range w.Directors {
		if why := obstacle(d.Status()); why != "" {
			t.Errorf("%s reports: %s", d.Name, why)
		}
		if found := scenario.ExamineDirector(d); found.Reports("local-clients") {
			t.Errorf("the doctor on %s finds %+v", d.Name, found.Findings)
		}
	}
}

// TestLocalClientsRules: the director serves without any of its rules, gives way to a VPN, and restores the kernel's rule.
func TestLocalClientsRules(t *testing.T) {
	w := newWalled(t, bothVIPs, walledDR)
	file, kernels := w.virtuals(walledDR), routing(w.Host)
	restored := func(when string) {
		t.Helper()
		if got := routing(w.Host); got != kernels {
			t.Fatalf("%s, the routing is\n%s\nwant\n%s", when, got, kernels)
		}
	}
	w.DirectorKeys = localClientsKey
	w.StartReady(file)
	w.awaitAnswers("at the start", w.Client, w.Host)
	ours := routing(w.Host)
	repaired := func(when string) {
		t.Helper()
		lab.Eventually(t, when+", the rules are back", func() bool { return routing(w.Host) == ours })
		w.awaitAnswers(when, w.Client, w.Host)
	}
	inBoth := func(commands string) { w.sh("for ip in 'ip -4' 'ip -6'; do " + commands + "; done") }

	for _, loss := range []string{
		"$ip rule del pref 0",
		"$ip rule del pref 32764; $ip rule del pref 32765",
		"$ip route flush table 4951",
	} {
		w.Proc.Signal(syscall.SIGSTOP)
		inBoth(loss)
		w.awaitAnswers("after "+loss, w.Client)
		w.Proc.Signal(syscall.SIGCONT)
		repaired("after " + loss)
	}
	inBoth("$ip rule del pref 0; $ip rule del pref 32764; $ip rule del pref 32765")
	repaired("after the loss of all")

	w.Proc.Signal(syscall.SIGSTOP)
	w.sh("ip link add vpn type dummy; ip link set vpn up")
	inBoth("$ip route add default dev vpn table 51820; $ip rule add not fwmark 51820 table 51820; " +
		"$ip rule add table main suppress_prefixlength 0")
	w.awaitAnswers("beside a VPN", w.Client)
	w.Proc.Signal(syscall.SIGCONT)
	w.Await("the status has an obstacle", func(s status.Status) bool { return obstacle(s) != "" })
	scenario.Says(t, w.Must("status"), "32760", "32762")
	w.awaitAnswers("with the kernel's rule beside a VPN", w.Client)
	inBoth("$ip rule del table 51820; $ip rule del table main suppress_prefixlength 0")
	repaired("without the VPN")
	w.Await("the problem has ended", func(s status.Status) bool { return obstacle(s) == "" })

	w.DirectorKeys = ""
	w.Reload(file)
	restored("after a reload without the key")
	w.DirectorKeys = localClientsKey
	w.Reload(file)
	repaired("after a reload with the key")
	w.Stop()
	w.Must("clean", "--state-dir", w.StateDir())
	restored("after ipvsd clean")
}

// TestLocalClientsOnRealServers: both directors are also the real servers. The standby uses only its own server, so its
// programs must be refused at once while that is down.
func TestLocalClientsOnRealServers(t *testing.T) {
	c := farm.ClusterOf(farm.New(t, 0), 2)
	active, standby := c.Directors[0], c.Directors[1]
	echoes := map[*farm.Director][]*lab.Echo{}
	for _, d := range c.Directors {
		d.DirectorKeys = localClientsKey
		farm.SetUpNode(d.Host, "dr", bothVIPs...)
		echoes[d] = append(echoes[d], d.Host.Echo("tcp", ":7", d.Name))
		for _, vip := range bothVIPs {
			echoes[d] = append(echoes[d], d.Host.Echo("udp", scenario.Target(vip, 7), d.Name))
		}
	}
	type service struct{ protocol, address string }
	var services []service
	file := ""
	for _, vip := range bothVIPs {
		prefix := strings.TrimSuffix(vip, "105")
		for _, protocol := range []string{"tcp", "udp"} {
			services = append(services, service{protocol, scenario.Target(vip, 7)})
			file += fmt.Sprintf("[[virtual]]\naddress = %q\nprotocol = %q\nscheduler = 'rr'\ncheck = { type = 'connect' }\nreal = [%q, %q]\n",
				scenario.Target(vip, 7), protocol, prefix+"111", prefix+"112")
		}
	}
	c.StartServices(file)
	try := func(d *farm.Director, s service) (string, error) {
		conn, err := d.Host.Dial(s.protocol, s.address, time.Second)
		if err != nil {
			return "", err
		}
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(time.Second))
		fmt.Fprintln(conn, "hello") // the answer shows a failure
		return bufio.NewReader(conn).ReadString('\n')
	}
	balances := func(d *farm.Director) {
		t.Helper()
		for _, s := range services {
			lab.Eventually(t, fmt.Sprintf("both servers of %v answer %s", s, d.Name), func() bool {
				first, errFirst := try(d, s)
				second, errSecond := try(d, s)
				return errors.Join(errFirst, errSecond) == nil && first != second
			})
		}
	}
	balances(active)
	var held []*lab.Hold
	for _, vip := range bothVIPs {
		for _, d := range []*farm.Director{active, active, standby} {
			held = append(held, d.Host.Hold("tcp", scenario.Target(vip, 7)))
		}
	}

	scenario.MoveTo(c, standby.Name)
	active, standby = standby, active
	balances(active)
	time.Sleep(8 * time.Second)
	scenario.NoneBroken(t, "after a failover", held)

	for _, echo := range echoes[standby] {
		echo.Close()
	}
	for _, s := range services {
		if _, err := try(standby, s); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("on the standby without its server, %v gives %v, want a refusal", s, err)
		}
	}
}

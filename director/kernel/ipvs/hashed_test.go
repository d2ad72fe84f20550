package ipvs

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

// firstPort is the source port of the first of the clients.
const (
	clients   = 300
	firstPort = 20000
)

// chosen sends a packet of each client to a virtual service, and returns the real
// server that the kernel has chosen for it. The clients' address ends with from.
//
// No connection may expire in these tests, because the kernel's list then skips others.
func chosen(t *testing.T, from byte, vip netip.AddrPort) (list [clients]string) {
	t.Helper()
	for i := range list {
		c, err := net.DialUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, from), Port: firstPort + i}, net.UDPAddrFromAddrPort(vip))
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write([]byte("x"))
		c.Close()
	}
	connections, err := os.ReadFile("/proc/net/ip_vs_conn")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(connections)) {
		var client, port, to, toPort int
		var real string
		n, _ := fmt.Sscanf(line, "UDP %X %X %X %X %s", &client, &port, &to, &toPort, &real)
		if n == 5 && byte(client) == from && byte(to) == vip.Addr().As4()[3] {
			list[port-firstPort] = real
		}
	}
	return list
}

func differences(a, b [clients]string) (n int) {
	for i := range a {
		if a[i] != b[i] {
			n++
		}
	}
	return n
}

// hashedService is a virtual service with ten real servers, of which the fourth is
// down.
func hashedService(last byte) table.Entry {
	key := table.ByAddr(table.UDP, netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, last}), 53))
	e := table.Entry{Service: table.Service{ServiceKey: key, Scheduler: "mh", Flags: table.Sched1 | table.Sched2}, Reals: map[netip.AddrPort]table.Real{}}
	for i := byte(1); i <= 10; i++ {
		r := table.Real{Addr: netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 1, i}), 53), Forward: table.DR, Weight: 1}
		e.Hashed = append(e.Hashed, table.Hashed{Addr: r.Addr, Weight: 1})
		if i == 4 {
			r.Weight = 0
		}
		e.Reals[r.Addr] = r
	}
	return e
}

// TestHashed gives four virtual services different histories, as on four
// directors. The kernel chooses different real servers until a plan has made
// table.Entry.Hashed equal.
func TestHashed(t *testing.T) {
	tbl := mustOpen(t)
	var services []table.Entry
	var before, after [4][clients]string
	for i := range before {
		e := hashedService(byte(10 + i))
		services = append(services, e)
		var steps []table.Step
		step := func(op table.Op, n int, weight uint32) {
			r := e.Reals[e.Hashed[n].Addr]
			r.Weight = weight
			steps = append(steps, table.Step{Op: op, Service: e.Service, Real: r})
		}
		steps = append(steps, table.Step{Op: table.AddService, Service: e.Service})
		if i == 3 { // one more has left the configuration, and finishes its connections
			left := table.Real{Addr: netip.MustParseAddrPort("127.0.1.11:53"), Forward: table.DR, Weight: 1}
			steps = append(steps, table.Step{Op: table.AddReal, Service: e.Service, Real: left})
			left.Weight = 0
			steps = append(steps, table.Step{Op: table.EditReal, Service: e.Service, Real: left})
			e.Reals[left.Addr] = left
		}
		for n := range e.Hashed {
			switch {
			case i == 1 && n == 3: // down when it was added
				step(table.AddReal, n, 0)
			case i == 2: // added in another order
				step(table.AddReal, 9-n, 1)
			default:
				step(table.AddReal, n, 1)
			}
		}
		step(table.EditReal, 3, 0)
		mustDo(t, tbl, steps...)
		before[i] = chosen(t, 1, e.Service.Addr)
	}
	t.Logf("of %d clients, %d get another real server if one was down when it was added, %d if the order is another, %d if one has left",
		clients, differences(before[0], before[1]), differences(before[0], before[2]), differences(before[0], before[3]))
	for _, i := range []int{1, 3} {
		if n := differences(before[0], before[i]); n < clients/20 {
			t.Errorf("service %d: %d differences; this test would not notice a wrong hash table", i, n)
		}
	}
	for i, e := range services {
		have := mustRead(t, tbl, e.Service.ServiceKey).State
		want := table.State{e.Service.ServiceKey: e}
		for range 2 { // nothing is known about the last weights, then all
			_, failed := table.Execute(t.Context(), have, table.Plan(have, want, all), tbl.Do)
			if len(failed) > 0 {
				t.Fatal(failed[0].Err)
			}
			have = table.RecallWeights(mustRead(t, tbl, e.Service.ServiceKey).State, want)
		}
		if steps := table.Plan(have, want, all); len(steps) > 0 {
			t.Errorf("service %d: more steps: %v", i, steps)
		}
		after[i] = chosen(t, 2, e.Service.Addr)
	}
	for i := range after {
		if n := differences(after[0], after[i]); n > 0 {
			t.Errorf("service %d: of %d clients, %d get another real server", i, clients, n)
		}
	}
}

// TestReadd deletes real servers, lets their clients send something, and adds them
// again: the connections stay where they are only without expire_nodest_conn.
func TestReadd(t *testing.T) {
	tbl := mustOpen(t)
	const setting = "/proc/sys/net/ipv4/vs/expire_nodest_conn"
	t.Cleanup(func() { _ = os.WriteFile(setting, []byte("0"), 0) })
	for i, value := range []string{"0", "1"} {
		if err := os.WriteFile(setting, []byte(value), 0); err != nil {
			t.Fatal(err)
		}
		e := hashedService(byte(20 + i))
		mustDo(t, tbl, table.Plan(nil, table.State{e.Service.ServiceKey: e}, all)...)
		before := chosen(t, 1, e.Service.Addr)
		for _, h := range e.Hashed[5:] {
			step := table.Step{Op: table.DeleteReal, Service: e.Service, Real: e.Reals[h.Addr]}
			mustDo(t, tbl, step)
			chosen(t, 1, e.Service.Addr)
			step.Op = table.AddReal
			mustDo(t, tbl, step)
		}
		n := differences(before, chosen(t, 1, e.Service.Addr))
		t.Logf("expire_nodest_conn = %s: %d of %d connections moved to another real server", value, n, clients)
		if (n == 0) != (value == "0") {
			t.Errorf("expire_nodest_conn = %s: %d connections moved", value, n)
		}
	}
}

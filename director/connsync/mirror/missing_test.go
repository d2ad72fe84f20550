package mirror

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/connsync/compare"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestMissing has a kernel that ignores all that is written.
func TestMissing(t *testing.T) {
	one, closed, ending := tcp(1, web1), tcp(1, web1), tcp(1, web1)
	closed.State, ending.Left = "FIN_WAIT", rounding
	all := encode(one, udp(web1), template(web1))
	withEngine := append(encode(template(web1)), 2, 2, 'i', 'd')
	withEngine[3] += 4
	addrs, other := []netip.Addr{vip.Addr()}, []netip.Addr{netip.MustParseAddr("192.0.2.2")}
	for _, c := range []struct {
		name           string
		before, copies []byte
		scope          Scope
		own            netip.Addr
		want           int
	}{
		{name: "each kind", copies: all, want: 3},
		{name: "from before the generation", before: all},
		{name: "closed", copies: encode(closed)},
		{name: "in its last seconds", copies: encode(ending)},
		{name: "with a persistence engine", copies: withEngine},
		{name: "another group's", copies: all, scope: Scope{VIPs: other, Others: addrs}},
		{name: "beside another group", copies: all, scope: Scope{VIPs: addrs, Others: other}, want: 3},
		{name: "a firewall mark beside another group", copies: all, scope: Scope{Others: other}, want: 1},
		{name: "several holders", copies: all, scope: Scope{VIPs: addrs, Shared: true}, want: 1},
		{name: "a real server on this director", copies: encode(one, tcp(2, web2)), own: web1.Addr(), want: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			mirror, k := newTable()
			mirror.Scope = func([]string) Scope { return c.scope }
			k.deaf, k.own = true, c.own
			_ = mirror.Write(slices.Clone(c.before))
			since := mirror.NextGeneration()
			_ = mirror.Write(slices.Clone(c.copies))
			if got, err := mirror.Missing(t.Context(), web, since); got.Lost() != c.want || err != nil {
				t.Errorf("%s: got %+v, %v; want %d", c.name, got, err, c.want)
			}
		})
	}
}

func TestSurplusOfAnotherServerHidesNoLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mirror, k := newTable()
		_ = k.Write(encode(tcp(2, web2), udp(web1)))
		k.deaf = true
		_ = mirror.Write(encode(tcp(1, web1)))
		if got, _ := mirror.Missing(t.Context(), web, 0); got != (Shortfall{Connections: 1}) {
			t.Errorf("got %+v, want 1", got)
		}
	})
}

// A flow moves while another one is being replaced. The kernel ignores the records of both.
func TestMovingEntriesAreNotMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mirror, _ := newTable()
		_ = mirror.Write(encode(template(web1), udp(web1), template(web2)))
		time.AfterFunc(time.Second, func() { _ = mirror.Write(encode(udp(web2))) })
		if got, _ := mirror.Missing(t.Context(), web, 0); got != (Shortfall{}) {
			t.Errorf("got %+v, want 0", got)
		}
	})
}

// The kernel's list can be older than a record of this director.
func TestOwnEntryIsNotReplaced(t *testing.T) {
	for _, c := range []struct {
		name  string
		add   func(*Table, []byte)
		entry func(netip.AddrPort) conns.Entry
		want  int
	}{
		{"its own flow", (*Table).Add, udp, 0},
		{"a copy of a flow", (*Table).addCopies, udp, 1},
		{"a copy of a TCP connection", (*Table).addCopies, func(to netip.AddrPort) conns.Entry { return tcp(1, to) }, 0},
	} {
		mirror, _ := newTable()
		c.add(mirror, encode(c.entry(web2)))
		_ = mirror.addOlder(encode(c.entry(web1)))
		if got := len(mirror.moved); got != c.want {
			t.Errorf("%s: %d have moved, want %d", c.name, got, c.want)
		}
	}
}

func TestBinding(t *testing.T) {
	onPort := func(port uint16) table.ServiceKey {
		return table.ByAddr(table.TCP, netip.AddrPortFrom(vip.Addr(), port))
	}
	with := func(real netip.AddrPort) table.Entry {
		return table.Entry{Reals: map[netip.AddrPort]table.Real{real: {}}}
	}
	anyPort, mark := netip.AddrPortFrom(web1.Addr(), 0), table.ByMark(table.IPv4, 5)
	for _, c := range []struct {
		name  string
		state table.State
		want  bool
	}{
		{"no service", nil, false},
		{"its port", table.State{onPort(80): with(web1)}, true},
		{"another real server", table.State{onPort(80): with(web2), onPort(0): with(anyPort)}, false},
		{"all ports", table.State{onPort(0): with(anyPort)}, true},
		{"all ports beside FTP", table.State{onPort(0): with(anyPort), onPort(21): with(at("10.0.0.1:21"))}, false},
		{"its mark", table.State{mark: with(anyPort), onPort(80): with(web2)}, true},
		{"the mark of IPv6", table.State{table.ByMark(table.IPv6, 5): with(anyPort)}, false},
	} {
		if got := (binding{table.TCP, vip, web1, 5}).existsIn(c.state); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

func TestCounted(t *testing.T) {
	other := at("192.0.2.2:80")
	for service, want := range map[table.ServiceKey]compare.Numbers{
		table.ByAddr(table.TCP, vip):   {1, 0, 3},
		table.ByAddr(table.UDP, vip):   {1, 2, 3},
		table.ByMark(table.IPv4, 5):    {1, 2, 3},
		table.ByAddr(table.TCP, other): {},
	} {
		counters := table.Counters{Active: 1, Inactive: 2, Persistent: 3}
		have := table.Have{Reals: map[table.Pair]table.Counters{{Service: service, Real: web1}: counters}}
		if got := counted(have, Scope{Others: []netip.Addr{other.Addr()}})[web1.Addr()]; got != want {
			t.Errorf("%v: got %v, want %v", service, got, want)
		}
	}
}

// The kernel still has the first real server, and ignores an ending that names another one.
func TestFlowThatKeepsMovingIsReplacedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mirror, k := newTable()
		other := udp(web2)
		_ = mirror.Write(encode(udp(web1), other, udp(web1), other))
		time.AfterFunc(time.Second/2, func() { _ = mirror.Write(encode(udp(web1), other)) })
		_, _ = mirror.Missing(t.Context(), web, 0)
		if got, want := k.living(), []conns.Entry{other}; !slices.Equal(got, want) {
			t.Errorf("the kernel has %v, want %v", got, want)
		}
		if got := len(mirror.moved); got != 0 {
			t.Errorf("%d flows wait to be replaced again, want none", got)
		}
	})
}

func TestSecondMoveKeepsTheKernelsServer(t *testing.T) {
	mirror, _ := newTable()
	_ = mirror.Write(encode(udp(web1), udp(web2), udp(web1)))
	hash := mirror.hash(records.KeyOf(encode(udp(web1))))
	if got := mirror.moved[hash].own.Real; got != web1 {
		t.Errorf("the ending would name %v, want %v", got, web1)
	}
}

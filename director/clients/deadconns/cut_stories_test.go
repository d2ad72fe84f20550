package deadconns

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// testCutter cuts web1, which is on this machine and has one client.
type testCutter struct {
	*Cutter
	cut    Cut
	active uint32 // as the kernel counts them
	stays  []Member

	isHolder           bool
	ownErr, destroyErr error
	sockets            int // that are open
	lists, scans       int
	logged             strings.Builder
}

var (
	localClient = netip.MustParseAddrPort("127.0.0.1:40000")
	connToWeb1  = records.Conn{Protocol: table.TCP, Client: localClient, Virtual: web1.Service.Addr, Real: web1.Real}
)

func newTestCutter() *testCutter {
	c := &testCutter{isHolder: true, active: 1, sockets: 1}
	c.cut = Cut{Service: web1.Service, Real: table.Real{Addr: web1.Real, Forward: table.DR}, Confirmed: true}
	holds := func(table.ServiceKey) bool { return c.isHolder }
	own := func() (map[netip.Addr]bool, error) { return map[netip.Addr]bool{web1.Real.Addr(): true}, c.ownErr }
	log := slog.New(slog.NewTextHandler(&c.logged, nil))
	c.Cutter = NewCutter(nil, holds, own, func() []Member { return c.stays }, log)
	c.list = func(context.Context, conns.Source, time.Duration, *records.Filter) ([]records.Conn, error) {
		c.lists++
		return []records.Conn{connToWeb1}, nil
	}
	c.destroy = func(_ uint16, selects func(local, remote netip.AddrPort) bool) (int, error) {
		c.scans++
		if c.destroyErr != nil {
			return 0, c.destroyErr
		}
		for range c.sockets {
			if selects(web1.Service.Addr, localClient) {
				c.sockets--
			}
		}
		return 0, nil
	}
	return c
}

var (
	withoutWeb1 = table.State{web1.Service: {Service: table.Service{ServiceKey: web1.Service}}}
	deleteWeb1  = table.Step{
		Op: table.DeleteReal, Service: withoutWeb1[web1.Service].Service, Real: table.Real{Addr: web1.Real},
	}
)

// remove deletes web1 from the table. Its context has ended, so that no packet is sent.
func (c *testCutter) remove() {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	have := table.Have{
		State: table.State{web1.Service: {Reals: map[netip.AddrPort]table.Real{web1.Real: c.cut.Real}}},
		Reals: map[table.Pair]table.Counters{web1: {Active: c.active}},
	}
	c.Begin(ctx, []Cut{c.cut}, have, withoutWeb1)([]table.Step{deleteWeb1})
	c.Wait()
}

// nextRound changes the table when web1 is out already.
func (c *testCutter) nextRound(want table.State, steps ...table.Step) {
	c.Begin(context.Background(), []Cut{c.cut}, table.Have{State: withoutWeb1}, want)(steps)
}

// markOnPort80 is web1 in a service with a firewall mark, which may cover its port.
func markOnPort80() Member {
	mark := table.Service{ServiceKey: table.ByMark(table.IPv4, 1)}
	return Member{Name: "mark", Service: mark, Real: table.Real{Addr: web1.Real, Forward: table.DR}}
}

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestWhoseClientsAreTold(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*testCutter)
		lists  int
		told   bool
	}{
		{name: "a former writer", change: func(*testCutter) {}, lists: 1, told: true},
		{name: "another server", change: func(c *testCutter) { c.cut.Exclusive = false }},
		{name: "on a standby", change: func(c *testCutter) { c.isHolder = false }},
		{name: "no connections", change: func(c *testCutter) { c.active = 0 }},
		{name: "the VIP leaves", lists: 1, change: func(c *testCutter) {
			c.members = func() []Member { c.isHolder = false; return nil }
		}},
	} {
		c := newTestCutter()
		c.cut.Exclusive = true
		tt.change(c)
		c.remove()
		wantEqual(t, tt.name+": reads of the list", c.lists, tt.lists)
		wantEqual(t, tt.name, strings.Contains(c.logged.String(), "resetting the client connections"), tt.told)
	}
}

func TestWhenACutIsRepeated(t *testing.T) {
	addService := table.Step{Op: table.AddService, Service: deleteWeb1.Service}
	for _, tt := range []struct {
		name   string
		failed bool
		want   table.State
		steps  []table.Step
		scans  int
	}{
		{"it is done", false, withoutWeb1, nil, 1},
		{"the service was missing", false, withoutWeb1, []table.Step{addService}, 2},
		{"it has failed", true, withoutWeb1, nil, 2},
		{"only another service changes", true, nil, nil, 1},
	} {
		c := newTestCutter()
		if tt.failed {
			c.destroyErr = unix.EPERM
		}
		c.remove()
		c.nextRound(tt.want, tt.steps...)
		wantEqual(t, tt.name, c.scans, tt.scans)
		wantEqual(t, tt.name+": a problem", len(c.Problems()) > 0, tt.failed)
		wantEqual(t, tt.name+": the log", c.logged.String(), "")
	}
}

func TestUnknownAddressesAreAProblem(t *testing.T) {
	c := newTestCutter()
	c.ownErr = unix.EINTR
	c.remove()
	wantEqual(t, "problems", len(c.Problems()), 1)
}

func TestReloadForgetsCuts(t *testing.T) {
	for _, tt := range []struct {
		name       string
		err        error
		configured bool
		want       int
	}{
		{"it is done", nil, true, 0},
		{"it has failed", unix.EPERM, true, 1},
		{"its service has left", unix.EPERM, false, 0},
	} {
		c := newTestCutter()
		c.destroyErr = tt.err
		c.remove()
		c.Forget(func(table.ServiceKey) bool { return tt.configured })
		wantEqual(t, tt.name, len(c.cuts), tt.want)
	}
}

// TestSparedSocketsStaySpared has two sockets, of which the kernel counts one for the service that is cut.
func TestSparedSocketsStaySpared(t *testing.T) {
	c := newTestCutter()
	c.stays, c.sockets = []Member{markOnPort80()}, 2
	retry := func() {
		c.retrySpared()
		c.nextRound(withoutWeb1)
	}
	c.remove()
	retry()
	wantEqual(t, "lines in the log", strings.Count(c.logged.String(), "\n"), 1)
	c.sockets = 1
	retry()
	wantEqual(t, "sockets after one has closed", c.sockets, 1)
	c.stays = nil
	retry()
	wantEqual(t, "sockets after the server has left the mark", c.sockets, 0)
	wantEqual(t, "lines in the log then", strings.Count(c.logged.String(), "\n"), 2)
}

func TestWhichMemberClaimsTheAddress(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*Member)
		want   bool
	}{
		{"a mark with that port", func(*Member) {}, true},
		{"with another port", func(m *Member) { m.Real.Addr = netip.AddrPortFrom(web1.Real.Addr(), 143) }, false},
		{
			"on another machine", func(m *Member) { m.Real.Addr = netip.AddrPortFrom(web1.Real.Addr().Next(), 80) },
			false,
		},
		{"of IPv6", func(m *Member) { m.Service.Family = table.IPv6 }, false},
		{"no mark", func(m *Member) { m.Service.ServiceKey = table.ByAddr(table.TCP, localClient) }, false},
	} {
		c, m := newTestCutter(), markOnPort80()
		tt.change(&m)
		c.stays, c.sockets = []Member{m}, 2
		c.remove()
		wantEqual(t, tt.name, c.sockets > 0, tt.want)
	}
	allPorts := table.ByAddr(table.TCP, netip.AddrPortFrom(web1.Service.Addr.Addr(), 0))
	mark := markOnPort80().Service.ServiceKey
	wantEqual(t, "a mark covers all ports", mayCover(mark, table.Real{}, 0, allPorts), false)
}

// TestClaimsOfShortList has a list that lacks some of the connections that the kernel counts for a mark.
func TestClaimsOfShortList(t *testing.T) {
	mark, port := markOnPort80(), markOnPort80()
	port.Name, port.Service.ServiceKey = "web", web1.Service
	for _, tt := range []struct {
		name      string
		exclusive bool
		checkPort uint16
		spared    bool
	}{
		{"a former writer on that port", true, 80, false},
		{"on another port", true, 143, true},
		{"no writer", false, 80, true},
	} {
		allPorts := table.Real{Addr: netip.AddrPortFrom(web1.Real.Addr(), 0)}
		cut := Cut{Service: mark.Service.ServiceKey, Real: allPorts, CheckPort: tt.checkPort, Exclusive: tt.exclusive}
		p := progress{Cut: cut, listed: []records.Conn{connToWeb1}, active: 5}
		wantEqual(t, tt.name, len(p.unclaimed([]Member{port})) == 0, tt.spared)
	}
}

func TestNATToOwnVIPIsLocal(t *testing.T) {
	real := table.Real{Addr: web1.Service.Addr, Forward: table.NAT}
	wantEqual(t, "local", IsLocal(web1.Service, real, map[netip.Addr]bool{real.Addr.Addr(): true}), true)
}

package deadconns

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// TestSparedSockets has one connection to each of the ports 80 and 143, and takes the server out of the first service.
func TestSparedSockets(t *testing.T) {
	vip, here := web1.Service.Addr.Addr(), web1.Real.Addr()
	client := netip.MustParseAddrPort("192.0.2.1:40000")
	member := func(key table.ServiceKey, realPort, checkPort uint16) Member {
		real := table.Real{Addr: netip.AddrPortFrom(here, realPort), Forward: table.DR}
		return Member{Name: "other", Service: table.Service{ServiceKey: key}, Real: real, CheckPort: checkPort}
	}
	port := func(p uint16) Member { return member(table.ByAddr(table.TCP, netip.AddrPortFrom(vip, p)), p, 0) }
	mark := func(n uint32, checkPort uint16) Member {
		return member(table.ServiceKey{Family: web1.Service.Family, FWMark: n}, 0, checkPort)
	}
	markAt := func(p uint16) Member {
		m := mark(uint32(p), p)
		m.Marked = []config.Ports{config.PortOf(table.TCP, netip.AddrPortFrom(vip, p))}
		return m
	}
	remote, ftp := mark(2, 80), port(21)
	remote.Real.Addr = netip.AddrPortFrom(here.Next(), 0)
	ftp.Service.Timeout = 300
	otherVIP := member(table.ByAddr(table.TCP, netip.AddrPortFrom(vip.Next(), 0)), 0, 0)
	both, mail := []uint16{80, 143}, []uint16{143}

	for _, tt := range []struct {
		name       string
		cut, stays Member
		exclusive  bool
		counted    int // the kernel counts 1 plus this many connections for the service that is cut
		survive    []uint16
		note       string
	}{
		{name: "two ports", cut: port(80), stays: port(143), survive: mail},
		{name: "two marks", cut: mark(1, 80), stays: mark(2, 143), survive: both, note: "2 connections"},
		{name: "mark, port", cut: mark(1, 80), stays: port(143), survive: mail, note: "1 connection"},
		{name: "all ports, port", cut: port(0), stays: port(143), survive: mail, note: "1 connection"},
		{name: "all ports, mark", cut: port(0), stays: mark(2, 143), survive: both, note: "2 connections"},
		{name: "mark, all ports", cut: mark(1, 80), stays: port(0), survive: both, note: "2 connections"},
		{name: "mark, all ports of another VIP", cut: mark(1, 80), stays: otherVIP},
		{name: "mark, data of FTP", cut: mark(1, 80), stays: ftp, survive: both, note: "2 connections"},
		{name: "mark, mark of another server", cut: mark(1, 80), stays: remote},
		{name: "port, all ports", cut: port(80), stays: port(0), survive: mail},
		{name: "port, mark", cut: port(80), stays: mark(2, 143), survive: mail},
		{name: "port, mark on that port", cut: port(80), stays: mark(2, 80), counted: -1, survive: both, note: "1 connection"},
		{name: "port, mark on that port of another VIP", cut: port(80), stays: mark(2, 80), survive: mail},
		{name: "port, mark of another server", cut: port(80), stays: remote, survive: mail},
		{name: "two marks beside addresses", cut: markAt(80), stays: markAt(143), survive: mail},
		{name: "mark beside an address, port", cut: markAt(80), stays: port(143), survive: mail},
		{name: "mark, mark beside an address", cut: mark(1, 80), stays: markAt(143), survive: mail, note: "1 connection"},
		{name: "writer: two marks beside addresses", exclusive: true, cut: markAt(80), stays: markAt(143), survive: mail},
		{name: "writer: two marks", exclusive: true, cut: mark(1, 80), stays: mark(2, 143)},
		{name: "writer: mark, port", exclusive: true, cut: mark(1, 80), stays: port(143), survive: mail, note: "1 connection"},
		{name: "writer: mark, all ports", exclusive: true, cut: mark(1, 80), stays: port(0)},
		{name: "writer: mark, data of FTP", exclusive: true, cut: mark(1, 80), stays: ftp},
		{name: "writer: port, mark on that port", exclusive: true, cut: port(80), stays: mark(2, 80), counted: -1, survive: mail},
		{name: "writer: mark covers the port", exclusive: true, cut: mark(1, 143), stays: port(143), counted: +1},
		{name: "writer: mark is only checked there", exclusive: true, cut: mark(1, 143), stays: port(143), survive: mail, note: "1 connection"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			open, members := slices.Clone(both), []Member{tt.stays}
			own := func() (map[netip.Addr]bool, error) { return map[netip.Addr]bool{here: true}, nil }
			standby := func(table.ServiceKey) bool { return false } // it sends the clients nothing
			c := NewCutter(nil, standby, own, func() []Member { return members }, slog.New(slog.DiscardHandler))
			c.list = func(context.Context, conns.Source, time.Duration, *records.Filter) (list []records.Conn, _ error) {
				for _, p := range open {
					var conn records.Conn
					conn.Protocol, conn.Client = table.TCP, client
					conn.Virtual, conn.Real = netip.AddrPortFrom(vip, p), netip.AddrPortFrom(here, p)
					list = append(list, conn)
				}
				return list, nil
			}
			c.destroy = func(_ uint16, selects func(local, remote netip.AddrPort) bool) (int, error) {
				open = slices.DeleteFunc(open, func(p uint16) bool { return selects(netip.AddrPortFrom(vip, p), client) })
				return 0, nil
			}
			want := table.State{}
			takeOut := func(m Member, active uint32) table.Pair {
				cut := Cut{Service: m.Service.ServiceKey, Marked: m.Marked, Real: m.Real}
				cut.CheckPort, cut.Exclusive = m.CheckPort, tt.exclusive
				have := table.Have{
					State: table.State{cut.Service: {Service: m.Service, Reals: map[netip.AddrPort]table.Real{m.Real.Addr: m.Real}}},
					Reals: map[table.Pair]table.Counters{cut.pair(): {Active: active}},
				}
				want[cut.Service] = table.Entry{Service: m.Service}
				c.Begin(t.Context(), []Cut{cut}, have, want)([]table.Step{{Op: table.DeleteReal, Service: m.Service, Real: m.Real}})
				return cut.pair()
			}

			pair := takeOut(tt.cut, uint32(1+tt.counted))
			if !slices.Equal(open, tt.survive) {
				t.Errorf("the connections to %v survive, want %v", open, tt.survive)
			}
			if note := c.Spared()[pair]; !strings.Contains(note, tt.note) || (note == "") != (tt.note == "") {
				t.Errorf("the note is %q, want %q in it", note, tt.note)
			}

			c.Forget(func(table.ServiceKey) bool { return true }) // a reload
			members = nil
			takeOut(tt.stays, 0)
			if slices.Contains(open, 80) {
				t.Error("the connection to port 80 survives, although the server has left both services")
			}
		})
	}
}

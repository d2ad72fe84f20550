package deadconns

import (
	"context"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// fakeKernel has web1 and a list of connections.
type fakeKernel struct {
	table.Kernel
	conns.Source
	weight, active uint32
	list           string
	err            error
	onRead         func()
}

func (k fakeKernel) Read(context.Context, ...table.ServiceKey) (table.Have, error) {
	if k.onRead != nil {
		k.onRead()
	}
	return table.Have{
		State: table.State{web1.Service: {Reals: map[netip.AddrPort]table.Real{web1.Real: {Weight: k.weight}}}},
		Reals: map[table.Pair]table.Counters{web1: {Active: k.active}},
	}, k.err
}

func (k fakeKernel) Whole(context.Context) conns.Entries {
	return func(yield func(conns.Entry, error) bool) {
		e, _ := conns.Parse(k.list)
		yield(e, nil)
	}
}

func TestIsIdle(t *testing.T) {
	const entry = "TCP C0A80001 0001 C0A80069 0050 C0A80065 0050 "
	for _, tt := range []struct {
		name   string
		kernel fakeKernel
		want   bool
	}{
		{"the kernel counts none", fakeKernel{list: entry + "ESTABLISHED 1"}, true},
		{"a handshake", fakeKernel{active: 1, list: entry + "SYN_RECV 1"}, true},
		{"a connection", fakeKernel{active: 1, list: entry + "ESTABLISHED 1"}, false},
		{"it has weight again", fakeKernel{weight: 1}, false},
		{"an error", fakeKernel{err: unix.EINTR}, false},
	} {
		wantEqual(t, tt.name, NewIdleWatch(tt.kernel, tt.kernel, new(config.Config).VirtualOf).isIdle(t.Context(), web1), tt.want)
	}
}

func TestWhichReturnIsProbed(t *testing.T) {
	for _, tt := range []struct {
		name     string
		was, now checker.State
		mayAsk   bool
		want     bool
	}{
		{"down, then up", checker.Down, checker.Up, true, true},
		{"on a standby", checker.Down, checker.Up, false, false},
		{"its first verdict", checker.Unknown, checker.Up, true, false},
		{"its check has changed", checker.Down, checker.Unknown, true, false},
	} {
		f := New(nil, nil, nil, func(table.ServiceKey) bool { return tt.mayAsk }, nil)
		f.Observe(web1, tt.was, checker.Status{State: tt.now, LastFailure: &checker.Result{Refused: true}})
		wantEqual(t, tt.name, f.back[web1], tt.want)
	}
}

func TestFinderLogsFailures(t *testing.T) {
	for _, tt := range []struct {
		name        string
		err         error
		stops, want bool
	}{
		{"nothing to do", nil, false, false},
		{"an error", unix.EINTR, false, true},
		{"a stop", context.Canceled, true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithTimeout(t.Context(), pause)
			defer stop()
			kernel := fakeKernel{err: tt.err}
			if tt.stops {
				kernel.onRead = stop
			}
			var logged strings.Builder
			f := New(kernel, kernel, nil, nil, slog.New(slog.NewTextHandler(&logged, nil)))
			f.wake.Set()
			f.Run(ctx)
			wantEqual(t, tt.name, logged.Len() > 0, tt.want)
		})
	}
}

func TestOnlyLocalVIPsAreSpared(t *testing.T) {
	elsewhere := netip.MustParseAddr("203.0.113.77")
	if got := withoutLocal([]netip.Addr{localClient.Addr(), elsewhere}); len(got) != 1 || got[0] != elsewhere {
		t.Errorf("got %v, want only %v", got, elsewhere)
	}
}

func TestMarkHasOnlyTCPClientsProbed(t *testing.T) {
	mark := markOnPort80()
	pick := filterOf([]Cut{{Service: mark.Service.ServiceKey, Real: mark.Real}}, func(Cut) bool { return true })
	own := map[netip.Addr]bool{web1.Service.Addr.Addr(): true}
	for protocol, want := range map[string]int{"TCP": 1, "SCTP": 0} {
		kernel := fakeKernel{list: protocol + " C0A80001 0001 C0A80069 0050 C0A80065 0050 ESTABLISHED 1"}
		list, err := established(kernel.Whole(t.Context()), pick, own)
		if err != nil {
			t.Fatal(err)
		}
		wantEqual(t, protocol, len(list), want)
	}
}

// TestMarkHasOnlyOwnClientsProbed: the other virtual services of a machine have not asked for probe_clients.
func TestMarkHasOnlyOwnClientsProbed(t *testing.T) {
	marked := &config.Virtual{Marked: []config.Ports{config.PortOf(table.TCP, web1.Service.Addr)}}
	f := New(nil, nil, func(table.ServiceKey) *config.Virtual { return marked }, nil, nil)
	back := map[table.Pair]bool{{Service: table.ByMark(table.IPv4, 118), Real: web1.Real}: true}
	for port, want := range map[uint16]int{80: 1, 143: 0} {
		var c records.Conn
		c.Protocol, c.Virtual, c.Real = table.TCP, netip.AddrPortFrom(web1.Service.Addr.Addr(), port), web1.Real
		wantEqual(t, c.Virtual.String(), len(f.ownConnections([]records.Conn{c}, back)), want)
	}
}

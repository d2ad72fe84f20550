package override

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestWhenADrainIsOver(t *testing.T) {
	const never = -1
	for _, c := range []struct {
		name                       string
		counters                   table.Counters
		udp, hasWeight, hasTraffic bool
		restarted                  bool
		want                       int // seconds
	}{
		{name: "no connections", want: 0},
		{name: "it still has weight", hasWeight: true, want: never},
		{name: "the VIP has just arrived", restarted: true, want: 3},
		{name: "the UDP VIP has just arrived", restarted: true, udp: true, want: 3},
		{name: "an idle connection", counters: table.Counters{Active: 1}, want: never},
		{name: "closed connections", counters: table.Counters{Inactive: 9}, want: 3},
		{name: "a half-closed download", counters: table.Counters{Inactive: 1}, hasTraffic: true, want: never},
		{name: "an idle UDP flow", counters: table.Counters{Inactive: 1}, udp: true, want: never},
	} {
		progress, got := drainProgress{restarted: c.restarted}, never
		for second := range 10 {
			if c.hasTraffic {
				c.counters.PacketsIn++
			}
			if progress.update(c.counters, c.udp, !c.hasWeight, false, time.Unix(int64(second), 0)) {
				got = second
				break
			}
		}
		wantEqual(t, c.name, got, c.want)
	}
}

func TestNextCheckAwaitsNearestDeadline(t *testing.T) {
	const soon, later = 200 * time.Millisecond, time.Hour
	for _, c := range []struct{ first, second, want time.Duration }{
		{0, 0, drainInterval},
		{later, later, drainInterval},
		{soon, 0, soon},
		{soon, later, soon},
		{later, soon, soon},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirector(t, farmOf(t, "1 2"))
			d.do(Request{Wish: Drain, Deadline: c.first}, Request{Wish: Drain, Real: "10.0.0.2", Deadline: c.second})
			wantEqual(t, c.first.String()+" and "+c.second.String(), d.NextCheck(time.Now()), c.want)
		})
	}
}

type vipHolders struct{ here, drainedElsewhere bool }

func (h vipHolders) HoldsAddress(table.ServiceKey) bool { return h.here }
func (h vipHolders) DrainedElsewhere(table.Pair) bool   { return h.drainedElsewhere }

func TestCheckDrains(t *testing.T) {
	with := table.State{web: {Reals: map[netip.AddrPort]table.Real{node: {Addr: node}}}}
	idle := table.Have{State: with}
	busy := table.Have{State: with, Reals: map[table.Pair]table.Counters{webNode: {Active: 1}}}
	for _, c := range []struct {
		name    string
		have    table.Have
		wanted  table.State
		holders Holders
		want    string
		waits   bool // for another director
	}{
		{"a single director", idle, with, nil, status.StateDrained, false},
		{"a connection", busy, with, vipHolders{here: true}, status.StateDraining, false},
		{"it is about to be removed", busy, nil, nil, status.StateDraining, false},
		{"its check has removed it", table.Have{}, nil, nil, status.StateDrained, false},
		{"the kernel lacks it for now", table.Have{}, with, nil, status.StateDraining, false},
		{"a standby", idle, with, vipHolders{drainedElsewhere: true}, status.StateDraining, false},
		{"another holder has connections", idle, with, vipHolders{here: true}, status.StateDraining, true},
		{"no holder has any", idle, with, vipHolders{true, true}, status.StateDrained, false},
	} {
		d := newDirector(t, farmOf(t, "1"))
		d.do(Request{Wish: Drain})
		drainedHere := d.CheckDrains(c.have, c.wanted, nil, c.holders, time.Now())
		d.update()
		wantEqual(t, c.name, d.Causes()[webNode].State(), c.want)
		wantEqual(t, c.name+": waits", drainedHere != nil, c.waits)
	}
}

func TestEventAtDeadline(t *testing.T) {
	overdue := Request{Wish: Drain, Deadline: time.Second}
	for _, c := range []struct {
		name    string
		request Request
		isOver  bool
		op      table.Op
		holders Holders
		want    int
	}{
		{"a single director", overdue, false, table.DeleteReal, nil, 1},
		{"the holder", overdue, false, table.DeleteReal, vipHolders{here: true}, 1},
		{"a standby", overdue, false, table.DeleteReal, vipHolders{}, 0},
		{"another step", overdue, false, table.AddReal, nil, 0},
		{"over in time", overdue, true, table.DeleteReal, nil, 0},
		{"a disable", Request{Wish: Disable}, false, table.DeleteReal, nil, 0},
		{"its check has removed it", Request{Wish: Drain}, false, table.DeleteReal, nil, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			d := newDirector(t, farmOf(t, "1"))
			d.do(c.request)
			if c.isOver {
				d.finishDrains(0)
			}
			time.Sleep(time.Minute)
			d.update()
			step := table.Step{Op: c.op, Service: table.Service{ServiceKey: web}, Real: table.Real{Addr: node}}
			wantEqual(t, c.name, len(d.Expired([]table.Step{step}, table.Have{}, c.holders, time.Now())), c.want)
		})
	}
}

package expire

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestWhichFailuresAreOutages(t *testing.T) {
	silent := checker.Result{NoAnswer: true}
	refused := checker.Result{Refused: true}
	wrong := checker.Result{Sample: "no"}
	checkBy := func(kind checker.Type) func(*testFarm) {
		return func(f *testFarm) { f.virtual.Reals[0].Check = &checker.Spec{Type: kind, Target: f.a.Real} }
	}
	remove := func(f *testFarm) { delete(f.service.Entry.Reals, f.a.Real) }
	checkElsewhere := func(f *testFarm) {
		f.virtual.Reals[0].Check.Target = netip.AddrPortFrom(f.a.Real.Addr(), 9000)
	}
	for _, tt := range []struct {
		name, service string
		state         checker.State
		last          checker.Result
		change        func(*testFarm)
		want          bool
	}{
		{"no answer", tcpService, checker.Down, silent, nil, true},
		{"it is still up", tcpService, checker.Up, silent, nil, false},
		{"a closed port", tcpService, checker.Down, refused, nil, true},
		{"a closed port for checks", tcpService, checker.Down, refused, checkElsewhere, false},
		{"a wrong answer", tcpService, checker.Down, checker.Result{}, remove, false},
		{"no ping", tcpService, checker.Down, checker.Result{}, checkBy(checker.Ping), true},
		{"a ping again", tcpService, checker.Down, checker.Result{OK: true}, checkBy(checker.Ping), false},
		{"a void ping", tcpService, checker.Down, checker.Result{Void: true}, checkBy(checker.Ping), false},
		{"no DNS answer", udpService, checker.Down, checker.Result{}, checkBy(checker.DNS), true},
		{"a wrong DNS answer", udpService, checker.Down, wrong, checkBy(checker.DNS), false},
		{"that has removed it", udpService, checker.Down, wrong, remove, true},
	} {
		f := newTestFarm(t, tt.service)
		f.quiesce(f.a, decide.Up)
		if tt.change != nil {
			tt.change(f)
		}
		tt.last.Start = time.Now()
		f.setStatus(f.a, checker.Status{State: tt.state, Last: tt.last})
		tracker := tracker{checks: f}
		tracker.update(t.Context(), f.run, &f.facts)
		wantEqual(t, tt.name, len(tracker.outages) > 0, tt.want)
	}
}

// TestOutageOfAllPortsGoesOn has a server whose clients used the checked port when it closed.
func TestOutageOfAllPortsGoesOn(t *testing.T) {
	f := newTestFarm(t, "address = '192.0.2.10:80'\n")
	p := table.Pair{Service: f.a.Service, Real: netip.AddrPortFrom(f.a.Real.Addr(), 0)}
	f.virtual.Reals[0].Addr, f.run.Checks[p] = p.Real, "all ports"
	f.setStatus(p, checker.Status{State: checker.Down, Last: checker.Result{Refused: true, Start: time.Now()}})
	tracker := tracker{checks: f}
	tracker.update(t.Context(), f.run, &f.facts)
	wantEqual(t, "checks of an unknown outage", tracker.outages[p].checks, 0)
	tracker.outages[p] = outage{}.with(time.Unix(1, 0))
	tracker.update(t.Context(), f.run, &f.facts)
	wantEqual(t, "checks of a known one", tracker.outages[p].checks, 2)
}

func TestWhichServicesHaveFlows(t *testing.T) {
	addr, mark := netip.MustParseAddrPort("192.0.2.10:53"), table.ByMark(table.IPv4, 1)
	for _, tt := range []struct {
		name  string
		key   table.ServiceKey
		check *checker.Spec // nil: no real server
		want  bool
	}{
		{"UDP", table.ByAddr(table.UDP, addr), nil, true},
		{"TCP with a DNS check", table.ByAddr(table.TCP, addr), &checker.Spec{Type: checker.DNS}, false},
		{"a mark with one", mark, &checker.Spec{Type: checker.DNS}, true},
		{"a mark with one over UDP", mark, &checker.Spec{Type: checker.DNS, Protocol: "udp"}, true},
		{"a mark with one over TCP", mark, &checker.Spec{Type: checker.DNS, Protocol: "tcp"}, false},
		{"a mark with pings", mark, &checker.Spec{Type: checker.Ping}, false},
		{"a mark without servers", mark, nil, false},
	} {
		v := config.Virtual{Service: table.Service{ServiceKey: tt.key}}
		if tt.check != nil {
			v.Reals = []config.Real{{Check: tt.check}}
		}
		wantEqual(t, tt.name, hasUDP(v), tt.want)
	}
}

func TestWhichProgramsAreBroken(t *testing.T) {
	for _, tt := range []struct {
		name           string
		streak         int
		last           checker.Result
		acceptsNothing bool
		want           bool
	}{
		{"status 500", -1, checker.Result{Broken: true}, false, true},
		{"a missing page", -1, checker.Result{}, false, false},
		{"and no client gets in", -1, checker.Result{}, true, true},
		{"only the clients fail", 1, checker.Result{OK: true}, true, false},
		{"a void check", -1, checker.Result{Void: true}, true, false},
	} {
		f := newTestFarm(t, stickyService)
		tt.last.Start = time.Now()
		f.setStatus(f.a, checker.Status{Streak: tt.streak, Last: tt.last})
		if tt.acceptsNothing {
			f.facts.Reals.Change(f.a, func(r *decide.RealServer) { r.Unresponsive.Kind = passive.Refusing })
		}
		tracker := tracker{checks: f}
		tracker.update(t.Context(), f.run, &f.facts)
		wantEqual(t, tt.name, len(tracker.broken) > 0, tt.want)
	}
}

// TestSinceWhenOthersServe has servers that are up since the seconds 1, 2 and 3.
func TestSinceWhenOthersServe(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*testFarm)
		want   int64
	}{
		{"all serve", func(*testFarm) {}, 1},
		{"the first has no weight", func(f *testFarm) { f.quiesce(f.a, decide.Up) }, 2},
		{"it has failed a check", func(f *testFarm) { f.setStatus(f.a, checker.Status{Since: time.Unix(1, 0)}) }, 2},
		{"it accepts nothing", func(f *testFarm) {
			f.facts.Reals.Change(f.a, func(r *decide.RealServer) { r.Unresponsive.Kind = passive.Refusing })
		}, 2},
	} {
		f := newTestFarm(t, tcpService)
		f.setStatus(f.b, checker.Status{Since: time.Unix(2, 0), Last: checker.Result{OK: true}})
		f.setStatus(f.c, checker.Status{Since: time.Unix(3, 0), Last: checker.Result{OK: true}})
		tt.change(f)
		for range 100 { // the servers are in a map
			if got := (&tracker{checks: f}).upSince(&f.facts, f.service).Unix(); got != tt.want {
				t.Fatalf("%s: got %d, want %d", tt.name, got, tt.want)
			}
		}
	}
}

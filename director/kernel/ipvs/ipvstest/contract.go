package ipvstest

import (
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ipvsd/ipvsd/director/table"
)

// Contract tests a kernel. newKernel must return one with an empty table.
func Contract(t *testing.T, newKernel func(t *testing.T) table.Kernel) {
	for _, c := range []struct {
		name string
		test func(t *testing.T, k table.Kernel)
	}{
		{"empty", testEmpty},
		{"schedulers", testSchedulers},
		{"services", testServices},
		{"editing a service", testEditService},
		{"real servers", testReals},
		{"editing a real server", testEditReal},
		{"weights", testWeights},
		{"deleting", testDelete},
		{"missing and existing", testExist},
		{"invalid", testInvalid},
		{"a failure stops nothing", testGoesOn},
		{"partial read", testPartialRead},
		{"big tables", testBig},
		{"foreign services", testForeign},
		{"counters of the unused", testCounters},
		{"ended context", testEnded},
		{"apply twice", testTwice},
		{"answers stay", testAnswersStay},
		{"timeouts", testTimeouts},
		{"order for mh", testHashed},
	} {
		t.Run(c.name, func(t *testing.T) { c.test(t, newKernel(t)) })
	}
}

// The contract uses documentation addresses (RFC 5737, RFC 3849), which no
// machine has, including the one that runs the test.
var (
	web4  = table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.10:80"))
	web6  = table.ByAddr(table.TCP, netip.MustParseAddrPort("[2001:db8::10]:80"))
	mark4 = table.ByMark(table.IPv4, 7)
	mark6 = table.ByMark(table.IPv6, 7)
)

// keys returns one service of each kind that IPVS supports.
func keys() []table.ServiceKey {
	ks := []table.ServiceKey{mark4, mark6, table.ByMark(table.IPv4, math.MaxUint32)}
	for _, p := range []table.Protocol{table.TCP, table.UDP, table.SCTP} {
		ks = append(ks, table.ByAddr(p, web4.Addr), table.ByAddr(p, web6.Addr))
	}
	return ks
}

func service(k table.ServiceKey, change ...func(*table.Service)) table.Service {
	s := table.Service{ServiceKey: k, Scheduler: "rr"}
	for _, c := range change {
		c(&s)
	}
	return s.Normal()
}

// real returns a real server for the service. The last byte of its address
// distinguishes it from others.
func real(k table.ServiceKey, last byte, change ...func(*table.Real)) table.Real {
	a := netip.AddrFrom4([4]byte{198, 51, 100, last})
	if k.Family == table.IPv6 {
		b := netip.MustParseAddr("2001:db8:1::").As16()
		b[15] = last
		a = netip.AddrFrom16(b)
	}
	r := table.Real{Addr: netip.AddrPortFrom(a, k.Addr.Port()), Forward: table.DR, Weight: 1}
	for _, c := range change {
		c(&r)
	}
	return r.Normal()
}

func entry(s table.Service, reals ...table.Real) table.Entry {
	e := table.Entry{Service: s, Reals: map[netip.AddrPort]table.Real{}}
	for _, r := range reals {
		e.Reals[r.Addr] = r
	}
	return e
}

func state(es ...table.Entry) table.State {
	st := table.State{}
	for _, e := range es {
		st[e.Service.ServiceKey] = e
	}
	return st
}

// add returns the steps that create the state in an empty table.
func add(st table.State) []table.Step {
	return table.Plan(nil, st, func(table.ServiceKey) bool { return false })
}

func step(op table.Op, s table.Service, r ...table.Real) table.Step {
	st := table.Step{Op: op, Service: s}
	if len(r) > 0 {
		st.Real = r[0]
	}
	return st
}

func mustDo(t *testing.T, k table.Kernel, steps ...table.Step) {
	t.Helper()
	errs := k.Do(t.Context(), steps)
	if len(errs) != len(steps) {
		t.Fatalf("%d error slots for %d steps", len(errs), len(steps))
	}
	for i, err := range errs {
		if err != nil {
			t.Fatalf("step %d: %v", i, err)
		}
	}
}

func mustRead(t *testing.T, k table.Kernel, only ...table.ServiceKey) table.Have {
	t.Helper()
	have, err := k.Read(t.Context(), only...)
	if err != nil {
		t.Fatal(err)
	}
	return have
}

// mustHold reads the whole table, compares it with want, and checks that each
// entry has counters.
func mustHold(t *testing.T, k table.Kernel, want table.State) {
	t.Helper()
	mustEqual(t, mustRead(t, k), want)
	st, err := k.ReadState(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if d := Diff(want, st); d != "" {
		t.Fatalf("the state alone (-want +got):\n%s", d)
	}
	counts, err := k.ReadCounts(t.Context())
	if d := Diff(want, counts.State); d != "" || err != nil {
		t.Fatalf("with connection counts: %v (-want +got):\n%s", err, d)
	}
}

func mustEqual(t *testing.T, have table.Have, want table.State) {
	t.Helper()
	if d := Diff(want, have.State); d != "" {
		t.Fatalf("the table (-want +got):\n%s", d)
	}
	if len(have.Services) != len(want) {
		t.Errorf("counters of %d services, want %d", len(have.Services), len(want))
	}
	if len(have.Reals) != want.Reals() {
		t.Errorf("counters of %d real servers, want %d", len(have.Reals), want.Reals())
	}
	for k, e := range want {
		if _, ok := have.Services[k]; !ok {
			t.Errorf("no counters of %s", k)
		}
		for a := range e.Reals {
			if _, ok := have.Reals[table.Pair{Service: k, Real: a}]; !ok {
				t.Errorf("no counters of %s in %s", a, k)
			}
		}
	}
}

// Diff returns the difference between two states from go-cmp, or "" if they are
// equal. It ignores the order of the real servers.
func Diff(want, got table.State) string {
	return cmp.Diff(want, got, cmpopts.EquateEmpty(), cmpopts.EquateComparable(netip.AddrPort{}), cmpopts.IgnoreFields(table.Entry{}, "Hashed", "SlowReadd"))
}

// mustFail performs one step that must fail with want and change nothing.
func mustFail(t *testing.T, k table.Kernel, s table.Step, want error) {
	t.Helper()
	before := mustRead(t, k).State
	if errs := k.Do(t.Context(), []table.Step{s}); !errors.Is(errs[0], want) {
		t.Errorf("%s: got error %v, want %v", s, errs[0], want)
	}
	if d := Diff(before, mustRead(t, k).State); d != "" {
		t.Errorf("%s failed and changed the table (-before +after):\n%s", s, d)
	}
}

func testEmpty(t *testing.T, k table.Kernel) {
	mustHold(t, k, nil)
	for i, errs := range [][]error{k.Do(t.Context(), nil), k.Do(t.Context(), []table.Step{})} {
		if len(errs) != 0 {
			t.Errorf("%d: errors of no steps: %v", i, errs)
		}
	}
}

func testEnded(t *testing.T, k table.Kernel) {
	s := step(table.AddService, service(web4))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := k.Read(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("read: got error %v, want %v", err, context.Canceled)
	}
	if _, err := k.ReadState(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("read the state: got error %v, want %v", err, context.Canceled)
	}
	errs := k.Do(ctx, []table.Step{s, s})
	for _, err := range errs {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("do: got error %v, want %v", err, context.Canceled)
		}
	}
	mustHold(t, k, nil)
}

// testBig tests responses that consist of many messages: many services, and one
// service with many real servers.
func testBig(t *testing.T, k table.Kernel) {
	want := table.State{}
	for i := range 700 {
		key := table.ByAddr(table.UDP, netip.AddrPortFrom(web4.Addr.Addr(), uint16(i+1)))
		e := entry(service(key))
		for j := range i % 3 {
			r := real(key, byte(j+1))
			e.Reals[r.Addr] = r
		}
		want[key] = e
	}
	for _, key := range []table.ServiceKey{mark4, mark6} {
		big := entry(service(key))
		for i := range 1500 {
			r := real(key, byte(i))
			r.Addr = netip.AddrPortFrom(r.Addr.Addr(), uint16(i))
			big.Reals[r.Addr] = r
		}
		want[key] = big
	}
	mustDo(t, k, add(want)...)
	mustHold(t, k, want)
	mustEqual(t, mustRead(t, k, mark6), table.State{mark6: want[mark6]})
}

func testTwice(t *testing.T, k table.Kernel) {
	want := table.State{}
	for i, key := range keys() {
		want[key] = entry(service(key), real(key, byte(i)), real(key, 200))
	}
	mustDo(t, k, add(want)...)
	again := table.Plan(mustRead(t, k).State, want, func(table.ServiceKey) bool { return true })
	if len(again) > 0 {
		t.Errorf("a table that is as wanted has a plan: %v", again)
	}
}

// testAnswersStay tests that a result doesn't change when the table changes
// later. Results of ReadState may share data with later results and must not be
// changed. Results of Read belong to the caller.
func testAnswersStay(t *testing.T, k table.Kernel) {
	first := state(entry(service(web4), real(web4, 1), real(web4, 2)), entry(service(web6), real(web6, 1)))
	second := state(entry(service(web4), real(web4, 1, func(r *table.Real) { r.Weight = 7 })), entry(service(web6)))
	mustDo(t, k, add(first)...)
	for range 3 { // repeated reads may be answered from a cache
		mustHold(t, k, first)
	}
	have := mustRead(t, k).State
	alone, err := k.ReadState(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	mustDo(t, k, table.Plan(first, second, func(table.ServiceKey) bool { return true })...)
	mustHold(t, k, second)
	for _, before := range []table.State{have, alone} {
		if d := Diff(first, before); d != "" {
			t.Errorf("an answer changed afterwards (-want +got):\n%s", d)
		}
	}
	clear(have)
	mustHold(t, k, second)
}

func testPartialRead(t *testing.T, k table.Kernel) {
	all := table.State{}
	for i, key := range keys() {
		all[key] = entry(service(key), real(key, byte(i)), real(key, 200))
	}
	mustDo(t, k, add(all)...)
	for _, key := range keys() {
		mustEqual(t, mustRead(t, k, key), table.State{key: all[key]})
	}
	absent := table.ByMark(table.IPv4, 99)
	mustEqual(t, mustRead(t, k, absent), nil)
	mustEqual(t, mustRead(t, k, web6, absent, mark4, web6), table.State{web6: all[web6], mark4: all[mark4]})
}

func testForeign(t *testing.T, k table.Kernel) {
	foreign := entry(service(mark4), real(mark4, 1))
	mine := entry(service(web4), real(web4, 1), real(web4, 2))
	mustDo(t, k, add(state(foreign, mine))...)
	ours := func(key table.ServiceKey) bool { return key != mark4 }
	steps := table.Plan(mustRead(t, k).State, nil, ours)
	mustDo(t, k, steps...)
	mustHold(t, k, state(foreign))
}

func testCounters(t *testing.T, k table.Kernel) {
	mustDo(t, k, add(state(entry(service(web4), real(web4, 1))))...)
	have := mustRead(t, k)
	for p, c := range have.Reals {
		if c != (table.Counters{}) {
			t.Errorf("%s was never used and counts %+v", p, c)
		}
	}
	if c := have.Services[web4]; c != (table.Counters{}) {
		t.Errorf("%s was never used and counts %+v", web4, c)
	}
}

func testGoesOn(t *testing.T, k table.Kernel) {
	s, r := service(web4), real(web4, 1)
	errs := k.Do(t.Context(), []table.Step{
		step(table.AddReal, s, r),                                  // the service doesn't exist yet
		step(table.AddService, s),                                  // succeeds
		step(table.AddService, s),                                  // already exists
		step(table.AddReal, s, r),                                  // succeeds
		step(table.AddReal, s, r),                                  // already exists
		step(table.EditReal, s, real(web4, 2)),                     // doesn't exist
		step(table.AddReal, s, table.Real{}),                       // invalid
		step(table.AddReal, s, real(web4, 3)),                      // succeeds
		step(table.DeleteReal, s, r),                               // succeeds
		step(table.DeleteReal, s, r),                               // already deleted
		step(table.DeleteService, table.Service{ServiceKey: web6}), // never existed
		step(table.AddService, service(mark4)),                     // succeeds
	})
	want := []error{
		table.ErrNoService, nil, table.ErrExist, nil, table.ErrExist, table.ErrNoReal, table.ErrInvalid, nil,
		nil, table.ErrNoReal, table.ErrNoService, nil,
	}
	for i := range want {
		if !errors.Is(errs[i], want[i]) {
			t.Errorf("step %d: got error %v, want %v", i, errs[i], want[i])
		}
	}
	mustHold(t, k, state(entry(s, real(web4, 3)), entry(service(mark4))))

	// Test the same with so many steps that they need several batches.
	var steps []table.Step
	for i := range 600 {
		steps = append(steps, step(table.AddReal, s, real(web4, byte(i%200))))
	}
	for i, err := range k.Do(t.Context(), steps) {
		if first := i < 200 && i != 3; (err == nil) != first || (err != nil && !errors.Is(err, table.ErrExist)) {
			t.Errorf("step %d: got error %v", i, err)
		}
	}
	if n := len(mustRead(t, k, web4).State[web4].Reals); n != 200 {
		t.Errorf("%d real servers, want 200", n)
	}
}

func testTimeouts(t *testing.T, k table.Kernel) {
	for _, tt := range []struct{ set, want table.Timeouts }{
		{table.Timeouts{TCP: 901, TCPFin: 121, UDP: 301}, table.Timeouts{TCP: 901, TCPFin: 121, UDP: 301}},
		{table.Timeouts{UDP: 30}, table.Timeouts{TCP: 901, TCPFin: 121, UDP: 30}},
		{table.Timeouts{TCP: table.MaxTimeouts}, table.Timeouts{TCP: table.MaxTimeouts, TCPFin: 121, UDP: 30}},
		{table.Timeouts{}, table.Timeouts{TCP: table.MaxTimeouts, TCPFin: 121, UDP: 30}},
		{table.Timeouts{TCP: 900, TCPFin: 120, UDP: 300}, table.Timeouts{TCP: 900, TCPFin: 120, UDP: 300}},
	} {
		if err := k.SetTimeouts(t.Context(), tt.set); err != nil {
			t.Errorf("%s: %v", tt.set, err)
		}
		if got, err := k.Timeouts(t.Context()); err != nil || got != tt.want {
			t.Errorf("after %s: got %s (%v), want %s", tt.set, got, err, tt.want)
		}
	}
}

// testHashed tests that the order in which real servers were added is reported,
// with their present weights.
func testHashed(t *testing.T, k table.Kernel) {
	for _, key := range []table.ServiceKey{web4, web6, mark4} {
		s := service(key, func(s *table.Service) { s.Scheduler = "mh" })
		r1, r2, r3 := real(key, 1), real(key, 2), real(key, 3)
		mustDo(t, k, step(table.AddService, s), step(table.AddReal, s, r2), step(table.AddReal, s, r3), step(table.AddReal, s, r1))
		mustHash := func(want ...table.Real) {
			t.Helper()
			alone, err := k.ReadState(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, got := range []table.State{mustRead(t, k, key).State, alone} {
				var list []table.Hashed
				for _, r := range want {
					list = append(list, table.Hashed{Addr: r.Addr, Weight: r.Weight})
				}
				if !slices.Equal(got[key].Hashed, list) {
					t.Errorf("%s: got %v, want %v", key, got[key].Hashed, list)
				}
			}
		}
		for range 3 { // repeated reads may be answered from a cache
			mustHash(r2, r3, r1)
		}
		r3.Weight = 0
		mustDo(t, k, step(table.EditReal, s, r3))
		mustHash(r2, r3, r1)
		mustDo(t, k, step(table.DeleteReal, s, r2), step(table.AddReal, s, r2)) // the same real servers in another order
		mustHash(r3, r1, r2)
		s.Scheduler = "sh"
		mustDo(t, k, step(table.EditService, s))
		mustHash(r3, r1, r2)
		s.Scheduler = "rr"
		mustDo(t, k, step(table.EditService, s))
		mustHash()
	}
}

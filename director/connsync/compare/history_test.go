package compare

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

// open returns counts of real servers with so many open connections. The real server of a negative number is absent.
func open(numbers ...int) (counts []Count) {
	for i, n := range numbers {
		if n >= 0 {
			counts = append(counts, Count{Real: fmt.Sprint("web", i), Numbers: Numbers{Open: n}})
		}
	}
	return counts
}

func TestGap(t *testing.T) {
	type samples [][2][]int
	thrice := func(theirs, own []int) samples { return samples{{theirs, own}, {theirs, own}, {theirs, own}} }
	for _, c := range []struct {
		name           string
		unreported     int
		samples        samples
		lacks, surplus bool
	}{
		{"equal", 0, thrice([]int{5, 5}, []int{5, 5}), false, false},
		{"one is missing", 0, thrice([]int{5, 5}, []int{5, 4}), true, false},
		{"one has ended", 0, thrice([]int{5, 4}, []int{5, 5}), false, true},
		{"one on another server", 0, thrice([]int{6, 4}, []int{5, 5}), true, true},
		{"a record is late", 0, samples{{{5}, {5}}, {{9}, {5}}, {{9}, {5}}}, false, false},
		{"both grow", 0, samples{{{100}, {90}}, {{200}, {190}}, {{300}, {290}}}, false, false},
		{"a loss under load", 0, samples{{{32}, {1}}, {{30}, {3}}, {{33}, {0}}}, true, false},
		{"a loss of one for each, under load", 0, samples{{{1, 1, 1}, {0, 0, 0}}, {{1, 1, 2}, {0, 0, 0}}, {{1, 1, 1}, {0, 0, 0}}}, true, false},
		{"handshakes", 3, thrice([]int{11}, []int{5}), false, false},
		{"more than the handshakes", 3, thrice([]int{12}, []int{5}), true, false},
		{"an unknown real server", 0, thrice([]int{5, 5}, []int{5, -1}), false, false},
		{"a hundredth of a large table", 0, thrice([]int{100_000}, []int{99_000}), false, false},
		{"more of it", 0, thrice([]int{100_000}, []int{98_999}), true, false},
	} {
		var h History
		var g Gap
		h.AfterTable(Numbers{Open: c.unreported})
		for i, s := range c.samples {
			if g = h.Add(open(s[0]...), open(s[1]...)); g.Lasting != (i == 2) {
				t.Errorf("%s: sample %d: %+v", c.name, i, g)
			}
		}
		if g.Lacks != c.lacks || g.Surplus != c.surplus {
			t.Errorf("%s: got %+v", c.name, g)
		}
	}
}

func TestMoreTemplatesAreNoSurplus(t *testing.T) {
	var h History
	if g := h.Add(open(0), []Count{{Real: "web0", Numbers: Numbers{Templates: 5}}}); g.Surplus {
		t.Errorf("got %+v", g)
	}
}

func TestLateRealServer(t *testing.T) {
	var h History
	theirs := open(5, 5)
	theirs[1].Tunnel = true
	if g := h.Add(theirs, open(5)); g.Tunnel != "web1" || g.Unbound {
		t.Errorf("without it: %+v", g)
	}
	if g := h.Add(theirs, open(5, 0)); g.Tunnel != "" || !g.Unbound {
		t.Errorf("with it: %+v", g)
	}
	if g := h.Add(theirs, open(5, 0)); g.Unbound {
		t.Errorf("later: %+v", g)
	}
}

func TestAllowanceEnds(t *testing.T) {
	var h History
	lacks := func(samples, theirs int) (g Gap) {
		for range samples {
			g = h.Add(open(theirs), open(10))
		}
		return g
	}
	lacks(1, 20)
	h.Accept()
	if g := lacks(window, 15); g.Lacks {
		t.Errorf("what was accepted: %+v", g)
	}
	if g := lacks(window, 16); !g.Lacks {
		t.Errorf("more than what has lasted of it: %+v", g)
	}
	lacks(2*period, 10)
	if g := lacks(window, 11); !g.Lacks {
		t.Errorf("after it was no longer needed: %+v", g)
	}
}

// Each director counts the short connections of another moment.
func TestChanceIsRarelyADeficit(t *testing.T) {
	const samples = 2000
	for _, reals := range []int{2, 100} {
		r, alarms := rand.New(rand.NewPCG(1, 0)), 0
		moment := func() []Count {
			numbers := make([]int, reals)
			for range 10 + r.IntN(10) {
				numbers[r.IntN(reals)]++
			}
			return open(numbers...)
		}
		var h History
		for range samples {
			if g := h.Add(moment(), moment()); g.Lasting && g.Lacks {
				alarms++
			}
		}
		if alarms > samples/200 {
			t.Errorf("%d real servers: %d of %d samples", reals, alarms, samples)
		}
	}
}

func TestCounts(t *testing.T) {
	at := netip.MustParseAddrPort
	real, counters := at("10.0.0.1:53"), table.Counters{Active: 1, Inactive: 2, Persistent: 3}
	for service, want := range map[table.ServiceKey]string{
		table.ByAddr(table.TCP, at("192.0.2.1:53")): "[{192.0.2.1:53/tcp -> 10.0.0.1:53 false [1 0 3] 2}]",
		table.ByAddr(table.UDP, at("192.0.2.1:53")): "[{192.0.2.1:53/udp -> 10.0.0.1:53 false [1 2 3] 0}]",
		table.ByMark(table.IPv4, 5):                 "[{fwmark 5/ipv4 -> 10.0.0.1:53 false [1 0 3] 2}]",
		table.ByAddr(table.TCP, at("192.0.2.2:53")): "[]",
	} {
		have := table.Have{Reals: map[table.Pair]table.Counters{{Service: service, Real: real}: counters}}
		if got := fmt.Sprint(Counts(have, table.Timeouts{UDP: 300}, []netip.Addr{netip.MustParseAddr("192.0.2.1")}, nil)); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		for _, c := range Counts(have, table.Timeouts{UDP: LastSeconds}, []netip.Addr{service.Addr.Addr()}, []netip.Addr{real.Addr()}) {
			if c.Numbers[Flows] != 0 || c.Closed != 2 {
				t.Errorf("flows with a short timeout are compared: %v", c)
			}
			if counted := c.Numbers[Templates] > 0; counted != (service.FWMark == 0) {
				t.Errorf("templates beside another group: %v", c)
			}
		}
	}
}

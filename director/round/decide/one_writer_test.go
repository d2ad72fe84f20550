package decide

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
)

func TestOneWriter(t *testing.T) {
	for _, c := range []struct{ settings, reals, want string }{
		// The first choice.
		{"", "up, up, down", "5, - reserve, - down"},
		{"", "down, up, up", "- down, 5, - reserve"},
		{"", "new, up", "- no-verdict, - reserve"},
		{"", "unchecked, new weight=0, new disabled, up", "- no-verdict, - no-verdict, - overridden, 5"},
		{"", "up kernel=0, up kernel=5", "- reserve, 5"},
		{"", "new, adopted=5 kernel=5", "- no-verdict, 5 no-verdict"},
		{"", "up kernel=5, up kernel=5 busy", "5, - reserve"},

		// It stays.
		{"", "up, up writer kernel=5", "- reserve, 5"},
		{"", "up, up writer", "- reserve, 5"},
		{"", "up, new writer", "- reserve, 0 no-verdict"},
		{"", "up, up writer kernel=5 silent", "- reserve, 5"},
		{"", "down, down writer kernel=5 busy", "- down, 0 down"},
		{"not-quiescent", "down, down writer kernel=5 busy", "- down, - down"},
		{"", "new, unconfigured writer kernel=5", "- no-verdict, 5 stand-in"},

		// The former one is cut first.
		{"", "up, down writer kernel=5 busy, up", "- reserve, - down, - reserve"},
		{"", "up, down writer, up", "5, - down, - reserve"},
		{"", "up kernel=5, up writer", "- reserve, - reserve"},
		{"", "up disabled writer kernel=5 busy, up", "- overridden, - reserve"},
		{"", "up weight=0 writer kernel=5 busy, up", "-, - reserve"},
		{"", "unconfigured writer kernel=5 busy, up", "- gone, - reserve"},

		// A drain waits.
		{"", "up drained writer kernel=5 busy, up", "0 overridden, - reserve"},
		{"", "up agent=0 writer kernel=5 busy, up", "0 pooled, - reserve"},
		{"", "up drained writer kernel=0, up", "- overridden, - reserve"},
		{"", "down drained writer kernel=0 busy, up", "- overridden, - reserve"},
		{"", "up drained writer, up", "- overridden, 5"},
	} {
		t.Run(c.settings+": "+c.reals, func(t *testing.T) { newFarm(t, "exclusive "+c.settings, c.reals).expect(t, c.want) })
	}
}

// A standby that is a real server must not send clients to itself, because it keeps its table for a moment after a takeover.
func TestOneWriterOnStandby(t *testing.T) {
	f := newFarm(t, "exclusive cluster sh", "up own, up writer")
	f.Roles = []cluster.GroupRole{{VIPs: []netip.Addr{web.Addr.Addr()}, State: core.Standby}}
	f.expect(t, "- reserve, 5")
}

func TestStandbyChangesNoWriter(t *testing.T) {
	for _, c := range []struct {
		settings, reals, want string
		serves                bool
	}{
		{"", "up, down writer kernel=5", "- reserve, 0 down", false},
		{"not-quiescent", "up, down writer", "- reserve, 0 down", false},
		{"", "up kernel=5, up writer", "- reserve, - reserve", true},
		{"", "up, down kernel=5", "- reserve, - down", true},
	} {
		f := newFarm(t, "exclusive cluster "+c.settings, c.reals)
		f.Roles = []cluster.GroupRole{{VIPs: []netip.Addr{web.Addr.Addr()}, State: core.Standby}}
		if f.expect(t, c.want); f.Last[web].Up() != c.serves {
			t.Errorf("%s: %+v", c.reals, f.Last[web])
		}
	}
}

func TestWriterWithAnotherPort(t *testing.T) {
	f := newFarm(t, "exclusive", "up, up")
	f.Writers[web] = netip.AddrPortFrom(server(2).Real.Addr(), 81)
	f.expect(t, "- reserve, 5")
}

// The second real server is the writer, and down.
func TestWriterAfterOutage(t *testing.T) {
	at := func(second int) time.Time { return start.Add(time.Duration(second) * time.Second) }
	for _, c := range []struct {
		name         string
		next, former Result
		changes      bool
	}{
		{"only the writer fails", Result{true, at(11), at(0)}, Result{false, at(9), at(10)}, true},
		{"the next may have failed, too", Result{true, at(9), at(0)}, Result{false, at(9), at(10)}, false},
		{"the next has begun to fail", Result{false, at(11), at(0)}, Result{false, at(9), at(10)}, false},
		{"the writer may be back, too", Result{true, at(20), at(20)}, Result{false, at(19), at(10)}, false},
		{"the writer passes again", Result{true, at(20), at(20)}, Result{true, at(21), at(10)}, false},
		{"only the next is back", Result{true, at(20), at(20)}, Result{false, at(21), at(10)}, true},
	} {
		f := newFarm(t, "exclusive", "up, down writer")
		f.Reals = RealServers{server(1): {Observed: Observed{Result: c.next}}, server(2): {Observed: Observed{Result: c.former}}}
		if s := f.decide(); s.Writer.IsValid() != c.changes || s.Waiting == c.changes || s.Next.IsZero() != c.changes {
			t.Errorf("%s: writer %v, waiting: %t, until %v", c.name, s.Writer, s.Waiting, s.Next)
		}
	}
}

// Hooks, the gate and the election must not take the moment between two writers for an outage. A drain is one.
func TestServesBetweenWriters(t *testing.T) {
	for reals, want := range map[string]string{
		"down writer kernel=5, up":            "",
		"up drained writer kernel=5 busy, up": "the next writer waits for the drain of 192.0.2.1:80, which has 1 connection",
		"down writer kernel=5, down":          "no real server is up",
	} {
		if s := newFarm(t, "exclusive", reals).decide(); s.Up() != (want == "") || s.Cuts != s.Up() || !s.Up() && s.Why != want {
			t.Errorf("%s: %+v", reals, s)
		}
	}
}

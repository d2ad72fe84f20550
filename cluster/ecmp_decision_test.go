package cluster

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/test/seed"
)

// TestSharedDecision has the cases of sharedView.decide.
func TestSharedDecision(t *testing.T) {
	const long = time.Minute
	down := "web: no real server is up"
	holds, serves, idle := sharedPeer{"lb2", true, false, true}, sharedPeer{"lb3", true, true, true}, sharedPeer{"lb4", false, true, true}
	unaware := sharedPeer{"lb5", true, true, false}
	for _, tt := range []struct {
		name string
		view sharedView
		hold bool
		code string
		part string // of the reason
	}{
		{"table or checks missing", sharedView{For: long}, false, "starting", "waiting for the first check"},
		{"the same after a restart", sharedView{Holds: true, For: long}, true, "starting", "the VIPs stay"},
		{"all is well", sharedView{Known: true, For: long}, true, "serving", ""},
		{"all is well, it has them", sharedView{Known: true, Holds: true}, true, "serving", ""},
		{"just well again", sharedView{Known: true, For: time.Second}, false, "recovered", "has lasted for 10s"},
		{"withdrawn", sharedView{Known: true, Holds: true, For: long, Withdrawn: "by root"}, false, "withdrawn", "by root"},
		{"withdrawn, the last", sharedView{Known: true, Withdrawn: "by root", Others: []sharedPeer{idle}}, false, "withdrawn", "by root"},
		{"stopping", sharedView{Known: true, Holds: true, Stopping: true}, false, "stopping", ""},

		{"down for a moment", sharedView{Known: true, Holds: true, Problem: down, Others: []sharedPeer{serves}}, true, "failing", "until it is clear that lb3"},
		{"down, another serves", sharedView{Known: true, Holds: true, Problem: down, OwnFault: true, Others: []sharedPeer{holds, serves}}, false, "unable", "lb3 has the VIPs"},
		{"down, another serves but may fail, too", sharedView{Known: true, Holds: true, Problem: down, OwnFault: true, Others: []sharedPeer{holds, unaware}}, true, "failing", "lb5"},
		{"down, now all others, too", sharedView{Known: true, Problem: down, Others: []sharedPeer{holds}}, true, "last-holder", "no other director can serve the VIPs either"},
		{"down, as all that have them", sharedView{Known: true, Holds: true, Problem: down, For: long, Others: []sharedPeer{holds}}, true, "last-holder", "the VIPs stay"},
		{"down, the others don't have them", sharedView{Known: true, Holds: true, Problem: down, For: long, Others: []sharedPeer{idle}}, true, "last-holder", "the VIPs stay"},
		{"down and cut off", sharedView{Known: true, Holds: true, Problem: down, For: long, Silent: 2}, true, "last-holder", "the VIPs stay"},
		{"down, a single director", sharedView{Known: true, Holds: true, Problem: down, For: long}, true, "last-holder", ""},

		{"started, all is down", sharedView{Known: true, Problem: down}, true, "last-holder", "no other director reports"},
		{"started, down, another holds", sharedView{Known: true, Problem: down, For: long, Others: []sharedPeer{holds}}, false, "unable", "lb2 has the VIPs"},
		{"started, down, another is silent", sharedView{Known: true, Problem: down, Others: []sharedPeer{idle}, Silent: 1}, false, "unable", "1 of them are unreachable"},
		{"started, down, another is silent for long", sharedView{Known: true, Problem: down, For: announceDelay, Silent: 1}, true, "last-holder", "no other director reports"},
		{"the same, perhaps cut off", sharedView{Known: true, Problem: down, For: long, Isolated: true, Silent: 1}, false, "unable", "1 of them are unreachable"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := tt.view.decide()
			if d.Hold != tt.hold || d.Code != tt.code || !strings.Contains(d.Reason, tt.part) {
				t.Errorf("%+v, want %v, %s, %q", d, tt.hold, tt.code, tt.part)
			}
		})
	}
}

// TestFaultAtStart: a fault that began before the first checks lasts only since their end.
func TestFaultAtStart(t *testing.T) {
	s := newSharedAddresses([]SharedGroup{{Name: "edge"}})
	holds := func(now time.Duration) bool {
		s.turn(now, 2, true, "eth1 is down") // the other director hasn't reported yet
		return s.groups[0].Hold
	}
	holds(0)
	s.serving.Problems = map[string]string{"edge": ""}
	if holds(time.Second) || holds(announceDelay) || !holds(time.Second+announceDelay) {
		t.Errorf("%+v", s.groups[0].sharedDecision)
	}
}

// sharedSimulation is some directors whose checks fail and recover at random, and
// whose reports get lost, are late and overtake each other.
type sharedSimulation struct {
	random    *rand.Rand
	now       time.Duration
	directors []*sharedAddresses
	delays    map[[2]int]time.Duration // of the reports of a director to another one
	under     []sharedMail             // reports on their way
	log       []string
}

type sharedMail struct {
	from, to int
	at       time.Duration
	payload  []byte
}

// maxDelay is how long a report may be on its way. The last holder stays however long
// that is.
const maxDelay = 20 * time.Second

func (s *sharedSimulation) step() {
	all, problem := s.random.IntN(80) == 0, ""
	if s.random.IntN(2) == 0 {
		problem = "web: no real server is up"
	}
	for i, d := range s.directors {
		if all || s.random.IntN(200) == 0 {
			d.serving = Serving{Problems: map[string]string{"edge": problem}, Isolated: s.random.IntN(2) == 0}
		}
		_, changed := d.turn(s.now, len(s.directors), true, "")
		g := d.groups[0]
		g.up = g.Hold
		if changed {
			s.log = append(s.log, fmt.Sprintf("%v lb%d %v: %s", s.now, i+1, g.Hold, g.Reason))
		}
		if !changed && s.now < d.reportAt {
			continue
		}
		d.reportAt = s.now + reportEvery
		b := d.report().encode()
		for to := range s.directors {
			if s.random.IntN(20) == 0 {
				s.delays[[2]int{i, to}] = time.Duration(s.random.IntN(3)) * maxDelay / 2
			}
			if to != i && s.random.IntN(3) == 0 {
				s.under = append(s.under, sharedMail{i, to, s.now + s.delays[[2]int{i, to}], b})
			}
		}
	}
	s.now += 100 * time.Millisecond
	s.under = slices.DeleteFunc(s.under, func(m sharedMail) bool {
		if m.at > s.now {
			return false
		}
		r, err := decodeReport(m.payload)
		if err != nil {
			panic(err)
		}
		s.directors[m.to].received(fmt.Sprintf("lb%d", m.from+1), peerReport{r, 1, s.now})
		return true
	})
}

func (s *sharedSimulation) holders() (n int) {
	for _, d := range s.directors {
		if d.groups[0].Hold {
			n++
		}
	}
	return n
}

// TestLastHolderStays: as long as only checks fail, a group that has a holder keeps
// one, whatever the network does with the reports.
func TestLastHolderStays(t *testing.T) {
	withdrawals, alone := 0, 0
	for seed := range seed.Series(300) {
		s := &sharedSimulation{random: rand.New(rand.NewPCG(seed, 1)), delays: map[[2]int]time.Duration{}}
		for range 1 + seed%3 {
			d := newSharedAddresses([]SharedGroup{{Name: "edge"}})
			d.serving.Problems = map[string]string{"edge": ""}
			s.directors = append(s.directors, &d)
		}
		s.step()
		for before := s.holders(); s.now < 5*time.Minute; {
			s.step()
			now := s.holders()
			if now == 0 && before > 0 { // if all checks fail in the first step, there is no holder yet
				t.Fatalf("seed %d: no director has the VIPs after %v:\n%s", seed, s.now, strings.Join(s.log, "\n"))
			}
			withdrawals += max(before-now, 0)
			if now == 1 && before > 1 {
				alone++
			}
			before = now
		}
	}
	if withdrawals < 100 || alone < 50 {
		t.Errorf("only %d withdrawals, %d of them left one holder: the test proves nothing", withdrawals, alone)
	}
	t.Logf("%d withdrawals, %d of them left one holder", withdrawals, alone)
}

func FuzzReport(f *testing.F) {
	f.Add((&report{Seq: 7, Stopping: true, Groups: []groupReport{{1, true, true}, {2, false, true}}, Drained: []uint64{5, 1 << 60}, Question: 8, Answers: []uint64{9}}).encode())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decodeReport(b)
		if err != nil {
			return
		}
		r.Drained = r.Drained[:min(len(r.Drained), maxDrained)]
		again, err := decodeReport(r.encode())
		if diff := cmp.Diff(r, again); err != nil || diff != "" {
			t.Errorf("%v, (-want +got):\n%s", err, diff)
		}
	})
}

// TestReportVersions: a later version may add flags and fields.
func TestReportVersions(t *testing.T) {
	want := &report{Seq: 7, Groups: []groupReport{{1, true, false}}, Drained: []uint64{5}, Question: 8, Answers: []uint64{9}}
	b := append(want.encode(), "more"...)
	b[0], b[1] = reportVersion+1, 0xfe
	if got, err := decodeReport(b); err != nil || cmp.Diff(want, got) != "" {
		t.Errorf("%+v, %v", got, err)
	}
	full := report{Groups: make([]groupReport, 64), Drained: make([]uint64, 1000), Answers: make([]uint64, 15)}
	if n := len(full.encode()); n > 1200 {
		t.Errorf("the largest report has %d bytes", n)
	}
}

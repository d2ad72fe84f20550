package core

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// The sentence of each reason is complete.
func TestReasons(t *testing.T) {
	for code := range sentences {
		r := Reason{Code: code, Node: "lb2", Age: ms(612), N: 1, Of: 2, Text: "eth0 has no carrier"}
		if s := r.String(); s == "" || strings.Contains(s, "%") {
			t.Errorf("%s: %q", code, s)
		}
	}
	if len(sentences) < 50 {
		t.Errorf("%d codes", len(sentences))
	}
	got := Reason{Code: HolderDead, Node: "lb1", Age: ms(612)}.String()
	if want := "no advert from lb1 for 612 ms, and the VIP doesn't answer"; got != want {
		t.Errorf("%q, not %q", got, want)
	}
}

// TestProfiles: the times of each profile leave enough time for adverts, probes and
// the kernel's seconds.
func TestProfiles(t *testing.T) {
	for _, name := range []string{"standard", "fast", "relaxed"} {
		p, ok := Profile(name)
		cfg := Config{Timers: p}.withDefaults()
		if !ok || p.Interval < ms(5) || p.Suspect < p.overdue() || p.Dead <= p.Suspect+quietAfter*p.Burst || p.Burst < ms(1) || p.Dead > time.Minute {
			t.Errorf("%s: %+v", name, p)
		}
		if p.Lifetime < time.Second || p.IsolationTimeout < p.Lifetime || p.IsolationTimeout > time.Minute || cfg.StartHold <= cfg.Timers.Dead {
			t.Errorf("%s: %+v, start hold %s", name, p, cfg.StartHold)
		}
	}
}

func TestDamping(t *testing.T) {
	var d damping
	for i := range 3 {
		d.add(time.Duration(i) * time.Second)
	}
	now := 3 * time.Second
	if !d.suppressed(now) {
		t.Errorf("three losses at once cost %.0f: not suppressed", d.value(now))
	}
	if !d.suppressed(now + flapHalf) {
		t.Errorf("free already at %.0f", d.value(now+flapHalf))
	}
	if d.suppressed(now + 2*flapHalf) {
		t.Errorf("still suppressed at %.0f", d.value(now+2*flapHalf))
	}
}

// Old and foreign messages change nothing.
func TestReplays(t *testing.T) {
	r, lb2 := standby(t, nil)
	old := &Message{Kind: KindAdvert, From: "lb2", Boot: lb2.boot, Seq: 1, Advert: lb2.stands().advert()}
	lb2.holds(1)
	r.step(Received{old}) // of this boot, long ago
	if r.state() != Standby || r.c.groups[0].otherHolder == nil {
		t.Errorf("an old advert made the holder stand by: %s", r.state())
	}
	earlier := *lb2
	earlier.boot, earlier.deaf, earlier.seq = 4711, true, 90_000
	earlier.stands()
	r.step(Received{&Message{Kind: KindAdvert, From: "lb2", Boot: 4711, Seq: 90_001, Advert: earlier.advert()}})
	r.step(Received{&Message{Kind: KindLeave, From: "lb2", Boot: 4711, Seq: 90_002}})
	r.step(Received{&Message{Kind: KindHandover, From: "lb2", Boot: 4711, Seq: 90_003, Group: ID("web"), Term: 99, Node: "lb1"}})
	r.run(2 * time.Second)
	if got := briefly(r.since()); got != "" || r.state() != Standby {
		t.Errorf("a replay of an earlier process did %q", got)
	}
	// The same process's hand-over, replayed after the term went on.
	lb2.holds(5)
	r.run(ms(200))
	lb2.send(&Message{Kind: KindHandover, Term: 3, Node: "lb1"})
	if r.state() != Standby {
		t.Errorf("an old hand-over was taken: %s", r.state())
	}
}

// A restart within the time of detection is seen by the boot id.
func TestRebootIsSeen(t *testing.T) {
	r, lb2 := standby(t, nil)
	lb2.boot, lb2.seq = 555, 0
	lb2.stands()
	lb2.state.State, lb2.state.Priority = Init, 50
	r.run(ms(700), lb2) // its addresses still answer
	if r.state() != Suspect {
		t.Fatalf("%s while the addresses of the earlier process answer", r.state())
	}
	r.run(ms(300))
	if r.state() != Active {
		t.Errorf("%s after they stopped", r.state())
	}
}

// Reload: priorities, timers and groups; what stays keeps its state.
func TestReload(t *testing.T) {
	r, _ := active(t, nil)
	cfg := Config{
		Directors: 2, Quorum: None, Priority: 120, Timers: Fast,
		Groups: []Group{{Name: "mail", Interfaces: []string{"eth0"}}, {Name: "web", Priority: 7, Interfaces: []string{"eth0"}}},
	}
	r.step(Reload{cfg})
	s := r.c.Status()
	if s.Groups[1].State != Active || s.Groups[1].Effective != 7 || s.Groups[0].Effective != 120 {
		t.Errorf("after the reload: %+v", s.Groups)
	}
	if got := briefly(r.since()); strings.Contains(got, "drop") {
		t.Errorf("the reload did %q", got)
	}
	cfg.Groups = cfg.Groups[:1]
	r.step(Reload{cfg})
	if got := briefly(r.since()); !strings.Contains(got, "drop") || !strings.Contains(got, "active>standby(group-removed)") {
		t.Errorf("a group that left the file: %q", got)
	}
}

// A different configuration is reported and changes nothing.
func TestSkew(t *testing.T) {
	r, _ := standby(t, nil)
	r.step(Reload{Config{Directors: 3, Quorum: None, Fingerprint: 1, Groups: []Group{{Name: "web", Interfaces: []string{"eth0"}}}}})
	r.run(ms(200))
	var notes []string
	for _, a := range r.since() {
		if n, ok := a.(Note); ok && !n.Over {
			notes = append(notes, n.Reason.String())
		}
	}
	// The test's director reports the directors that we have configured, so only the configuration differs.
	if !slices.Contains(notes, "lb2 has a different configuration") || r.state() != Standby {
		t.Errorf("%q in %s", notes, r.state())
	}
}

// An idle core wants to be woken by its adverts and nothing else.
func TestIdleDeadlines(t *testing.T) {
	r, _ := standby(t, nil)
	n := 0
	for end := r.now + 10*time.Second; r.now < end; n++ {
		r.now = r.c.NextDeadline()
		r.them["lb2"].says()
	}
	if n > 110 {
		t.Errorf("%d wake-ups in 10 s", n)
	}
}

func BenchmarkStep(b *testing.B) {
	cfg := Config{Name: "lb1", Boot: 1, Directors: 3}
	for _, n := range []string{"a", "b", "c", "d"} {
		cfg.Groups = append(cfg.Groups, Group{Name: n, Interfaces: []string{"eth0"}})
	}
	c := New(cfg)
	now := time.Duration(0)
	b.ReportAllocs()
	for b.Loop() {
		now = max(now+1, c.NextDeadline())
		c.Step(now, Tick{})
	}
}

// TestSilentSuccessor: the holder dies, and a director whose messages don't arrive here
// takes over. Its ARP answers prevent a second takeover.
func TestSilentSuccessor(t *testing.T) {
	r, lb2 := standby(t, func(c *Config) { c.Directors = 3 })
	lb3 := r.them["lb3"]
	lb2.silent, lb3.silent = true, true
	r.run(10*time.Second, lb3)
	var why Reason
	for _, a := range r.since() {
		if d, ok := a.(Decision); ok {
			why = d.Reason
		}
	}
	if r.state() != Suspect || why.Node != "lb3" {
		t.Errorf("%s while lb3 answers: %s", r.state(), why)
	}
	if r.run(2 * time.Second); r.state() != Active {
		t.Errorf("%s after lb3 stopped answering", r.state())
	}
}

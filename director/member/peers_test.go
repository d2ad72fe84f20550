package member

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/ipvs/syncd"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestFewerReals(t *testing.T) {
	track := config.Track{Kind: config.TrackFewerReals, FewerReals: 2, Weight: 20, Rise: 2, Fall: 3}
	own := func(up int) HealthSummary { return HealthSummary{ConfigHash: 7, Up: up, All: 4, Complete: true} }
	other := func(name string, up int) PeerSummary {
		return PeerSummary{name, HealthSummary{ConfigHash: 7, Up: up, All: 4, Complete: true}}
	}
	unlike, unready := other("lb3", 4), other("lb3", 4)
	unlike.ConfigHash, unready.Complete = 8, false
	const bad = "1 of 4 real servers are up here, 3 on lb2"
	for _, tc := range []struct {
		name   string
		own    []HealthSummary
		others []PeerSummary
		want   []string
	}{
		{"after fall looks", []HealthSummary{own(1), own(1), own(1), own(1)}, []PeerSummary{other("lb2", 3)}, []string{"", "", bad, bad}},
		{"one look is good", []HealthSummary{own(1), own(1), own(3), own(1), own(1), own(1)}, []PeerSummary{other("lb2", 3)}, []string{"", "", "", "", "", bad}},
		{"after rise looks", []HealthSummary{own(1), own(1), own(1), own(2), own(1), own(2), own(2)}, []PeerSummary{other("lb2", 3)}, []string{"", "", bad, bad, bad, bad, ""}},
		{"the difference is too small", []HealthSummary{own(2), own(2), own(2)}, []PeerSummary{other("lb2", 3)}, []string{"", "", ""}},
		{"the best other counts", []HealthSummary{own(1), own(1), own(1)}, []PeerSummary{other("lb3", 2), other("lb2", 3), other("lb4", 1)}, []string{"", "", bad}},
		{"no verdict here yet", []HealthSummary{{ConfigHash: 7}, {ConfigHash: 7}, {ConfigHash: 7}, {ConfigHash: 7}}, []PeerSummary{other("lb2", 4)}, []string{"", "", "", ""}},
		{"none there yet", []HealthSummary{own(1), own(1), own(1)}, []PeerSummary{unready}, []string{"", "", ""}},
		{"another file", []HealthSummary{own(1), own(1), own(1)}, []PeerSummary{unlike}, []string{"", "", ""}},
		{"nobody else", []HealthSummary{own(0), own(0), own(0)}, nil, []string{"", "", ""}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			var f fewerReals
			for i, own := range tc.own {
				f.update(track, own, tc.others)
				if got := f.why(); got != tc.want[i] {
					t.Errorf("look %d: %q, want %q", i+1, got, tc.want[i])
				}
			}
		})
	}
}

func FuzzCensus(f *testing.F) {
	f.Add(HealthSummary{ConfigHash: 1 << 60, Up: 2, All: 3, Complete: true, Faults: "1 of 3 real servers are up here"}.encode())
	f.Add(HealthSummary{Faults: "eth0 is down", HashTables: 1 << 60, UpReals: "\x03\x00"}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		c, ok := decodeSummary(b)
		if !ok {
			return
		}
		again, ok := decodeSummary(c.encode())
		if !ok || len(c.Faults)+len(c.UpReals) < 380 && again != c {
			t.Errorf("%+v, then %+v", c, again)
		}
	})
}

// TestLaterVersionAnswers reads what a director of a later version says: with
// more flags and more fields.
func TestLaterVersionAnswers(t *testing.T) {
	want := HealthSummary{ConfigHash: 7, Up: 2, All: 3, Complete: true, Faults: "eth0 has no carrier"}
	b := append(want.encode(), "\x00more"...)
	b[0], b[1] = summaryVersion+1, 0xff
	if got, ok := decodeSummary(b); !ok || got != want {
		t.Errorf("%+v, %v; want %+v", got, ok, want)
	}
	b[0] = summaryVersion - 1
	if got, ok := decodeSummary(b); ok {
		t.Errorf("a version that is too old: %+v", got)
	}
	counts := connections{3: 7}
	if got, err := decodeConnections(append(counts.encode(), "more"...)); err != nil || got != counts {
		t.Errorf("connections: %v, %v", got, err)
	}
}

func TestSummaryFits(t *testing.T) {
	long := HealthSummary{Faults: strings.Repeat("ä", 400)}
	c, ok := decodeSummary(long.encode())
	if !ok || len(c.Faults) < 300 || strings.ContainsRune(c.Faults, '\uFFFD') {
		t.Errorf("%v, %d bytes", ok, len(c.Faults))
	}
	long.UpReals = strings.Repeat("\xff", 300)
	b := long.encode()
	if c, _ = decodeSummary(b); len(b) > gossip.MaxMeta || !c.isUp(0) || c.isUp(8*maxUpReals) || !strings.HasPrefix(long.Faults, c.Faults) {
		t.Errorf("%d bytes: %+v", len(b), c)
	}
}

// syncProgressRig is what a syncProgress sees.
type syncProgressRig struct {
	preempt, wanted, running bool
	holders                  []string
	own, theirs              connections
	err                      error
	asked, synced            atomic.Int32
}

func (r *syncProgressRig) progress() *syncProgress {
	return &syncProgress{
		log:              slog.New(slog.DiscardHandler),
		preempt:          func() bool { return r.preempt },
		synced:           func() (bool, bool) { return r.wanted, r.running },
		holders:          func() []string { return r.holders },
		countConnections: func(context.Context) (connections, error) { return r.own, nil },
		requestConnections: func(_ context.Context, name string) (connections, error) {
			r.asked.Add(1)
			return r.theirs, r.err
		},
		done:    func() { r.synced.Add(1) },
		updated: func() {},
	}
}

func TestSyncProgress(t *testing.T) {
	for _, tc := range []struct {
		name string
		do   func(*syncProgressRig)
		want string // why it waits; "": it is synced
	}{
		{"all arrived", func(*syncProgressRig) {}, ""},
		{"most arrived", func(r *syncProgressRig) { r.own[3] = 91 }, ""},
		{"too few", func(r *syncProgressRig) { r.own[3] = 43 }, "43 % of the connections of lb2 are synchronized, 90 % are required"},
		{"other ones", func(r *syncProgressRig) { r.own[3], r.own[4] = 0, 100 }, "0 % of the connections of lb2"},
		{"none to lose", func(r *syncProgressRig) { r.own, r.theirs = connections{}, connections{} }, ""},
		{"sync is off", func(r *syncProgressRig) { r.wanted, r.running, r.own[3] = false, false, 0 }, ""},
		{"sync doesn't run", func(r *syncProgressRig) { r.running = false }, "the kernel's connection sync isn't running yet"},
		{"no answer", func(r *syncProgressRig) { r.err = fmt.Errorf("lb2 doesn't answer") }, "no connection count from lb2: lb2 doesn't answer"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := &syncProgressRig{preempt: true, wanted: true, running: true, holders: []string{"lb2"}}
				r.own[3], r.theirs[3] = 100, 100
				tc.do(r)
				w := r.progress()
				ctx, cancel := context.WithCancel(t.Context())
				ended := make(chan error)
				go func() { ended <- w.run(ctx) }()
				time.Sleep(20 * time.Second)
				if (r.synced.Load() == 1) != (tc.want == "") || !strings.Contains(w.waitReason(), tc.want) || tc.want == "" && w.waitReason() != "" {
					t.Errorf("synced %d times, waits: %q", r.synced.Load(), w.waitReason())
				}
				time.Sleep(preemptTimeout)
				before := r.asked.Load()
				time.Sleep(preemptTimeout)
				if n := r.asked.Load() - before; n > int32(preemptTimeout/statusInterval) || w.waitReason() != "" {
					t.Errorf("goes on after the cap: %d more questions, %q", n, w.waitReason())
				}
				cancel()
				if err := <-ended; err != nil {
					t.Error(err)
				}
			})
		})
	}
	t.Run("without preempt it is only for status", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := &syncProgressRig{wanted: true, running: true, holders: []string{"lb2"}}
			r.own[3], r.theirs[3] = 43, 100
			w := r.progress()
			ctx, cancel := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() { ended <- w.run(ctx) }()
			time.Sleep(2*preemptTimeout - time.Second)
			if n := r.asked.Load(); n != int32(2*preemptTimeout/statusInterval) || r.synced.Load() > 0 || w.waitReason() != "" {
				t.Errorf("asked %d times, told %d times, waits: %q", n, r.synced.Load(), w.waitReason())
			}
			if k := w.knownShare.Load(); k == nil || *k != (cluster.SyncShare{Share: 0.43, Holder: "lb2"}) {
				t.Errorf("known: %v", k)
			}
			cancel()
			<-ended
		})
	})
}

// With several active directors, the one counts whose connections are known least.
func TestLowestShare(t *testing.T) {
	r := &syncProgressRig{wanted: true, running: true}
	r.own[3] = 43
	w := r.progress()
	w.requestConnections = func(_ context.Context, name string) (connections, error) {
		return map[string]connections{"lb2": {3: 86}, "lb3": {3: 172}, "lb4": {3: 43}}[name], nil
	}
	enough := w.compareConnections(t.Context(), []string{"lb2", "lb3", "lb4"})
	if k := w.knownShare.Load(); enough || k == nil || *k != (cluster.SyncShare{Share: 0.25, Holder: "lb3"}) {
		t.Errorf("enough %v, known: %v", enough, k)
	}
	if !strings.Contains(w.waitReason(), "25 % of the connections of lb3") {
		t.Errorf("waits: %q", w.waitReason())
	}
}

func TestKnownShare(t *testing.T) {
	for _, tc := range []struct {
		name        string
		own, active connections
		want        float64
	}{
		{"nothing to lose", connections{}, connections{}, 1},
		{"just rebooted", connections{}, connections{100}, 0},
		{"half", connections{50}, connections{100}, 0.5},
		{"too many in one bucket", connections{500}, connections{100, 100}, 0.5},
		{"gone from the active", connections{7}, connections{0, 3}, 0},
	} {
		if got := tc.own.knownShare(&tc.active); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

// Connections that may be too young to have been synchronised don't count, once
// there is an earlier look to tell them by.
func TestConnectionRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		key := table.ByMark(table.IPv4, 9)
		pair := table.Pair{Service: key}
		var now table.Counters
		r := connectionHistory{read: func(context.Context, ...table.ServiceKey) (table.Have, error) {
			return table.Have{Reals: map[table.Pair]table.Counters{pair: now}}, nil
		}}
		look := func(active uint32, total uint64) uint32 {
			t.Helper()
			now = table.Counters{Active: active, Conns: total}
			c, err := r.sample(t.Context(), &config.Config{})
			if err != nil {
				t.Fatal(err)
			}
			b, err := decodeConnections(c.encode())
			if err != nil || b != c {
				t.Errorf("encoding: %v", err)
			}
			return c[bucketOf(pair)]
		}
		for _, step := range []struct {
			active uint32
			total  uint64
			want   uint32
		}{
			{100, 1000, 100}, // nothing is known: all count
			{100, 1010, 100},
			{100, 1020, 80}, // 4 s later: 20 may be young
			{100, 1030, 80},
			{10, 5000, 0},
			{10, 3, 10}, // the entry is new
		} {
			if got := look(step.active, step.total); got != step.want {
				t.Errorf("%d active of %d: %d count, want %d", step.active, step.total, got, step.want)
			}
			time.Sleep(2 * time.Second)
		}
		time.Sleep(time.Hour)
		if got := look(10, 100000); got != 10 {
			t.Errorf("a look of an hour ago makes %d of 10 count", got)
		}
		if len(r.samples) > 4 || syncd.Delay > 4*time.Second {
			t.Errorf("%d looks kept", len(r.samples))
		}
	})
}

func TestFaultText(t *testing.T) {
	got := faultText([]core.Fault{{Name: "fewer_reals", Text: "1 of 3 up", Weight: 20}, {Name: "interface", Text: "eth1 is down"}})
	if want := "1 of 3 up (priority -20); eth1 is down (it can't be active)"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

package member

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/connsync/stream"
)

// syncingMember returns a member that doesn't run, with connection sync on.
func syncingMember() (*Member, *config.Config) {
	cfg := &config.Config{Virtuals: make([]config.Virtual, 1), Cluster: &config.Cluster{}}
	cfg.Cluster.Sync.Enabled = true
	m := &Member{}
	m.Node, m.log = &cluster.Node{}, slog.New(slog.DiscardHandler)
	m.cfg.Store(cfg)
	m.sync = m.newConnectionSync(nil, m.log)
	return m, cfg
}

// TestSyncStatus starts with the standby lb1, which waits for the first report of the active lb2.
func TestSyncStatus(t *testing.T) {
	var (
		m    *Member
		cfg  *config.Config
		view stream.View
		s    cluster.Status
	)
	for _, c := range []struct {
		name   string
		change func()
		want   string
	}{
		{"receiving", func() {}, "lb1 receiving, share 0"},
		{"failing", func() { view.Problem = "no lo" }, "lb1 failing, share 0, lacks_connections"},
		{
			"failing with an error", func() { view.Problem = "no lo"; m.sync.multicast.setProblem("no eth0") },
			"lb1 failing, share 0, error of multicast",
		},
		{"this one is active", func() { s.Members[0].Active, s.Members[1].Active = []string{"web"}, nil }, "lb2 receiving"},
		{"none is active", func() { s.Members[1].Active = nil }, ""},
		{"the active one is dead", func() { s.Members[1].State = "dead" }, ""},
		{"the standby is dead", func() { s.Members[0].Active, s.Members[1].State = []string{"web"}, "dead" }, ""},
		{"preempt waits", func() { cfg.Cluster.Preempt = true }, "lb1 receiving, share 0, note"},
		{"preempt has waited enough", func() { cfg.Cluster.Preempt = true; m.sync.lacking.Store(&time.Time{}) }, "lb1 receiving, share 0"},
		{"preempt needs nothing", func() { cfg.Cluster.Preempt, view.Peers = true, nil }, ""},
		{"disabled", func() { cfg.Cluster.Sync.Enabled = false }, "off"},
		{"no virtual service", func() { cfg.Virtuals = nil }, "off"},
		{"on loopback", func() { cfg.Cluster.Listen = netip.MustParseAddrPort("127.0.0.1:1") }, "off"},
	} {
		synctest.Test(t, func(t *testing.T) {
			m, cfg = syncingMember()
			view = stream.View{Peers: []stream.Peer{{Name: "lb2", Active: true}}}
			s = cluster.Status{Members: []cluster.Member{
				{Name: "lb1", State: "alive", Self: true},
				{Name: "lb2", State: "alive", Active: []string{"web"}},
			}}
			c.change()
			m.sync.stream.SetView(view)
			m.completeSync(&s)
			if got := syncSummary(s); got != c.want {
				t.Errorf("%s: got %q, want %q", c.name, got, c.want)
			}
		})
	}
}

func syncSummary(s cluster.Status) string {
	if !s.Sync.Enabled {
		return "off"
	}
	var parts []string
	for _, p := range s.Members {
		if p.Sync != nil {
			parts = append(parts, p.Name+" "+p.Sync.State)
		}
	}
	if s.Sync.Known != nil {
		parts = append(parts, fmt.Sprint("share ", s.Sync.Known.Share))
	}
	if !s.Sync.Starting {
		parts = append(parts, "error of "+s.Sync.ErrorKind)
	}
	for _, p := range s.Details {
		parts = append(parts, p.Kind)
	}
	for range s.Notes {
		parts = append(parts, "note")
	}
	return strings.Join(parts, ", ")
}

func TestPreemptFollowsVerdict(t *testing.T) {
	for _, c := range []struct {
		was, now            stream.State
		complete, waitsAnew bool
	}{
		{stream.Receiving, stream.Complete, true, false},
		{stream.Complete, stream.Complete, false, false},
		{stream.Complete, stream.Failing, false, true},
		{stream.Unneeded, stream.Receiving, false, true},
		{stream.Failing, stream.Receiving, false, false},
	} {
		m, _ := syncingMember()
		var log strings.Builder
		m.log = slog.New(slog.NewTextHandler(&log, nil))
		since := m.sync.lacking.Load()
		m.tellElection(c.was, c.now)
		complete, waitsAnew := strings.Contains(log.String(), "complete"), m.sync.lacking.Load() != since
		if complete != c.complete || waitsAnew != c.waitsAnew {
			t.Errorf("got %v, %v, want %+v", complete, waitsAnew, c)
		}
	}
}

// TestWithoutSNAT asks lb1 about the standby lb2. lb3 is active, and lb4 is another standby.
func TestWithoutSNAT(t *testing.T) {
	works, full := stream.Condition{Sources: "a"}, stream.Condition{Sources: "a", NoSources: "full"}
	for _, c := range []struct {
		odd       string
		condition stream.Condition
		dead      bool
		want      string
	}{
		{"lb2", works, false, ""},
		{"lb2", full, false, "lb2: full"},
		{"lb3", full, false, "lb3: full"},
		{"lb3", full, true, ""},
		{"lb4", full, false, ""},
		{"", full, false, ""},
		{"lb2", stream.Condition{}, false, "lb2 runs an older release"},
		{"lb3", stream.Condition{Sources: "b"}, false, "lb3 runs an older release, or has other addresses"},
	} {
		members := []cluster.Member{{Name: "lb1", Self: true}, {Name: "lb2"}, {Name: "lb3", Active: []string{"web"}}, {Name: "lb4"}}
		if c.dead {
			members[2].State = "dead"
		}
		got := withoutSNAT(members[1], members, func(director string) stream.Condition {
			if director == c.odd {
				return c.condition
			}
			return works
		})
		if !strings.HasPrefix(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

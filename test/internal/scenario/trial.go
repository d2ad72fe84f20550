package scenario

import (
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// AwaitMove waits until a director has all addresses: before that a dead one
// must not come back.
func (tr *Trial) AwaitMove(name string) {
	tr.T.Helper()
	tr.Await(name+" takes over", func() bool {
		for _, p := range tr.Places {
			if !p.IsOn(tr.LB(name)) {
				return false
			}
		}
		return true
	})
}

// Trial is a running cluster under traffic: one client opens a connection every
// 20 ms, another one holds one. It says what must be so after each disturbance.
// Its limits are generous: figures are measured by make bench.
type Trial struct {
	*farm.Cluster
	Places []Place  // each address that clients use, and those that move with it
	Table  []string // lines that every director's table has
	Loads  []*lab.Load
	Holds  []*lab.Hold
}

// Place is an address on an interface of the directors, and its group.
type Place struct{ Addr, Ifname, Group string }

// SettleLimit is how long a cluster may take until all is well again.
const SettleLimit = 30 * time.Second

// Relaxed is farm.Witnessed with longer times, for tests that are not about a silent director.
const Relaxed = farm.Witnessed + "\nprofile = \"relaxed\""

// TutorialTable is what Cluster.File makes of the kernel's table.
var TutorialTable = []string{
	"-A -t 192.168.0.105:80 -s rr",
	"-a -t 192.168.0.105:80 -r 192.168.0.101:80 -g -w 1",
	"-a -t 192.168.0.105:80 -r 192.168.0.102:80 -g -w 1",
	"-A -t 192.168.0.105:7 -s rr",
	"-a -t 192.168.0.105:7 -r 192.168.0.101:7 -g -w 1",
}

// NewTrial takes a cluster that holds the tutorial's address.
func NewTrial(c *farm.Cluster) *Trial {
	return &Trial{Cluster: c, Places: []Place{{farm.VIP4, "eth0", "default"}}, Table: TutorialTable}
}

// Begin begins the traffic, once a connection is known to the standby. It may be
// called again, with another address.
func (tr *Trial) Begin(url, echo string) {
	tr.T.Helper()
	tr.Holds = append(tr.Holds, tr.Client.Hold("tcp", echo))
	time.Sleep(SyncDelay)
	tr.Loads = append(tr.Loads, tr.Client.Load(url))
}

// TutorialTraffic is begin for the tutorial's address.
func (tr *Trial) TutorialTraffic() { tr.Begin("http://192.168.0.105/", "192.168.0.105:7") }

// End ends the traffic: the held connections have lived through it all.
func (tr *Trial) End() {
	tr.T.Helper()
	for _, l := range tr.Loads {
		tr.T.Logf("%v", l.Stop())
	}
	for _, h := range tr.Holds {
		if r := h.Stop(); r.Broken != nil {
			tr.T.Errorf("held connection: %v", r)
		}
	}
}

// Await waits until ok is true, and logs the status of every director if it never is.
func (tr *Trial) Await(what string, ok func() bool) {
	tr.T.Helper()
	for end := time.Now().Add(SettleLimit); !ok(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			for _, l := range tr.Directors {
				if l.Running() {
					s, _ := l.Try("status")
					tr.T.Logf("%s: %v\n%s", l.Name, l.Host.Addrs("eth0"), s)
				}
			}
			tr.T.Fatalf("timed out after %v waiting for: %s", SettleLimit, what)
		}
	}
}

// IsOn reports whether the director's host has the address.
func (p Place) IsOn(l *farm.Director) bool {
	return farm.HasAddress(l.Host, p.Ifname, p.Addr)
}

// Whole waits until all is well with exactly one holder, the same for all
// groups: each address is on it alone, every living director says so, has the
// whole table, and new connections are served. The code is why the holder has
// it; "" is not looked at.
func (tr *Trial) Whole(what, holder string, codes ...core.Code) {
	tr.T.Helper()
	where := map[string]string{}
	for _, p := range tr.Places {
		where[p.Group] = holder
	}
	tr.Placed(what, where)
	for _, p := range tr.Places {
		if len(codes) > 0 {
			tr.Because(what, tr.LB(holder), p.Group, codes...)
		}
	}
	tr.Served(what)
}

// Because checks the reason why a director has or hasn't a group.
func (tr *Trial) Because(what string, l *farm.Director, group string, codes ...core.Code) {
	tr.T.Helper()
	if g := l.Group(group); !slices.Contains(codes, core.Code(g.Code)) || g.Reason == "" {
		tr.T.Errorf("%s: %s is %s for the reason %q (%s), want one of %v", what, l.Name, g.State, g.Reason, g.Code, codes)
	}
}

// Placed waits until each group's addresses are on the director that it has in
// where, and nowhere else.
func (tr *Trial) Placed(what string, where map[string]string) {
	tr.T.Helper()
	start := time.Now()
	tr.Await(what+": every address is where it belongs, and every table whole", func() bool {
		for _, p := range tr.Places {
			for _, l := range tr.Directors {
				if p.IsOn(l) != (l.Name == where[p.Group]) {
					return false
				}
			}
		}
		return !slices.ContainsFunc(tr.Directors, func(l *farm.Director) bool { return l.Running() && !tr.Agrees(l, where) })
	})
	tr.T.Logf("%s: %v has it, whole after %v", what, where, time.Since(start).Round(100*time.Millisecond))
}

// Agrees is whether a director knows who holds what, and has the whole table.
func (tr *Trial) Agrees(l *farm.Director, where map[string]string) bool {
	tr.T.Helper()
	s := l.Status()
	if s.Cluster == nil || len(s.Cluster.Groups) == 0 {
		return false
	}
	for _, g := range s.Cluster.Groups {
		state := core.Standby.String()
		if where[g.Name] == l.Name {
			state = core.Active.String()
		}
		if g.Holder != where[g.Name] || g.State != state {
			return false
		}
	}
	return farm.HasLines(farm.ReadTable(tr.T, l.Host), tr.Table...)
}

// Served waits until clients are served again, and looks at the held connections.
func (tr *Trial) Served(what string) {
	tr.T.Helper()
	now := time.Now()
	for _, load := range tr.Loads {
		if !load.WaitFor(func(r lab.Report) bool {
			return r.Servers["web1"].Last.After(now) || r.Servers["web2"].Last.After(now)
		}, SettleLimit) {
			tr.T.Errorf("%s: no client is served any more: %v", what, load.Report())
		}
	}
	for _, hold := range tr.Holds {
		if r := hold.Report(); r.Broken != nil {
			tr.T.Errorf("%s: held connection: %v", what, r)
		}
	}
}

// LB is the director of that name.
func (tr *Trial) LB(name string) *farm.Director {
	tr.T.Helper()
	for _, l := range tr.Directors {
		if l.Name == name {
			return l
		}
	}
	tr.T.Fatalf("there is no director %s", name)
	return nil
}

// Steady checks that the address does not move during f, and that all is whole
// afterwards with the same holder.
func (tr *Trial) Steady(what string, f func()) {
	tr.T.Helper()
	holder, before := tr.Directors[0].Group("default").Holder, tr.term()
	f()
	if after := tr.term(); after != before {
		tr.T.Errorf("%s: the address moved: term %d, before %d", what, after, before)
		return
	}
	tr.Whole(what, holder)
}

// term is the highest one that a director knows: who takes the address takes
// the next one.
func (tr *Trial) term() (highest uint32) {
	tr.T.Helper()
	for _, l := range tr.Directors {
		highest = max(highest, l.Group("default").Term)
	}
	return highest
}

// Both is for how long at most two directors had an address at once, within d.
func (tr *Trial) Both(p Place, d time.Duration) (longest time.Duration) {
	var began time.Time
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		n := 0
		for _, l := range tr.Directors {
			if p.IsOn(l) {
				n++
			}
		}
		switch {
		case n < 2:
			began = time.Time{}
		case began.IsZero():
			began = time.Now()
		default:
			longest = max(longest, time.Since(began))
		}
	}
	return longest
}

// Logged waits until a director's log has all of the words in one line.
func (tr *Trial) Logged(l *farm.Director, words ...string) {
	tr.T.Helper()
	tr.Await(l.Name+" logs "+strings.Join(words, " … "), func() bool {
		for line := range strings.Lines(l.Proc.Output()) {
			if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
				return true
			}
		}
		return false
	})
}

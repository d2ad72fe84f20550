package override

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// listingFarm is a director whose virtual services, on the ports 80 and 81, have sources.
type listingFarm struct {
	*Manager
	t    *testing.T
	file *config.Config
}

func newListingFarm(t *testing.T) *listingFarm {
	const service = "[[virtual]]\naddress = '192.0.2.10:%d'\nforward = 'nat'\ndiscover = { dns = 'web.example.org' }\n"
	file, _, err := config.Parse("ipvsd.toml", fmt.Appendf(nil, service+service, 80, 81))
	if err != nil {
		t.Fatal(err)
	}
	file.Director.StateDir = ""
	for _, v := range file.Virtuals {
		v.Discover.Answered = true
	}
	f := &listingFarm{NewManager(file, slog.New(slog.DiscardHandler)), t, file}
	f.Describe = func(p table.Pair) string { return p.Real.String() }
	return f
}

// list sets the lists. Each has entries such as "1:8080=a" for 10.0.0.1:8080 with the name a.
func (f *listingFarm) list(lists ...string) {
	var changes []config.RealChange
	for i, list := range lists {
		for entry := range strings.FieldsSeq(list) {
			addr, id, _ := strings.Cut(entry, "=")
			changes = append(changes, config.RealChange{
				Service: f.file.Virtuals[i].Service.ServiceKey, Addr: netip.MustParseAddrPort("10.0.0." + addr),
				Weight: 1, Origin: config.Origin{Source: "dns", ID: id},
			})
		}
	}
	cfg, refused := f.file.WithReals(changes)
	if refused != nil {
		f.t.Fatal(refused)
	}
	f.SetConfig(cfg)
}

func (f *listingFarm) wait(d time.Duration) {
	time.Sleep(d)
	f.Update(time.Now(), func(table.Pair) string { return "" })
}

func (f *listingFarm) disable(real string) {
	targets, err := FindTargets(f.WithStandIns(), Disable, []Request{{Real: "10.0.0." + real}})
	if err == nil {
		_, err = f.Apply(Disable, targets, "lb1")
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

// held counts the listed real servers that are held.
func (f *listingFarm) held() (n int) {
	for _, v := range f.base.Virtuals {
		for _, r := range v.Reals {
			if f.set.Holds(table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}) != nil {
				n++
			}
		}
	}
	return n
}

func TestReusedAddresses(t *testing.T) {
	for _, c := range []struct {
		name, hold string
		lists      []string // one after another, 2 minutes apart; a slash separates the virtual services
		held       int
	}{
		{"another name without an absence", "1", []string{"1:80=a", "1:80=b"}, 1},
		{"the machine returns with another port", "1", []string{"1:80=a", "", "1:90=a"}, 1},
		{"another machine has another port", "1", []string{"1:80=a", "", "1:90=b"}, 0},
		{"a neighbor starts on the machine", "1:80", []string{"1:80=a", "", "1:90=b", "1:80=a 1:90=b"}, 1},
		{"a neighbor stays on the machine", "1", []string{"1:80=a 1:90=b", "1:90=b", "1:80=c 1:90=b"}, 2},
		{"one of two returns beside a new one", "1", []string{"1:80=a 1:90=b", "", "1:80=c 1:90=b"}, 2},
		{"a list without names has it first", "1", []string{"1:80=a/1:81", "", "/1:81", "1:80=a/1:81"}, 2},
		{"another machine joins another virtual service", "1", []string{"1:80=a", "", "/1:81=b"}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newListingFarm(t)
				for i, lists := range c.lists {
					f.list(strings.Split(lists, "/")...)
					if i == 0 {
						f.disable(c.hold)
					}
					f.wait(2 * time.Minute)
				}
				if got := f.held(); got != c.held {
					t.Errorf("%d real servers are held, want %d", got, c.held)
				}
			})
		})
	}
}

func TestNamedHoldLastsAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newListingFarm(t)
		f.list("1:80=a")
		f.disable("1")
		f.list()
		f.wait(keepNamed - time.Second)
		if len(f.UnlistedNotes()) != 1 {
			t.Errorf("just before the end, the notes are %q", f.UnlistedNotes())
		}
		f.wait(time.Second)
		notes := f.UnlistedNotes()
		if f.list("1:80=a"); notes != nil || f.held() != 0 {
			t.Errorf("after a week, the notes are %q, and %d real servers are held", notes, f.held())
		}
	})
}

func TestUnlistedHoldsAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newListingFarm(t)
		f.limit = 7
		var all []string
		for i := range 20 {
			all = append(all, fmt.Sprintf("%d:80=id%d", i+1, i))
			f.list(all[i])
			f.disable(fmt.Sprint(i + 1))
			f.wait(time.Second)
		}
		f.list()
		notes := f.UnlistedNotes()
		if len(notes) != 6 || !strings.HasPrefix(notes[0], "10.0.0.20:80") || !strings.HasSuffix(notes[5], "2 more real servers") {
			t.Errorf("the notes are %q", notes)
		}
		if f.list(strings.Join(all[13:], " ")); f.held() != 7 {
			t.Errorf("%d of the latest 7 are held", f.held())
		}
		if f.list(strings.Join(all, " ")); f.held() != 7 {
			t.Errorf("%d real servers are held, want 7", f.held())
		}
	})
}

func TestRealSetResetsUnlistedServer(t *testing.T) {
	for _, change := range []RealRequest{{Action: RemoveReal}, {Action: SetReal, Weight: new(uint32(0))}} {
		f := newListingFarm(t)
		run := func(q RealRequest) {
			q.Virtual, q.Real = "192.0.2.10:80", "10.0.0.1"
			if _, err := f.ChangeReals(q, "lb1"); err != nil {
				t.Fatalf("%s: %v", q.Action, err)
			}
		}
		f.list("1:80=a")
		run(change)
		f.list()
		run(RealRequest{Action: SetReal})
		notes := f.UnlistedNotes()
		if f.list("1:80=a"); notes != nil || len(f.RealChanges()) > 0 {
			t.Errorf("%s: the notes are %q, and the changes %v", change.Action, notes, f.RealChanges())
		}
	}
}

// TestLateListHasNoSay: another director has seen the address pass to another server. If this one upheld the hold, the
// other would resume it, and keep it for as long as a trial lasts.
func TestLateListHasNoSay(t *testing.T) {
	for lists, want := range map[string]int{"": 0, "1:90=b": 1, "1:80=a": 1} {
		f := newListingFarm(t)
		f.list("1:80=a 1:90=b")
		f.disable("1")
		f.list(lists)
		records := f.set.Records()
		for i := range records {
			records[i].Ended = true
		}
		f.Merge(records)
		if got := len(*f.disputes.Load()); got != want {
			t.Errorf("with the list %q: it upholds %d holds, want %d", lists, got, want)
		}
	}
}

// TestHoldArrivesAfterItsServerHasLeft is for a director that was stopped, or has read the list first.
func TestHoldArrivesAfterItsServerHasLeft(t *testing.T) {
	for returns, want := range map[string]int{"1:80=a": 1, "1:80=b": 0} {
		other, f := newListingFarm(t), newListingFarm(t)
		other.list("1:80=a")
		other.disable("1")
		f.list("1:80=a")
		f.list("")
		f.Merge(other.set.Records())
		wantText(t, "notes", fmt.Sprint(f.UnlistedNotes()), "named a, is not listed, but held")
		f.list(returns)
		wantEqual(t, "held as "+returns, f.held(), want)
	}
}

func TestExpiredHoldOfNamedServerStaysEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newListingFarm(t)
		f.list("1:80=a")
		f.disable("1")
		f.list("")
		f.wait(keepNamed + time.Second)
		f.wait(time.Second)
		wantEqual(t, "notes", len(f.UnlistedNotes()), 0)
		f.list("1:80=a")
		wantEqual(t, "held", f.held(), 0)
	})
}

package override

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/seed"
)

func TestLimitKeepsWhatCancels(t *testing.T) {
	pair := table.Pair{Service: web, Real: node}
	one := Key{Service: web, Real: node}
	for name, c := range map[string]struct {
		out, enable Key
		named       func(Key) bool
	}{
		"enable of the machine":        {one, machine(node), func(k Key) bool { return k.Covers(pair) }},
		"enable of one port":           {machine(node), one, func(k Key) bool { return k.Covers(pair) }},
		"that port is absent":          {machine(node), one, func(k Key) bool { return k == machine(node) }},
		"only the others' file has it": {one, machine(node), func(Key) bool { return false }},
	} {
		records := []Override{mark(c.out, 1, "a", Disable), mark(c.enable, 2, "a", Enable)}
		for i := range maxInactive + 100 {
			records = append(records, mark(Key{Service: web, Real: freshAddress(i), Setting: true}, int64(10+i), "a", ResetReal))
		}
		b, _ := Set{}.Merge(records)
		b, _ = b.SetConfigured(c.named)
		if b.holds(pair) {
			t.Errorf("%s: the server is disabled again", name)
		}
		if got, want := b.Len(), maxInactive+2; got != want {
			t.Errorf("%s: got %d records, want %d", name, got, want)
		}
	}
}

func freshAddress(n int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 8, byte(n >> 8), byte(n)}), 80)
}

// agingDirector can stop, and start again with what it has stored.
type agingDirector struct {
	name   string
	limit  int
	other  *agingDirector // nil: it is the only one
	active bool

	loop       sync.Mutex // stands for the director's loop
	manager    *Manager
	replicator atomic.Pointer[Replicator] // nil: it is stopped
	stop       func()
}

func (d *agingDirector) Peers() []Peer {
	if d.other == nil {
		return nil
	}
	return []Peer{{Name: d.other.name, Alive: d.other.runs()}}
}

func (d *agingDirector) runs() bool { return d.replicator.Load() != nil }

func (*agingDirector) HandleRequests(byte, func(context.Context, []byte) []byte) {}

func (d *agingDirector) Request(ctx context.Context, _ string, question []byte) ([]byte, error) {
	r := d.other.replicator.Load()
	if r == nil {
		return nil, errors.New("not connected")
	}
	return r.answer(ctx, question), nil
}

func (d *agingDirector) do(f func(*Manager)) {
	d.loop.Lock()
	defer d.loop.Unlock()
	f(d.manager)
}

func (d *agingDirector) start(t *testing.T, cfg *config.Config) {
	var set Set
	if d.manager != nil {
		text, _ := d.manager.set.encode()
		set, _, _ = decode(text)
	}
	log := slog.New(slog.DiscardHandler)
	m := NewManager(cfg, log)
	m.limit = d.limit
	m.Describe = func(p table.Pair) string { return p.Real.String() }
	m.Holds = func(table.ServiceKey) bool { return d.active }
	m.restore(set)
	d.manager = m
	merge := func(_ context.Context, records []Override) error {
		d.do(func(m *Manager) { m.Merge(records) })
		return nil
	}
	r := NewReplicator(d, m, merge, log)
	r.Resume = func(_ context.Context, records []Override) error {
		d.do(func(m *Manager) { m.Resume(records) })
		return nil
	}
	d.replicator.Store(r)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	d.stop = func() {
		d.replicator.Store(nil)
		cancel()
		running.Wait()
	}
}

// servers describes the real servers, with their weights and what takes them out.
func (d *agingDirector) servers() (list []string) {
	d.do(func(m *Manager) {
		for _, v := range m.base.Virtuals {
			for _, r := range v.Reals {
				wish := cmp.Or(m.set.wish(table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}), Enable)
				list = append(list, fmt.Sprint(v.Name, " ", r.Addr, " ", r.Weight, " ", wish))
			}
		}
	})
	return list
}

// agingFarm gives each command to directors with a small limit, and to a model that forgets nothing.
type agingFarm struct {
	*testing.T
	random         *rand.Rand
	limited, model []*agingDirector
	inFile         map[string]bool // by address
	cfg            *config.Config
	added          int
	history        []string
}

const smallLimit = 6

var lastingServers = []string{"10.0.0.1:80", "10.0.0.1:81", "10.0.0.2:80"}

func newAgingFarm(t *testing.T, seed uint64, directors int) *agingFarm {
	f := &agingFarm{T: t, random: rand.New(rand.NewPCG(seed, 1)), inFile: map[string]bool{}}
	for _, addr := range lastingServers {
		f.inFile[addr] = true
	}
	f.parseFile()
	f.limited = f.startDirectors(directors, smallLimit)
	f.model = f.startDirectors(directors, 1<<30)
	return f
}

func (f *agingFarm) startDirectors(n, limit int) []*agingDirector {
	list := []*agingDirector{{name: "lb1", limit: limit, active: true}, {name: "lb2", limit: limit}}[:n]
	if n == 2 {
		list[0].other, list[1].other = list[1], list[0]
	}
	for _, d := range list {
		d.start(f.T, f.cfg)
	}
	return list
}

func (f *agingFarm) parseFile() {
	reals := `"10.0.0.9:80", "` + strings.Join(slices.Sorted(maps.Keys(f.inFile)), `", "`) + `"`
	const virtual = "[[virtual]]\nname = %q\naddress = %q\nforward = \"nat\"\nreal = [%s]\n"
	reals = strings.TrimSuffix(reals, `, ""`)
	cfg, _, err := config.Parse("ipvsd.toml", fmt.Appendf(nil, virtual+virtual, "web", web.Addr, reals, "tls", tls.Addr, reals))
	if err != nil {
		f.Fatal(err)
	}
	cfg.Director.StateDir = ""
	f.cfg = cfg
}

// both does the same to a director and its model, and compares all directors when they have exchanged their records.
func (f *agingFarm) both(i int, what string, change func(*agingDirector)) {
	f.history = append(f.history, f.model[i].name+": "+what)
	change(f.limited[i])
	change(f.model[i])
	time.Sleep(findTime + 2*peerScanInterval + time.Millisecond)
	synctest.Wait()
	for i, d := range f.limited {
		if got, want := d.servers(), f.model[i].servers(); d.runs() && !slices.Equal(got, want) {
			f.Fatalf("after\n%s\n%s has\n%q, want\n%q", strings.Join(f.history, "\n"), d.name, got, want)
		}
	}
}

func pick[T any](r *rand.Rand, list ...T) T { return list[r.IntN(len(list))] }

func (f *agingFarm) request(i int, q Request) {
	f.both(i, fmt.Sprint(q), func(d *agingDirector) {
		d.do(func(m *Manager) {
			targets, _ := FindTargets(m.base, q.Wish, []Request{q}) // an operator may name a server that is gone
			_, _ = m.Apply(q.Wish, targets, d.name)
		})
	})
}

func (f *agingFarm) changeReal(i int, action Action, real string) {
	q := RealRequest{Action: action, Virtual: "web", Real: real, MayAdd: true}
	f.both(i, fmt.Sprint("real ", action, " ", real), func(d *agingDirector) {
		d.do(func(m *Manager) { _, _ = m.ChangeReals(q, d.name) })
	})
}

// deploy replaces the server that was added last.
func (f *agingFarm) deploy(i, times int) {
	for range times {
		old := freshAddress(f.added).String()
		f.added++
		f.changeReal(i, AddReal, freshAddress(f.added).String())
		f.request(i, Request{Wish: Drain, Real: old})
		f.changeReal(i, RemoveReal, old)
	}
}

func (f *agingFarm) start(i int) { f.both(i, "start", func(d *agingDirector) { d.start(f.T, f.cfg) }) }
func (f *agingFarm) stop(i int)  { f.both(i, "stop", func(d *agingDirector) { d.stop() }) }

func (f *agingFarm) restart(i int) {
	f.both(i, "restart", func(d *agingDirector) {
		d.stop()
		d.start(f.T, f.cfg)
	})
}

// reload removes a server from the file, or adds it. The first so many directors load the file.
func (f *agingFarm) reload(addr string, directors int) {
	if f.inFile[addr] {
		delete(f.inFile, addr)
	} else {
		f.inFile[addr] = true
	}
	f.parseFile()
	for i := range directors {
		if f.model[i].runs() {
			f.both(i, fmt.Sprint("reload with ", f.inFile), func(d *agingDirector) { d.do(func(m *Manager) { m.SetConfig(f.cfg) }) })
		}
	}
}

func (f *agingFarm) step() {
	i := f.random.IntN(len(f.model))
	addr := pick(f.random, lastingServers...)
	switch n := f.random.IntN(20); {
	case !f.model[i].runs():
		if n < 3 {
			f.start(i)
		}
	case n < 7:
		real := pick(f.random, addr, strings.Split(addr, ":")[0])
		wish := pick(f.random, Drain, Disable, Enable, Enable)
		f.request(i, Request{Wish: wish, Real: real, Virtual: pick(f.random, "", "web"), By: pick(f.random, "anna", "ben")})
	case n < 9:
		f.changeReal(i, pick(f.random, AddReal, RemoveReal), addr)
	case n < 11:
		f.reload(addr, len(f.model))
	case n < 12:
		f.reload(addr, 1)
		f.reload(addr, 1)
	case n < 15 && i == 1:
		f.stop(i)
	case n < 15:
		f.restart(i)
	default:
		f.deploy(i, f.random.IntN(smallLimit))
	}
}

func TestLimitChangesNoServer(t *testing.T) {
	for directors := 1; directors <= 2; directors++ {
		for seed := range seed.Series(3) {
			t.Run(fmt.Sprintf("%d directors, seed %d", directors, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newAgingFarm(t, seed, directors)
					for f.added < 8*smallLimit {
						f.step()
						f.checkSize()
					}
				})
			})
		}
	}
}

func TestLimitWithTwoDirectors(t *testing.T) {
	const server, many = "10.0.0.2:80", smallLimit + 2
	for name, story := range map[string]func(f *agingFarm){
		"the standby misses the removal of an added server": func(f *agingFarm) {
			f.deploy(0, 1)
			f.stop(1)
			f.deploy(0, 2*many)
			f.restart(0)
			f.start(1)
		},
		"the standby misses that a drained server left and returned": func(f *agingFarm) {
			f.request(0, Request{Wish: Drain, Real: server})
			f.deploy(0, many)
			f.stop(1)
			f.reload(server, 2)
			f.deploy(0, many)
			f.reload(server, 2)
			f.start(1)
		},
		"an old drain ends only on the active director": func(f *agingFarm) {
			f.request(0, Request{Wish: Drain, Real: server})
			f.deploy(0, many)
			f.reload(server, 1)
			f.reload(server, 1)
		},
		"only the standby knew of the drain": func(f *agingFarm) {
			f.stop(0)
			f.request(1, Request{Wish: Drain, Real: server})
			f.stop(1)
			f.start(0)
			f.deploy(0, 1)
			f.request(0, Request{Wish: Enable, Real: server})
			f.deploy(0, many)
			f.start(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newAgingFarm(t, 0, 2)
				story(f)
				f.checkSize()
				if got := f.limited[0].servers(); !slices.Contains(got, "web "+server+" 1 enable") {
					t.Errorf("got %q, want that %s serves", got, server)
				}
				active, standby := f.limited[0].manager.Published(), f.limited[1].manager.Published()
				if active.Digest() != standby.Digest() {
					t.Errorf("the directors keep different records:\n%v\n%v", active.Records(), standby.Records())
				}
			})
		})
	}
}

// checkSize counts only the records about the servers that came and went.
func (f *agingFarm) checkSize() {
	most := 2*smallLimit + 2 // and those of the present server
	if d := f.limited[0]; d.other != nil && !d.other.runs() {
		most *= 2
	}
	for _, d := range f.limited {
		lasting := func(m Override) bool { return m.Real.Addr().As4()[1] == 0 }
		if got := len(slices.DeleteFunc(d.manager.Published().Records(), lasting)); got > most {
			f.Fatalf("%s has %d records, want at most %d", d.name, got, most)
		}
	}
}

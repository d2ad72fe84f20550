package gossip

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// Problem is a condition that disturbs the cluster and that an operator can
// fix.
type Problem struct {
	// Kind is the kind of problem: key, name, address, tcp, udp, alien, stranger,
	// listen, route.
	Kind  string
	About string // the director's address or name
	Text  string // a sentence that describes the problem and the fix
	Since time.Time

	last  time.Time     // when it was last noticed
	after time.Duration // report the problem only after it has lasted this long
	shown bool
}

const (
	// reportDelay is for conditions that may also pass without a fix, for
	// instance while a director moves to another address.
	reportDelay = 10 * time.Second
	// clearDelay is how long a problem must not recur until it counts as
	// solved. It is longer than two rounds of syncSoon, which would detect the
	// problem again.
	clearDelay  = 20 * time.Second
	maxProblems = 64
)

type problemID struct{ kind, about string }

// problems is the list of current problems. Any goroutine may add one.
type problems struct {
	wake worker.Signal

	mu   sync.Mutex
	open map[problemID]*Problem
}

func (ps *problems) note(kind, about, text string, after time.Duration) {
	now := time.Now()
	ps.mu.Lock()
	defer ps.mu.Unlock()
	p := ps.open[problemID{kind, about}]
	if p == nil {
		if len(ps.open) == maxProblems {
			return
		}
		p = &Problem{Kind: kind, About: about, Since: now, after: after}
		ps.open[problemID{kind, about}] = p
		ps.wake.Set()
	}
	p.Text, p.last, p.after = text, now, min(p.after, after)
	if !p.shown && now.Sub(p.Since) >= p.after {
		ps.wake.Set()
	}
}

// clear marks a problem as solved.
func (ps *problems) clear(kind, about string) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if p := ps.open[problemID{kind, about}]; p != nil {
		p.last = time.Time{}
		ps.wake.Set()
	}
}

// any reports whether there is a problem of this kind, or of any kind if kind is "".
func (ps *problems) any(kind string) bool {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for id := range ps.open {
		if kind == "" || id.kind == kind {
			return true
		}
	}
	return false
}

// sweep returns the problems that appeared and those that were solved since the
// last call.
func (ps *problems) sweep(now time.Time) (came, went []Problem) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	for id, p := range ps.open {
		switch {
		case now.Sub(p.last) > clearDelay:
			delete(ps.open, id)
			if p.shown {
				went = append(went, *p)
			}
		case !p.shown && p.last.Sub(p.Since) >= p.after:
			p.shown = true
			came = append(came, *p)
		}
	}
	return came, went
}

func (ps *problems) snapshot() []Problem {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	var out []Problem
	for _, p := range ps.open {
		if p.shown {
			out = append(out, *p)
		}
	}
	slices.SortFunc(out, func(a, b Problem) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.About, b.About))
	})
	return out
}

func otherKey(peer string) string {
	return fmt.Sprintf("the director at %s uses a different cluster key: give both the same [cluster] key_file", peer)
}

func noKey(peer string) string {
	return fmt.Sprintf("either this director or the one at %s has no cluster key: give both the same [cluster] key_file", peer)
}

func sameName(name, at string) string {
	return fmt.Sprintf("another director named %s is at %s: set a different [cluster] name on one of them", name, at)
}

func twoNamed(name, here, there string) string {
	if there < here {
		here, there = there, here
	}
	return fmt.Sprintf("two directors are named %s, at %s and at %s: set [cluster] name on one of them", name, here, there)
}

// reportProblems logs each problem once when it appears and once when it is solved.
func (g *Gossip) reportProblems(ctx context.Context) {
	for {
		pause := clearDelay
		if g.problems.any("") {
			pause = time.Second
		}
		select {
		case <-ctx.Done():
			return
		case <-g.problems.wake:
		case <-time.After(pause):
		}
		g.inspect()
		g.view.forget(time.Now(), g.configured)
		came, went := g.problems.sweep(time.Now())
		for _, p := range came {
			g.opts.Log.Warn("cluster problem", "kind", p.Kind, "problem", p.Text)
		}
		for _, p := range went {
			g.opts.Log.Info("cluster problem solved", "kind", p.Kind, "problem", p.Text)
		}
		if len(came)+len(went) > 0 {
			g.view.changed.Set()
		}
	}
}

// inspect looks for problems in the list of members.
func (g *Gossip) inspect() {
	members := g.view.snapshot()
	at := map[netip.AddrPort]string{}
	slices.SortFunc(members, func(a, b Member) int { return strings.Compare(a.Name, b.Name) })
	for _, m := range members {
		if len(m.starts) == duplicateStarts && time.Since(m.starts[0]) < duplicateWindow {
			g.problems.note("name", m.Name, fmt.Sprintf("director %s at %v was started %d times within a minute: check why it exits, or whether two machines have this name and address", m.Name, m.Addr, duplicateStarts), 0)
		}
		if !m.joined() {
			continue
		}
		addr := m.Addr.String()
		if other, ok := at[m.Addr]; ok {
			g.problems.note("address", addr, fmt.Sprintf("directors %s and %s both advertise the address %s: set [cluster] listen on each to its own address", other, m.Name, addr), reportDelay)
		}
		at[m.Addr] = m.Name
		if !m.Self && !g.configured(m.Addr) {
			g.problems.note("stranger", m.Name, fmt.Sprintf("director %s at %s has joined but isn't in [cluster] join here: add %s", m.Name, addr, strconv.Quote(addr)), reportDelay)
		}
	}
}

func (g *Gossip) configured(addr netip.AddrPort) bool {
	return slices.ContainsFunc(*g.peers.Load(), func(p *peer) bool { return p.addr == addr })
}

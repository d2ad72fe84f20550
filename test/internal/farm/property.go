package farm

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/test/lab"
)

// span is how long an outage or a rest lasts before it is judged, and the time until it is judged again.
const span = 15 * time.Second

// property checks in each test that the directors of a network report what its clients experience:
//
//   - Outage: once all new TCP connections to a service have failed for 15 s, a director's status is critical, and its log has a warning.
//   - Rest: while a healthy farm serves its clients and the test leaves it alone, neither is so.
//
// It opens no connection to a service, and asks for the status only when a verdict is due. exceptions.go has the exceptions.
type property struct {
	t   *testing.T
	net *lab.Net

	mu         sync.Mutex
	daemons    []daemon
	exceptions map[Exception]bool
	verdicts   Verdicts
	violated   func(error) // nil: a violation fails the test
}

// Verdicts counts how often the directors of a network have reported an outage, and have been silent at rest.
type Verdicts struct{ Outages, Rests int }

type daemon struct {
	proc    *lab.Proc
	socket  string
	started time.Time
	current bool // it is the binary under test
}

var properties sync.Map // *lab.Net -> *property

// propertyOf returns the property of a director's network. The first call starts to check it.
func propertyOf(d *Director) *property {
	p := &property{t: d.T, net: d.Host.Net(), exceptions: map[Exception]bool{}}
	if running, ok := properties.LoadOrStore(p.net, p); ok {
		return running.(*property)
	}
	var checking sync.WaitGroup
	checking.Go(func() { p.run(p.t.Context()) })
	p.t.Cleanup(func() {
		checking.Wait()
		properties.Delete(p.net)
		if p.verdicts != (Verdicts{}) {
			p.t.Logf("farm property held in %s: %+v", p.t.Name(), p.verdicts)
		}
	})
	return p
}

// Verdicts returns the verdicts so far on the director's network.
func (d *Director) Verdicts() Verdicts {
	p := propertyOf(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.verdicts
}

// OnViolation passes a violation on the director's network to f, instead of failing the test. Another goroutine calls f.
func (d *Director) OnViolation(f func(error)) {
	p := propertyOf(d)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.violated = f
}

func (p *property) fail(violation error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.violated != nil {
		p.violated(violation)
		return
	}
	p.t.Errorf("%v\ntest/internal/farm/exceptions.go lists the exceptions", violation)
}

// add adds the daemon that a director has just started.
func (p *property) add(d *Director) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.daemons = append(p.daemons, daemon{proc: d.Proc, socket: d.Socket(), started: time.Now(), current: d.Binary == Binary()})
}

func (p *property) run(ctx context.Context) {
	due := map[netip.AddrPort]time.Time{}     // the next verdict needs a connection that began after this time
	suspect := map[netip.AddrPort]time.Time{} // the begin of a streak with one bad verdict
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
		for target, streak := range p.net.Streaks() {
			if !streak.Last.After(due[target]) || !p.applies(streak) {
				continue
			}
			err := p.judge(ctx, target, streak)
			switch {
			case err == nil, errors.Is(err, errNoVerdict):
				due[target] = time.Now().Add(span)
				delete(suspect, target)
			case suspect[target].Equal(streak.First):
				p.fail(fmt.Errorf("farm property violated at %v: %w", target, err))
				return
			default: // the outage or the rest may just have ended, which the next connection shows
				due[target] = time.Now()
				suspect[target] = streak.First
			}
		}
	}
}

// applies reports whether a streak is an outage or a rest that the running daemons must know.
func (p *property) applies(streak lab.Streak) bool {
	excused := func(d daemon) bool { return !d.current || time.Since(d.started) < span }
	if streak.Last.Sub(streak.First) < span || slices.ContainsFunc(p.running(), excused) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if streak.Failed {
		return !p.exceptions[NeverArrives]
	}
	servedAtRest := p.net.Undisturbed() - time.Since(streak.Last)
	return !p.exceptions[FaultBesideTraffic] && servedAtRest >= span
}

func (p *property) running() []daemon {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.daemons), func(d daemon) bool { return !d.proc.Running() })
}

func (p *property) judge(ctx context.Context, target netip.AddrPort, streak lab.Streak) error {
	var reports []report
	for _, d := range p.running() {
		r, err := d.report(ctx)
		if err != nil {
			return errNoVerdict
		}
		reports = append(reports, r)
	}
	virtual := virtualAt(reports, target)
	if virtual == "" {
		return errNoVerdict
	}
	if streak.Failed {
		return p.count(&p.verdicts.Outages, judgeOutage(reports, virtual, streak.LastSuccess))
	}
	return p.count(&p.verdicts.Rests, judgeRest(reports, time.Now().Add(-p.net.Undisturbed())))
}

func (p *property) count(good *int, verdict error) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if verdict == nil {
		*good++
	}
	return verdict
}

func (d daemon) report(ctx context.Context) (report, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	client := api.NewClient(d.socket)
	log := d.proc.Output() // first, so that the status has the cause of each line
	s, err := client.Status(ctx)
	return report{Status: s, log: log}, err
}

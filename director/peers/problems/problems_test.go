package problems

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/clients/watch"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
)

// onePeer passes each request to answer, or to nobody.
type onePeer struct {
	answer func(context.Context, []byte) []byte
}

func (p onePeer) Request(ctx context.Context, _ string, request []byte) ([]byte, error) {
	if p.answer != nil {
		if answer := p.answer(ctx, request); len(answer) <= gossip.MaxPayload-17 {
			return answer, nil
		}
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

func problemsVia(c *Exchange) status.Status {
	s := status.Status{Cluster: &cluster.Status{Members: []cluster.Member{{Name: "lb2", State: "alive"}, {Name: "lb3", State: "dead"}}}}
	c.AddTo(&s)
	return s
}

func TestProblemsOfOtherDirector(t *testing.T) {
	for _, n := range []int{0, 20, 5000} {
		var own []status.Problem
		for i := range n {
			own = append(own, status.Problem{Code: "real_down", Severity: status.Warning, Text: fmt.Sprint(i, " is down")})
		}
		own = append(own, status.Problem{Code: "clients_fail", Severity: status.Critical, Text: strings.Repeat("ä<", 5000)})
		synctest.Test(t, func(t *testing.T) {
			other := &Exchange{Own: func() []status.Problem { return own }}
			got := problemsVia(&Exchange{Peers: onePeer{other.Answer}}).Problems
			if first := got[0]; first.Code != "clients_fail" || first.Director != "lb2" {
				t.Errorf("the first problem is %+v", first)
			}
			last := got[len(got)-1]
			if rest := fmt.Sprint(n+2-len(got), " more problems"); len(got) != n+1 && (n < 100 || last.Text != rest) {
				t.Errorf("of %d problems, %d have arrived, and the last is %q", n+1, len(got), last.Text)
			}
		})
	}
}

// A silent director delays a status only a little, and seldom.
func TestOtherDirectorIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, waited := &Exchange{Peers: onePeer{}}, time.Duration(0)
		for range 10 {
			began := time.Now()
			if s := problemsVia(c); s.Failed() || len(s.Notices) != 1 || s.Notices[0].Code != "problems_unknown" {
				t.Errorf("problems %v, notices %v", s.Problems, s.Notices)
			}
			waited += time.Since(began)
			time.Sleep(600 * time.Millisecond)
		}
		if waited > problemsWait {
			t.Errorf("ten statuses waited %v", waited)
		}
	})
}

// The answer of another director may be from before this one took over.
func TestOtherDirectorKnowsNoHolder(t *testing.T) {
	other := &Exchange{Own: func() []status.Problem {
		return []status.Problem{
			{Code: "no_holder"},
			{Code: "address_missing", Kind: "no_holder", Reason: "no director holds it: just started"},
			{Code: "address_missing", Reason: "there is no interface eth1"},
		}
	}}
	got := problemsVia(&Exchange{Peers: onePeer{other.Answer}}).Problems
	if len(got) != 1 || got[0].Reason != "there is no interface eth1" {
		t.Errorf("problems: %+v", got)
	}
}

// Clients don't depend on the kernel of a standby.
func TestStandbyWithoutTheService(t *testing.T) {
	for active, want := range map[bool]string{true: status.Critical, false: status.Warning} {
		s := status.Status{Active: active, Cluster: &cluster.Status{}, Virtuals: []status.Virtual{{Name: "web"}}}
		s.Kernel.Error = "the kernel lacks the scheduler mh"
		s.Diagnose(time.Now())
		if got := s.Problems[len(s.Problems)-1]; got.Code != "not_serving" || got.Severity != want {
			t.Errorf("active %v: %+v, want %s", active, got, want)
		}
	}
}

// The reason names only four real servers, and a page has no room for a very long list.
func TestFailingRealsOfOtherDirector(t *testing.T) {
	for _, c := range []struct{ failing, atLeast int }{{0, 0}, {8, 8}, {500, 8}} {
		var failure served.Failure
		for i := range c.failing {
			failure.Reals = append(failure.Reals, netip.AddrPortFrom(netip.MustParseAddr("192.0.2.11"), uint16(8000+i)))
		}
		failure.Cause, failure.To = served.Refused, netip.MustParseAddrPort("192.0.2.1:80")
		f := watch.Describe(new(config.Config), new(config.Virtual), failure)
		own := status.Status{Active: true, Virtuals: []status.Virtual{{Name: "web", Serving: true, ClientsFail: f}}}
		own.Diagnose(time.Now())
		synctest.Test(t, func(t *testing.T) {
			other := &Exchange{Own: func() []status.Problem { return own.Problems }}
			got := problemsVia(&Exchange{Peers: onePeer{other.Answer}}).Problems[0]
			if got.Reals == nil || len(*got.Reals) < c.atLeast || got.Reason != f.Reason {
				t.Errorf("of %d real servers: %+v with %v", c.failing, got, got.Reals)
			}
		})
	}
}

// TestHashOfNamesKeepsPortZero: the previous release compares this hash with its own.
func TestHashOfNamesKeepsPortZero(t *testing.T) {
	const file = `virtual = [{ address = "192.0.2.10:80", fwmark = 118, real = [{ name = "a", address = "10.0.0.1" }] }]`
	cfg, _, err := config.Parse("f", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	hash := sha256.Sum256([]byte("a (10.0.0.1:0)"))
	if got, want := HashOfNames(cfg), 1+binary.BigEndian.Uint64(hash[:]); got != want {
		t.Errorf("got %d, want %d", got, want)
	}
}

func TestNamesDiffer(t *testing.T) {
	for theirs, want := range map[uint64]int{1: 0, 2: 1} {
		synctest.Test(t, func(t *testing.T) {
			other := &Exchange{Own: func() []status.Problem { return nil }, Names: func() uint64 { return theirs }}
			got := problemsVia(&Exchange{Peers: onePeer{other.Answer}, Names: func() uint64 { return 1 }}).Problems
			if len(got) != want || want == 1 && (got[0].Code != "names_differ" || got[0].About != "lb2") {
				t.Errorf("hash %d: %+v", theirs, got)
			}
		})
	}
}

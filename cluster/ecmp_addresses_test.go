package cluster

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/vip"
)

const edgeVIP = "203.0.113.10"

// withEdge gives each director a shared group besides the one with a single holder.
func withEdge(_ int, o *Options) {
	o.Shared = []SharedGroup{{Name: "edge", Addresses: []netip.Addr{netip.MustParseAddr(edgeVIP)}}}
}

// serve says whether a director can serve the shared group.
func (f *fakeNode) serve(problem string) {
	f.SetServing(Serving{Problems: map[string]string{"edge": problem}})
}

func (f *fakeNode) edge(t *testing.T) GroupStatus {
	t.Helper()
	groups := f.Snapshot().Groups
	i := slices.IndexFunc(groups, func(g GroupStatus) bool { return g.Name == "edge" })
	if i < 0 {
		t.Fatalf("no group edge in %+v", groups)
	}
	return groups[i]
}

func sharedRig(t *testing.T) *rig {
	r := newRig(t, 3, withEdge)
	r.stays(edgeVIP, "", 2*time.Second)
	for _, f := range r.nodes {
		f.serve("")
	}
	r.until(edgeVIP, "lb1 lb2 lb3", time.Second)
	r.until(webVIP, "lb1", 6*time.Second)
	return r
}

// TestSharedAddresses: all directors hold a shared group, beside one with a single
// holder, and leave it to those that can serve it.
func TestSharedAddresses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := sharedRig(t)
		r.stays(edgeVIP, "lb1 lb2 lb3", 30*time.Second)
		for _, f := range r.nodes {
			s := f.Snapshot()
			if g := f.edge(t); g.State != "active" || g.Holder != s.Name || !slices.Equal(g.Holders, []string{"lb1", "lb2", "lb3"}) || !f.Active("edge") {
				t.Errorf("%s: %+v", s.Name, g)
			}
			for _, m := range s.Members {
				if !slices.Contains(m.Active, "edge") || slices.Contains(m.Active, "web") != (m.Name == "lb1") {
					t.Errorf("%s sees %+v", s.Name, m)
				}
			}
			if got := f.hooked(); !strings.Contains(got, "edge starting>active") {
				t.Errorf("hooks: %s", got)
			}
		}

		r.nodes[1].serve("web: no real server is up")
		r.stays(edgeVIP, "lb1 lb2 lb3", withdrawDelay-100*time.Millisecond)
		r.until(edgeVIP, "lb1 lb3", 500*time.Millisecond)
		r.nodes[1].serve("")
		r.stays(edgeVIP, "lb1 lb3", announceDelay-100*time.Millisecond)
		r.until(edgeVIP, "lb1 lb2 lb3", 500*time.Millisecond)

		// If no real server answers at all, the network is at fault, and nothing speaks for waiting.
		isolated := Serving{Problems: map[string]string{"edge": "web: no real server is up"}, Isolated: true}
		r.nodes[1].SetServing(isolated)
		r.until(edgeVIP, "lb1 lb3", 100*time.Millisecond)
		r.nodes[1].serve("")
		r.until(edgeVIP, "lb1 lb2 lb3", announceDelay+time.Second)

		// If one director after the other says so, none is at fault, and all keep the addresses.
		for _, f := range r.nodes {
			f.SetServing(isolated)
			time.Sleep(300 * time.Millisecond)
		}
		r.until(edgeVIP, "lb1 lb2 lb3", 2*time.Second)
		for _, f := range r.nodes {
			f.serve("")
			time.Sleep(300 * time.Millisecond)
		}
		r.stays(edgeVIP, "lb1 lb2 lb3", time.Minute)

		// All fail at once, then two of them for longer.
		for _, f := range r.nodes {
			f.serve("web: no real server is up")
		}
		r.stays(edgeVIP, "lb1 lb2 lb3", time.Minute)
		r.nodes[2].serve("")
		r.until(edgeVIP, "lb3", withdrawDelay+time.Second)
		r.nodes[2].serve("web: no real server is up")
		r.stays(edgeVIP, "lb3", time.Minute)
		if g := r.nodes[2].edge(t); g.Code != "last-holder" {
			t.Errorf("%+v", g)
		}
		r.stays(webVIP, "lb1", time.Second)
	})
}

// TestSharedOperator withdraws a director, also the last one.
func TestSharedOperator(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := sharedRig(t)
		withdrawn := Serving{WithdrawnFrom: map[string]string{"edge": "withdrawn by root"}, Problems: map[string]string{"edge": ""}}
		r.nodes[0].SetServing(withdrawn)
		r.until(edgeVIP, "lb2 lb3", 10*time.Millisecond)
		time.Sleep(100 * time.Millisecond)
		if g := r.nodes[0].edge(t); g.State != "standby" || g.Reason != "withdrawn by root" || g.Holder != "lb2" {
			t.Errorf("%+v", g)
		}
		r.nodes[1].SetServing(withdrawn)
		r.nodes[2].SetServing(withdrawn)
		r.until(edgeVIP, "", 10*time.Millisecond)
		r.stays(edgeVIP, "", time.Minute)
		r.nodes[2].serve("")
		r.until(edgeVIP, "lb3", 10*time.Millisecond)
	})
}

// TestSharedProcess stops, kills and restarts the process.
func TestSharedProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := sharedRig(t)
		began := time.Now()
		stopped := make(chan error)
		go func() { stopped <- r.nodes[0].Stop(context.Background()) }()
		r.until(edgeVIP, "lb2 lb3", 10*time.Millisecond)
		time.Sleep(time.Second)
		if g := r.nodes[0].edge(t); !strings.Contains(g.Reason, "still send here are forwarded until") {
			t.Errorf("%+v", g)
		}
		time.Sleep(RoutersFollow - 1100*time.Millisecond)
		if n := r.nodes[0].host.accepts(); n != 1 {
			t.Errorf("packets for %d addresses are accepted before the routers have followed", n)
		}
		if err := <-stopped; err != nil || time.Since(began) > RoutersFollow+time.Second || r.nodes[0].host.accepts() != 0 {
			t.Errorf("stopped after %v: %v, packets for %d addresses are accepted", time.Since(began), err, r.nodes[0].host.accepts())
		}

		r.nodes[1].end()
		r.stays(edgeVIP, "lb2 lb3", sharedLifetime-sharedRenewal-time.Second)
		r.nodes[1] = r.start(1, 3, r.nodes[1].host.again())
		r.stays(edgeVIP, "lb2 lb3", time.Minute) // its checks take long
		r.nodes[1].serve("")
		r.stays(edgeVIP, "lb2 lb3", time.Minute)
		r.nodes[1].end()
		r.until(edgeVIP, "lb3", sharedLifetime+time.Second)
	})
}

// TestSharedReload makes a shared group one with a single holder, and back.
func TestSharedReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := sharedRig(t)
		reload := func(edit func(o *Options)) {
			for i, f := range r.nodes {
				o := r.options(i, 3)
				edit(&o)
				o.Log = f.Node.log
				if err := f.Reload(o); err != nil {
					t.Fatal(err)
				}
			}
		}
		reload(func(o *Options) {
			o.Shared = nil
			o.Groups = append(o.Groups, Group{Name: "edge", Addresses: []vip.Want{{Addr: netip.MustParsePrefix(edgeVIP + "/32"), Interface: "eth0"}}})
		})
		time.Sleep(6 * time.Second)
		one := r.holders(edgeVIP) // the election may select any of them
		if !slices.Contains([]string{"lb1", "lb2", "lb3"}, one) {
			t.Errorf("%q hold a group with one holder", one)
		}
		r.stays(edgeVIP, one, 20*time.Second)
		reload(func(*Options) {})
		r.until(edgeVIP, "lb1 lb2 lb3", time.Second)
	})
}

// TestSharedOnly has no group with a single holder.
func TestSharedOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, func(i int, o *Options) { withEdge(i, o); o.Groups = nil })
		r.nodes[0].serve("")
		r.until(edgeVIP, "lb1", time.Second)
		r.nodes[1].serve("down")
		r.stays(edgeVIP, "lb1", time.Minute)
		if err := r.nodes[0].Stop(context.Background()); err != nil {
			t.Error(err)
		}
		r.until(edgeVIP, "lb2", time.Second) // rather than none
	})
}

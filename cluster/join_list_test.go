package cluster

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/gossip"
)

// list reloads a director with these others in its join list.
func (f *fakeNode) list(others ...int) {
	o := f.rig.options(f.index, len(others)+1)
	o.Gossip.Join = nil
	for _, i := range others {
		o.Gossip.Join = append(o.Gossip.Join, addrOf(i))
	}
	if err := f.Reload(o); err != nil {
		f.rig.t.Fatal(err)
	}
}

func (f *fakeNode) expectMembers(after time.Duration, want string) {
	f.rig.t.Helper()
	time.Sleep(after)
	var names []string
	for _, m := range f.Snapshot().Members {
		names = append(names, m.Name)
	}
	if got := strings.Join(names, " "); got != want {
		f.rig.t.Errorf("members: got %q, want %q", got, want)
	}
}

func TestReplacementWithNewName(t *testing.T) {
	for name, address := range map[string]int{"same address": 2, "new address": 3} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, 3, nil)
				r.until(webVIP, "lb1", 6*time.Second)
				r.nodes[2].end()
				r.nodes[0].expectMembers(20*time.Second, "lb1 lb2 lb3")
				r.nodes[0].list(1, address)
				r.nodes[1].list(0, address)
				r.edit = func(_ int, o *Options) {
					o.Core.Name = "lb4"
					o.Gossip.Join = []netip.AddrPort{addrOf(0), addrOf(1)}
				}
				r.nodes[2] = r.start(address, 3, r.lan.host(4))
				r.stays(webVIP, "lb1", 4*time.Second)
				r.nodes[0].expectMembers(0, "lb1 lb2 lb4")
				r.nodes[2].die()
				r.stays(webVIP, "lb1", 2*time.Second)
			})
		})
	}
}

func TestRemovedDirectorCountsWhileItRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 3, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		r.nodes[0].list(1)
		r.nodes[1].list(0)
		r.nodes[0].expectMembers(time.Second, "lb1 lb2 lb3")
		r.nodes[2].die()
		r.nodes[0].expectMembers(time.Second, "lb1 lb2")
		if notes := r.nodes[0].Snapshot().Notes; len(notes) > 0 {
			t.Errorf("notes: got %q, want none", notes)
		}
	})
}

func TestDirectorThatWasNeverListedKeepsCounting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, nil)
		r.nodes = append(r.nodes, r.start(2, 3, r.lan.host(3)))
		time.Sleep(2 * time.Second)
		r.nodes[2].die()
		r.nodes[0].list(1)
		r.nodes[0].expectMembers(20*time.Second, "lb1 lb2 lb3")
	})
}

func TestReplacementIgnoresItsPredecessor(t *testing.T) {
	known := []gossip.Member{
		{Name: "lb1", State: gossip.Dead, Configured: true},
		{Name: "lb2", State: gossip.Dead}, // the others had not yet noticed its death when lb3 joined
		{Name: "lb3", State: gossip.Alive, Configured: true},
	}
	var names []string
	for _, m := range new(view).members(known, "lb3") {
		names = append(names, m.Name)
	}
	if got, want := strings.Join(names, " "), "lb1 lb3"; got != want {
		t.Errorf("members: got %q, want %q", got, want)
	}
}

package cluster

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/gossip/gossiptest"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

// both runs a test with two and with three directors.
func both(t *testing.T, f func(t *testing.T, n int)) {
	for _, n := range []int{2, 3} {
		t.Run(map[int]string{2: "two", 3: "three"}[n], func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { f(t, n) })
		})
	}
}

func TestElection(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		t.Logf("the first holder after %v", r.until(webVIP, "lb1", 6*time.Second))
		r.stays(webVIP, "lb1", 20*time.Second)
		for _, f := range r.nodes {
			g := f.group("web")
			if g.Holder != "lb1" || f.Active("web") != (f.index == 0) {
				t.Errorf("lb%d: holder %q, active %v", f.index+1, g.Holder, f.Active("web"))
			}
			want := "web starting>standby"
			if f.index == 0 {
				want = "web standby>active"
			}
			if !strings.HasSuffix(f.hooked(), want) {
				t.Errorf("lb%d: hook %s", f.index+1, f.hooked())
			}
			s := f.Snapshot()
			if len(s.Members) != n || len(s.Problems) > 0 || len(s.Notes) > 0 {
				t.Errorf("lb%d: %+v", f.index+1, s)
			}
			for _, m := range s.Members {
				if m.State != "alive" || (len(m.Active) > 0) != (m.Name == "lb1") || m.Priority == 0 || m.Skew {
					t.Errorf("lb%d sees %+v", f.index+1, m)
				}
			}
		}
	})
}

func TestDeathOfTheMachine(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(5 * time.Second)
		r.nodes[0].die()
		took := r.until(webVIP, "lb2", 700*time.Millisecond)
		time.Sleep(time.Second)
		code, f := r.nodes[1].group("web").Reason.Code, r.nodes[1].failover("web")
		t.Logf("after %v: %+v", took, f)
		if code != core.HolderDead || f.Suspected < .1 ||
			f.Decided < f.permitted || f.AddressUp < f.Decided || f.Announced < f.AddressUp || f.Announced > .4 {
			t.Errorf("%s: %+v", code, f)
		}
		if !strings.Contains(r.nodes[1].log.String(), "announced_ms=") {
			t.Error("no phases in the log")
		}
	})
}

// The process is killed, the machine goes on answering until the addresses
// expire: the client sees next to nothing.
func TestDeathOfTheProcess(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(5 * time.Second)
		r.nodes[0].end()
		took := r.until(webVIP, "", 3*time.Second)
		began := time.Now()
		for r.holders(webVIP) == "" && time.Since(began) < time.Second {
			time.Sleep(time.Millisecond)
		}
		gap := time.Since(began)
		t.Logf("held for %v, then nobody for %v, then %s", took, gap, r.holders(webVIP))
	})
}

// A restart within the lifetime adopts the address: nobody sees anything.
func TestRestart(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(5 * time.Second)
		r.nodes[0].end()
		r.nodes[0] = r.start(0, n, r.nodes[0].host.again())
		r.stays(webVIP, "lb1", 10*time.Second)
		if took := strings.Join(r.nodes[0].host.took(), ", "); took != "adopt "+webVIP {
			t.Errorf("it did: %s", took)
		}
	})
}

func TestStopHandsOver(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(5 * time.Second)
		began := time.Now()
		if err := r.nodes[0].Stop(context.Background()); err != nil {
			t.Error(err)
		}
		t.Logf("stopped after %v", time.Since(began))
		if got := r.lan.since(webVIP, began); strings.Join(got, " ") != "21 2" { // make before break
			t.Errorf("holders: %q", got)
		}
		if g := r.nodes[1].group("web"); g.Reason.Code != core.HandedOver || r.nodes[1].failover("web") == nil {
			t.Errorf("%+v", g)
		}
		r.nodes[0].end()
		time.Sleep(time.Second)
		for _, m := range r.nodes[1].Snapshot().Members {
			if m.Name == "lb1" && m.State != "left" {
				t.Errorf("%+v", m)
			}
		}
	})
}

// A director that is stopped before it has begun removes the addresses that the process before it left.
func TestStopAtOnce(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		r.nodes[0].end()
		host := r.nodes[0].host.again()
		o := r.options(0, n)
		o.host, o.Log = host, slog.New(slog.DiscardHandler)
		o.Gossip.Transport = r.net.Transport(addrOf(0))
		next, err := New(o)
		if err != nil {
			t.Fatal(err)
		}
		if err := next.Stop(t.Context()); err != nil {
			t.Error(err)
		}
		if took := strings.Join(host.took(), ", "); took != "del "+webVIP {
			t.Errorf("it did: %s", took)
		}
	})
}

func TestFailoverByTheOperator(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(5 * time.Second)
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		a, err := r.nodes[0].Move(ctx, core.Failover{Group: "web", To: "lb2"})
		if err != nil || !a[0].OK || a[0].Downtime != 0 {
			t.Fatalf("%+v %v", a, err)
		}
		r.until(webVIP, "lb2", 100*time.Millisecond)
		cancel()
		if _, err := r.nodes[0].Move(ctx, core.Failover{Group: "web", To: "lb1"}); err == nil || !strings.Contains(err.Error(), "not begun") {
			t.Errorf("after the operator has given up: %v", err)
		}
		r.stays(webVIP, "lb2", 20*time.Second)
		ctx, cancel = context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		if a, err = r.nodes[0].Move(ctx, core.Failover{Group: "", To: "lb1"}); err != nil || !a[0].OK {
			t.Fatalf("back, asked for by the one that wants it: %+v %v", a, err)
		}
		r.until(webVIP, "lb1", 100*time.Millisecond)
		if a, err = r.nodes[0].Move(ctx, core.Failover{Group: "none", To: ""}); err != nil || a[0].OK {
			t.Fatalf("%+v %v", a, err)
		}
	})
}

// A configuration that is set before Run is applied at its start, where a single
// director takes its addresses at once.
func TestReloadBeforeRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: gossiptest.New(1), lan: &lan{}}
		f := r.start(0, 1, r.lan.host(1)) // Run begins when this goroutine waits
		defer f.end()
		r.nodes = []*fakeNode{f}
		if err := f.Reload(r.options(0, 1)); err != nil {
			t.Error(err)
		}
		r.until(webVIP, "lb1", 10*time.Second)
	})
}

// Until the table was programmed nothing comes up.
func TestNothingBeforeTheTable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, net: gossiptest.New(1), lan: &lan{}, bare: true}
		f := r.start(0, 1, r.lan.host(1))
		r.nodes = []*fakeNode{f}
		defer func() {
			f.end()
			if t.Failed() {
				t.Log(f.log)
			}
		}()
		r.stays(webVIP, "", time.Minute)
		if g := f.group("web"); g.State != core.Faulty || !strings.Contains(g.Reason.String(), "the IPVS table hasn't been programmed yet") {
			t.Errorf("%+v", g)
		}
		f.Programmed()
		r.until(webVIP, "lb1", 100*time.Millisecond)
		f.Health("web", []core.Fault{{Name: "command", Text: "says no"}})
		r.until(webVIP, "", 100*time.Millisecond)
		f.Health("web", nil)
		r.until(webVIP, "lb1", 10*time.Second)
	})
}

// A cut cable between two directors with a gateway: who is cut off keeps still,
// the other takes over; after the heal one of them has it.
func TestPartitionWithWitness(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, nil)
		for _, f := range r.nodes {
			f.host.change(func(h *fakeHost) { h.gateway = netip.MustParseAddr("192.0.2.254") })
		}
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(5 * time.Second)
		// The standby is cut off: it must not claim.
		r.nodes[1].unplug()
		r.stays(webVIP, "lb1", 10*time.Second)
		if g := r.nodes[1].group("web"); g.WaitReason.Code != core.NoWitness {
			t.Errorf("%+v", g)
		}
		r.nodes[1].plug()
		r.stays(webVIP, "lb1", 5*time.Second)
		// The holder is: the other takes over, and after the heal one drops.
		r.nodes[0].unplug()
		r.until(webVIP, "lb1 lb2", time.Second)
		time.Sleep(5 * time.Second)
		r.nodes[0].plug()
		t.Logf("one holder %v after the heal", r.until(webVIP, "lb2", 300*time.Millisecond))
		r.stays(webVIP, "lb2", 10*time.Second)
		// The hook of lb2 runs again, because that of lb1 ran, too.
		two := r.nodes[1]
		two.mu.Lock()
		defer two.mu.Unlock()
		if n := len(two.events); n == 0 || two.events[n-1] != "web active>active" {
			t.Errorf("role changes of lb2: %q", two.events)
		}
	})
}

// TestLostWitnessRequests: the address stays on a director that loses most of its requests
// to the gateway.
func TestLostWitnessRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, nil)
		for _, f := range r.nodes {
			f.host.change(func(h *fakeHost) { h.gateway = netip.MustParseAddr("192.0.2.254") })
		}
		r.until(webVIP, "lb1", 6*time.Second)
		r.nodes[0].host.change(func(h *fakeHost) { h.answered = 10 })
		r.stays(webVIP, "lb1", time.Minute)
	})
}

func TestMinorityDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 3, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(5 * time.Second)
		r.nodes[0].unplug()
		t.Logf("dropped after %v", r.until(webVIP, "", time.Second))
		t.Logf("taken over %v later", r.until(webVIP, "lb2", time.Second))
		r.nodes[0].plug()
		r.stays(webVIP, "lb2", 10*time.Second)
	})
}

func TestInterfaceFault(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(5 * time.Second)
		r.nodes[0].host.change(func(h *fakeHost) { h.fine = false })
		r.until(webVIP, "lb2", 300*time.Millisecond)
		if g := r.nodes[0].group("web"); g.State != core.Faulty || !strings.Contains(g.WaitReason.String(), "eth0 has no carrier") {
			t.Errorf("%+v", g)
		}
	})
}

func TestReload(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(3 * time.Second)
		r.edit = func(_ int, o *Options) {
			o.Groups = append(o.Groups, Group{Name: "mail", Addresses: []vip.Want{{Addr: netip.MustParsePrefix(mailVIP + "/32")}}})
			o.Groups[0].Addresses = append(o.Groups[0].Addresses, vip.Want{Addr: netip.MustParsePrefix("192.0.2.102/32")})
		}
		for i, f := range r.nodes {
			if err := f.Reload(r.options(i, n)); err != nil {
				t.Fatal(err)
			}
		}
		r.until("192.0.2.102", "lb1", 100*time.Millisecond)
		time.Sleep(6 * time.Second) // until all know the group whoever was first may have it
		if got := r.holders(mailVIP); len(got) != 3 {
			t.Errorf("mail is held by %q", got)
		}
		if r.holders(webVIP) != "lb1" {
			t.Error("web is lost")
		}
		r.edit = nil
		for i, f := range r.nodes {
			if err := f.Reload(r.options(i, n)); err != nil {
				t.Fatal(err)
			}
		}
		r.until(mailVIP, "", 100*time.Millisecond)
		r.until("192.0.2.102", "", 100*time.Millisecond)
		r.stays(webVIP, "lb1", 5*time.Second)
		o := r.options(0, n)
		o.Groups = append(o.Groups, o.Groups[0])
		if err := r.nodes[0].Reload(o); err == nil || err.Error() != `groups "web" and "web": their names have the same hash; rename one` {
			t.Error(err)
		}
		o = r.options(0, n)
		o.Gossip.Listen = addrOf(7)
		if err := r.nodes[0].Reload(o); err != nil || len(r.nodes[0].Snapshot().Problems) != 1 {
			t.Error(err, r.nodes[0].Snapshot().Problems)
		}
	})
}

// Each group has its own holder.
func TestTwoGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, func(i int, o *Options) {
			o.Groups = append(o.Groups, Group{
				Name: "mail", Priority: 100 + 10*i, Addresses: []vip.Want{{Addr: netip.MustParsePrefix(mailVIP + "/32")}},
			})
		})
		r.until(webVIP, "lb1", 6*time.Second)
		r.until(mailVIP, "lb2", 6*time.Second)
		time.Sleep(3 * time.Second)
		r.nodes[1].die()
		r.until(mailVIP, "lb1", 700*time.Millisecond)
		r.stays(webVIP, "lb1", 2*time.Second)
	})
}

// What the holder gives up goes before what it takes, and before anybody is told.
func TestDropComesFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(3 * time.Second)
		r.nodes[0].unplug()
		r.until(webVIP, "lb1 lb2", time.Second)
		healed := time.Now()
		r.nodes[0].plug()
		r.until(webVIP, "lb2", 300*time.Millisecond)
		if got := strings.Join(r.nodes[0].host.took(), ", "); got != "add "+webVIP+", del "+webVIP {
			t.Errorf("lb1 did: %s", got)
		}
		time.Sleep(100 * time.Millisecond)
		if s := r.nodes[1].Snapshot(); len(s.Notes) == 0 {
			t.Errorf("no note of the conflict: %+v", s)
		}
		t.Logf("alone %v after the heal", time.Since(healed))
	})
}

// The kernel doesn't answer: the loop goes on, and the other takes over when
// the lifetime is over.
func TestFrozenKernel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(3 * time.Second)
		r.nodes[0].host.change(func(h *fakeHost) { h.frozen = true })
		time.Sleep(3 * time.Second)
		if g := r.nodes[0].group("web"); g.State != core.Faulty || g.Reason.Code != core.AddressFailed {
			t.Errorf("%+v", g)
		}
		if got := r.holders(webVIP); got != "lb2" {
			t.Errorf("held by %q", got)
		}
		if err := r.nodes[0].Ping(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// The clock of package time stops while a machine is suspended. If the lifetime of
// the addresses has ended meanwhile, another director may hold them.
func TestSuspend(t *testing.T) {
	for pause, want := range map[time.Duration]string{time.Second: "lb1", time.Minute: "lb2"} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t, 2, nil)
			r.until(webVIP, "lb1", 6*time.Second)
			time.Sleep(3 * time.Second)
			r.nodes[0].host.change(func(h *fakeHost) { h.suspended += pause })
			time.Sleep(time.Second)
			if got := r.holders(webVIP); got != want {
				t.Errorf("after %v: held by %q, want %q", pause, got, want)
			}
		})
	}
}

// Directors run for years. Their loops still sleep then, and they still take over.
func TestLongUptime(t *testing.T) {
	both(t, func(t *testing.T, n int) {
		r := newRig(t, n, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		for _, age := range []time.Duration{time.Hour, 30 * 24 * time.Hour, 1000 * 24 * time.Hour} {
			for _, f := range r.nodes {
				f.host.change(func(h *fakeHost) { h.suspended = age })
			}
			time.Sleep(10 * time.Second)
			r.stays(webVIP, "lb1", 5*time.Second)
		}
		r.nodes[0].die()
		r.until(webVIP, "lb2", time.Second)
	})
}

// A kernel that is slow for a moment, as on a starved machine, costs nothing.
func TestKernelSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(3 * time.Second)
		slow := time.Now()
		for range 5 {
			r.nodes[0].host.change(func(h *fakeHost) { h.frozen = true })
			time.Sleep(900 * time.Millisecond)
			r.nodes[0].host.change(func(h *fakeHost) { h.frozen = false })
			time.Sleep(1500 * time.Millisecond)
		}
		if got := r.lan.since(webVIP, slow); len(got) > 0 {
			t.Errorf("moved: %v", got)
		}
	})
}

// The address can't be added: the other one has it.
func TestAddressRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, nil)
		r.nodes[0].host.change(func(h *fakeHost) { h.fail = errors.New("add 192.0.2.100/32 to eth0: no room") })
		r.until(webVIP, "lb2", 6*time.Second)
		if g := r.nodes[0].group("web"); g.State != core.Faulty || !strings.Contains(g.WaitReason.String(), "no room") {
			t.Errorf("%+v", g)
		}
	})
}

// TestForgedClaims: thousands of claims from ever new MAC addresses cause few
// announcements and few lines in the log, on the holder and on the standby.
func TestForgedClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(3 * time.Second)
		announced := func() int {
			r.lan.mu.Lock()
			defer r.lan.mu.Unlock()
			return r.nodes[0].host.announced
		}
		before := announced()
		for i := range 5000 {
			mac := [6]byte{2, 7, 7, 7, byte(i >> 8), byte(i)}
			for _, n := range r.nodes {
				n.host.heard <- vip.Announcement{Interface: "eth0", Addr: netip.MustParseAddr(webVIP), MAC: mac}
			}
			time.Sleep(time.Millisecond)
		}
		if n := announced() - before; n == 0 || n > 60 {
			t.Errorf("%d announcements in 5 s, want 10 a second at most", n)
		}
		for _, n := range r.nodes {
			if lines := strings.Count(n.log.String(), "level=WARN"); lines > 10 {
				t.Errorf("lb%d: %d warnings", n.index+1, lines)
			}
		}
		if notes := strings.Join(r.nodes[0].Snapshot().Notes, "\n"); !strings.Contains(notes, "are the answers forged?") {
			t.Errorf("notes: %s", notes)
		}
		r.stays(webVIP, "lb1", 5*time.Second)
	})
}

// A stranger claims our address: it is defended, and told.
func TestStrangerClaims(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 2, nil)
		r.until(webVIP, "lb1", 6*time.Second)
		time.Sleep(3 * time.Second)
		for range 50 {
			r.nodes[0].host.heard <- vip.Announcement{Interface: "eth0", Addr: netip.MustParseAddr(webVIP), MAC: [6]byte{2, 7, 7, 7, 7, 7}}
		}
		time.Sleep(time.Second)
		if notes := strings.Join(r.nodes[0].Snapshot().Notes, "\n"); !strings.Contains(notes, "02:07:07:07:07:07") {
			t.Errorf("notes: %s", notes)
		}
		r.stays(webVIP, "lb1", 5*time.Second)
		if n := strings.Count(r.nodes[0].log.String(), "level=WARN"); n != 1 {
			t.Errorf("%d warnings", n)
		}
	})
}

package core

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// proxy is a switch that answers probes from its table, for the machine that last announced a group.
type proxy struct {
	on     bool
	traps  bool // it passes no probe on to the machine
	ownMAC bool // it answers with its own MAC address
	table  map[int]*node
}

func (w *world) answerFromTable(traps, ownMAC bool) {
	w.proxy.on, w.proxy.traps, w.proxy.ownMAC = true, traps, ownMAC
}

func (p *proxy) learn(n *node, g int) {
	if p.table == nil {
		p.table = make(map[int]*node)
	}
	p.table[g] = n
}

func (p *proxy) answer(asker *node, g int) (MAC, bool) {
	n := p.table[g]
	switch {
	case !p.on || n == nil || n == asker:
		return MAC{}, false
	case p.ownMAC:
		return MAC{2, 0, 0, 0, 9, 9}, true
	}
	return n.mac, true
}

// reachesKernel is whether n's frames reach another machine that has the addresses.
func (n *node) reachesKernel(to *node, g int) bool {
	if to == n || !to.powered || to.vm || n.w.cutARP[n.i][to.i] {
		return false
	}
	to.expire(g)
	return to.addrs[g].present
}

// pings is whether n gets an answer to a ping. Where messages are lost, all IP packets are.
func (n *node) pings(to *node, g int) bool {
	return n.reachesKernel(to, g) && !n.w.cut[n.i][to.i] && !n.w.cut[to.i][n.i]
}

// askHolder sends a holder query. The probe that goes with it is left out: the worse case.
func (n *node) askHolder(a AskHolder) {
	w, g := n.w, n.group(a.Group)
	for _, to := range w.nodes {
		if to == n || a.MAC != everyone && a.MAC != to.mac || !to.runs() || w.cutARP[n.i][to.i] || !n.shares(a.Interface, to) {
			continue
		}
		if min(w.frames.Float64(), w.frames.Float64()) < w.plan.loss { // the query or its answer
			continue
		}
		in := HolderAnswered{Group: a.Group, Interface: a.Interface, MAC: to.mac}
		if c := to.core.groups[g]; c.state.Holds() {
			in.Lifetime = c.lifetime
		} else if c.adopt {
			in.Lifetime = to.timers.Lifetime
		}
		n.later(ms(3)/2, func() { n.step(in) }) // a process answers later than a kernel
	}
}

func (n *node) examine(a Examine) {
	w, g, in := n.w, n.group(a.Group), Examined{Group: a.Group}
	_, proxied := w.proxy.answer(n, g)
	for _, to := range w.nodes {
		if !n.shares(a.Interface, to) {
			continue
		}
		in.Ping = in.Ping || n.pings(to, g)
		in.Machine = in.Machine || to.mac == a.MAC && n.reachesKernel(to, g) && !(proxied && w.proxy.traps)
	}
	n.later(ms(300), func() { n.step(in) })
}

// hidden is whether n can't tell the kernel of o, whose process doesn't serve, from a switch.
func (w *world) hidden(n, o *node, g int) bool {
	sign, _ := n.core.groups[g].lastSign()
	waited := n.kernelNow()-n.base >= sign+confirmTimeout
	p := n.core.peer(o.name)
	missedReload := p != nil && p.advSeq > 0 && ms(int(p.adv.Interval)) < o.timers.Interval // so it expects the VIPs to have expired
	masked := w.proxy.traps && (w.proxy.ownMAC || w.proxy.table[g] != o)
	cut := w.check.cutAt[n.i][o.i] > w.now-max(pingMemory+examineEvery, o.timers.Lifetime) // so it missed the last renewal
	outlasts := cut || missedReload || o.addrs[g].alone
	return w.check.idleAt[g][o.i] >= w.now-w.plan.timers.Dead-w.plan.timers.Interval && (waited && outlasts || masked)
}

// behindSwitch returns a cluster in which lb1 has been active for some time.
func behindSwitch(t *testing.T, seed uint64, p plan) *world {
	t.Helper()
	p.delay, p.prio = ms(2), [][]int{[]int{110, 100, 90}[:p.n]}
	w := newWorld(seed, p)
	w.log = &strings.Builder{}
	w.check.off = true
	for _, n := range w.nodes {
		n.start()
	}
	w.run(10 * time.Second)
	w.nodes[0].step(Failover{To: "lb1"})
	w.run(w.between(45*time.Second, 46*time.Second)) // until these claims no longer slow down the next
	if !w.nodes[0].live(0) {
		t.Fatalf("lb1 is not active:\n%s", w.log)
	}
	return w
}

// eachSwitch runs f for each profile and each kind of switch.
func eachSwitch(t *testing.T, p plan, f func(t *testing.T, w *world)) {
	for _, profile := range []string{"fast", "standard", "relaxed"} {
		for kind := range 4 {
			traps, ownMAC := kind&1 != 0, kind&2 != 0
			t.Run(fmt.Sprintf("%s,traps=%v,ownMAC=%v", profile, traps, ownMAC), func(t *testing.T) {
				p.timers, _ = Profile(profile)
				w := behindSwitch(t, uint64(kind+1), p)
				w.answerFromTable(traps, ownMAC)
				defer func() {
					if t.Failed() {
						t.Log(w.log)
					}
				}()
				f(t, w)
			})
		}
	}
}

// holdersFor returns who holds the group during d.
func (w *world) holdersFor(d time.Duration) string {
	var o outcome
	o.watch(w, w.now+d)
	return o.String()
}

func TestSwitchAnswersForDeadMachine(t *testing.T) {
	for _, p := range []plan{{n: 2, quorum: Witness, witnesses: 1}, {n: 3, quorum: Majority}} {
		eachSwitch(t, p, func(t *testing.T, w *world) {
			one, two := w.nodes[0], w.nodes[1]
			one.off()
			if got := w.holdersFor(3 * time.Second); got != "nobody → lb2" {
				t.Fatalf("within 3 s: %s", got)
			}
			w.proxy.learn(one, 0) // the entry is static
			if got := w.holdersFor(20 * time.Second); got != "lb2" {
				t.Errorf("afterwards: %s", got)
			}
			if p.n > 2 {
				return
			}
			two.addrs[0].present = false
			two.step(AddressResult{Group: "g1", Result: Lost})
			if got := w.holdersFor(4 * time.Second); got != "nobody → lb2" {
				t.Errorf("after lb2 lost the address: %s", got)
			}
			w.proxy.learn(one, 0)
			two.off()
			two.powered = true
			two.start()
			if got := w.holdersFor(10 * time.Second); got != "nobody → lb2" {
				t.Errorf("after a reboot of lb2: %s", got)
			}
		})
	}
}

func TestSwitchAnswersAndMessagesAreLost(t *testing.T) {
	for _, loss := range []float64{0, 0.3} {
		for _, cut := range [][2]bool{{true, true}, {true, false}, {false, true}} {
			eachSwitch(t, plan{n: 2, quorum: Witness, witnesses: 1, loss: loss}, func(t *testing.T, w *world) {
				one, two := w.nodes[0], w.nodes[1]
				w.cut[0][1], w.cut[1][0] = cut[0], cut[1]
				if got := w.holdersFor(30 * time.Second); got != "lb1" {
					t.Fatalf("loss %v, cut %v: %s", loss, cut, got)
				}
				if why := two.core.groups[0].waitReason.String(); cut[0] && !strings.Contains(why, "it confirms") {
					t.Errorf("lb2 waits because: %s", why)
				}
				if !cut[0] {
					return
				}
				one.kill()
				w.after(ms(800), one.start)
				if got := w.holdersFor(10 * time.Second); got != "(kernel) → lb1" {
					t.Fatalf("loss %v, cut %v, restart of lb1: %s", loss, cut, got)
				}
				two.kill()
				two.start()
				if got := w.holdersFor(20 * time.Second); got != "lb1" {
					t.Fatalf("loss %v, cut %v, restart of lb2: %s", loss, cut, got)
				}
				one.off()
				if got := w.holdersFor(6 * time.Second); got != "nobody → lb2" {
					t.Errorf("loss %v, cut %v, lb1 died: %s", loss, cut, got)
				}
			})
		}
	}
}

// While a standby is cut off or stands still, it can't get a confirmation. The first ARP answer afterwards proves nothing.
func TestStandbyReturnsBehindSwitch(t *testing.T) {
	for name, away := range map[string]func(w *world) (end func()){
		"cut off": func(w *world) func() {
			w.split(func(i int) bool { return i == 1 }, false)
			return func() { w.heal(); w.cut[0][1] = true }
		},
		"frozen": func(w *world) func() {
			w.cut[0][1] = true
			w.run(w.now + w.plan.timers.Suspect + w.plan.timers.Interval)
			return w.nodes[1].freeze()
		},
	} {
		eachSwitch(t, plan{n: 2, quorum: Witness, witnesses: 1}, func(t *testing.T, w *world) {
			for range 20 {
				w.after(w.between(5*time.Second, 6*time.Second), away(w))
				if got := w.holdersFor(10 * time.Second); got != "lb1" {
					t.Fatalf("%s: %s", name, got)
				}
			}
		})
	}
}

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"time"
)

// workload is one kind of traffic at one rate.
type workload struct {
	name     string
	exchange exchange
	rate     int     // exchanges a second
	rounds   int     // of ipvsd's periodic work; several even out its garbage collections
	goal     float64 // the highest ratio to keepalived; 0: none
}

// Packets and queries come as fast as the packets of 2,000 connections a second with dr.
var (
	plainWorkloads = []workload{
		{"a packet", laterPacket, 12_000, 1, 0},
		{"a connection", shortConnection, 2000, 2, 1.10},
		{"a connection", shortConnection, 6000, 1, 1.10},
		{"a UDP query", udpQuery, 12_000, 1, 1.15},
	}
	firewallWorkloads = []workload{
		{"a connection", shortConnection, 2000, 2, 1.15},
		{"a connection", shortConnection, 6000, 1, 1.15},
	}
)

// usage is instructions. On the fast machine of debian-kernel, each takes a nanosecond.
type usage struct {
	machine float64 // without the standby
	daemon  float64 // the active director's processes
	standby float64 // its processes and its kernel's backup daemon
}

func (u usage) minus(v usage) usage {
	return usage{u.machine - v.machine, u.daemon - v.daemon, u.standby - v.standby}
}

func (u usage) times(f float64) usage { return usage{u.machine * f, u.daemon * f, u.standby * f} }

// cost is what one exchange of a workload needs, and how many of its packets arrive.
type cost struct {
	usage
	arrived float64
}

// forwardingMethod is "dr" or "nat".
type forwardingMethod string

// bench compares the instructions of the active machine, kernel and daemon, in ipvsd's pair and in keepalived's.
// It subtracts the idle machine and the cost of sending and dropping the frames. One pass through veth and the bridge
// remains, in place of a network card's driver. No entry expires meanwhile.
func (m forwardingMethod) bench(b *bench) {
	// This program's garbage collector and khugepaged would add millions of instructions at random.
	debug.SetGCPercent(-1)
	b.stage.must(os.WriteFile("/sys/kernel/mm/transparent_hugepage/enabled", []byte("never"), 0))
	floors := map[string]cost{}
	for i, c := range m.costs(b, nil, false, plainWorkloads) {
		floors[plainWorkloads[i].String()] = c
	}
	for _, firewall := range []bool{false, true} {
		workloads := plainWorkloads
		if firewall {
			workloads = firewallWorkloads
		}
		peers := m.costs(b, &kind{name: "keepalived", advert: "1"}, firewall, workloads)
		for i, ours := range m.costs(b, &kind{name: "ipvsd"}, firewall, workloads) {
			m.report(b, workloads[i], firewall, ours, peers[i], floors[workloads[i].String()])
		}
	}
}

func (w workload) String() string {
	return fmt.Sprintf("%s, %s a second", w.name, withComma(float64(w.rate)))
}

// span returns how long to measure a kind of pair, or the sender alone. Steady work needs little time.
func (w workload) span(k *kind) time.Duration {
	const round = 2 * time.Second // also the interval of the checks
	switch {
	case k == nil:
		return time.Second
	case k.ours():
		return time.Duration(w.rounds) * round
	}
	return round
}

func (m forwardingMethod) report(b *bench, w workload, firewall bool, ours, peer, floor cost) {
	whole, peerWhole := ours.machine-floor.machine, peer.machine-floor.machine
	what, our, their := fmt.Sprintf("`%s`, %s", m, w), whole, peerWhole
	if firewall {
		rate := withComma(float64(w.rate))
		what = fmt.Sprintf("`%s` with a firewall, a packet that arrives, %s connections a second", m, rate)
		our, their = whole/ours.arrived, peerWhole/peer.arrived
	} else if peer.arrived < 0.99*floor.arrived {
		b.stage.Fatalf("%s: keepalived forwards %.2f packets, want %.2f", w, peer.arrived, floor.arrived)
	}
	if ours.arrived < 0.99*floor.arrived {
		b.stage.Fatalf("%s: ipvsd forwards %.2f packets, want %.2f", w, ours.arrived, floor.arrived)
	}
	r := row{what: what, ours: withComma(our), peer: "keepalived " + withComma(their), ratio: our / their}
	if w.goal > 0 {
		r.bar, r.pass = fmt.Sprintf("≤ %.2f ×", w.goal), r.ratio <= w.goal
	}
	b.report.row(r)
	const details = "%s, %s: %.0f, of which the daemon %.0f; the standby %.0f; %.2f packets arrive"
	b.report.note(details, w.name, "ipvsd", whole, ours.daemon, ours.standby, ours.arrived)
	b.report.note(details, w.name, "keepalived", peerWhole, peer.daemon, peer.standby, peer.arrived)
}

// costs measures the workloads with a new pair. Without a kind, it measures the sender alone.
func (m forwardingMethod) costs(outer *bench, k *kind, firewall bool, workloads []workload) (costs []cost) {
	b := &bench{options: outer.options, report: outer.report, stage: &stage{}}
	defer b.stage.strike() // so that no entries are left to expire
	p := b.busyPair(string(m))
	if k != nil {
		p.start(*k, firewall)
	}
	idle, idleTime := p.use(func() { time.Sleep(20 * time.Second) })

	const warmUp = time.Second / 4
	b.stage.must(p.sender.send(openConnection, knownClients, knownClients))
	if k != nil && k.ours() {
		b.stage.must(p.sender.send(laterPacket, 48_000, 12_000)) // until it has noticed the load
	}
	for _, w := range workloads {
		span := w.span(k)
		within := func(d time.Duration) int { return int(float64(w.rate) * d.Seconds()) }
		b.stage.must(p.sender.send(w.exchange, within(warmUp), w.rate))
		n, before := within(span), p.arrived()
		used, took := p.use(func() { b.stage.must(p.sender.send(w.exchange, n, w.rate)) })
		if took > span+span/20 {
			b.report.note("%s: the machine was overloaded, and needed %s for the traffic of %s", w, took, span)
		}
		each := used.minus(idle.times(quotient(took, idleTime))).times(1 / float64(n))
		costs = append(costs, cost{each, float64(p.arrived()-before) / float64(n)})
		b.tell("%s: %.0f instructions with the sender, daemon %.0f, standby %.0f", w, each.machine, each.daemon, each.standby)
	}
	return costs
}

// use returns the instructions that ran during f, and how long it took.
func (p *busyPair) use(f func()) (usage, time.Duration) {
	before := p.directorsUsage()
	idle, began := p.b.idleTime(), time.Now()
	f()
	took := time.Since(began)
	busy := took - (p.b.idleTime() - idle)
	used := p.directorsUsage().minus(before)
	used.machine = float64(busy) - used.standby
	return used, took
}

func (p *busyPair) directorsUsage() usage {
	if p.active == nil {
		return usage{}
	}
	return usage{
		daemon:  float64(p.active.onProcessor()),
		standby: float64(p.standby.onProcessor() + onProcessor(newestBackupDaemon())),
	}
}

func (l *director) onProcessor() time.Duration {
	if l.conntrackd == nil {
		return onProcessor(l.proc.PID())
	}
	return onProcessor(l.proc.PID()) + onProcessor(l.conntrackd.PID())
}

// newestBackupDaemon returns the kernel thread of the backup daemon in the newest namespace that has one.
func newestBackupDaemon() (pid int) {
	names, _ := filepath.Glob("/proc/[0-9]*/comm")
	newest := -1
	for _, name := range names {
		comm, _ := os.ReadFile(name) // the process may have ended
		var namespace int
		if _, err := fmt.Sscanf(string(comm), "ipvs-b:%d", &namespace); err == nil && namespace > newest {
			newest = namespace
			_, _ = fmt.Sscanf(name, "/proc/%d", &pid) // by the pattern
		}
	}
	return pid
}

// idleTime returns how long the first processor has been idle, to the nanosecond.
func (b *bench) idleTime() (idle time.Duration) {
	text, err := os.ReadFile("/proc/timer_list")
	b.stage.must(err)
	_, rest, _ := strings.Cut(string(text), ".idle_sleeptime :")
	_, err = fmt.Sscan(rest, &idle)
	b.stage.must(err)
	return idle
}

// withComma prints a number below a million with a comma, rounded to tens.
func withComma(f float64) string {
	n := int(f+5) / 10 * 10
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%d,%03d", n/1000, n%1000)
}

package core

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	lastingLimit = 15 * time.Second // after the last event, until clients must be served
	lastingCalm  = 10 * time.Second // after that, nothing may move
	noticed      = 5 * time.Second  // until all directors know of a fault
	vainTry      = 8 * time.Second  // until a second standby has got a group and returned it; see worthTrying
)

// damage is a fault of one machine that stays until it is repaired.
type damage struct {
	name  string
	begin func(n *node) (repair func())
}

func setUntilRepair(flag *bool) func() {
	*flag = true
	return func() { *flag = false }
}

var (
	noGateway   = damage{"no gateway", func(n *node) func() { return setUntilRepair(&n.noGateway) }}
	noServers   = damage{"no real servers", func(n *node) func() { return setUntilRepair(&n.noServers) }}
	blockedPort = damage{"cluster's port blocked", func(n *node) func() { return setUntilRepair(&n.blocked) }}

	// An operator can move a group to a director with one of these.
	softDamages = []damage{
		{"failed track", func(n *node) func() { return n.trouble(func(on bool) { n.weight = map[bool]int{true: 50}[on] }) }},
		noGateway,
		noServers,
		{"only one witness", func(n *node) func() { return setUntilRepair(&n.oneWitness) }},
	}
	hardDamages = []damage{
		{"power off", func(n *node) func() { n.off(); return func() { n.powered = true; n.start() } }},
		{"kill", func(n *node) func() { n.kill(); return n.start }},
		{"clean stop", func(n *node) func() { n.later(0, func() { n.step(Stop{}) }); return n.start }},
		{"SIGSTOP", (*node).freeze},
		{"hard fault", func(n *node) func() { return n.trouble(func(on bool) { n.fault = on }) }},
		{"route lost", (*node).loseRoute},
		blockedPort,
	}
)

func silentPort(port int) damage {
	return damage{portNames[port] + " silent", func(n *node) func() { return setUntilRepair(&n.silent[port]) }}
}

// history is a schedule in which most faults stay.
type history struct {
	*farm
	repairs  []func()
	accepted map[*node]bool // at a failover, the director had a soft damage that another one didn't have
}

// change lets something happen to a machine.
func (h *history) change(what string, n *node, do func()) {
	w := h.w
	w.logf("-- %s: %s", n.name, what)
	w.check.touch(w)
	do()
	w.rewire()
	blind := n.noServers || !n.forwards(w.plan.serverPort)
	h.blind[n.i] = [2]bool{blind, blind}
	w.check.see(w)
}

func (h *history) harm(d damage, n *node) {
	h.change(d.name, n, func() {
		repair := d.begin(n)
		h.repairs = append(h.repairs, func() { h.change(d.name+" is repaired", n, repair) })
	})
}

// repairOne repairs one damage of one machine.
func (h *history) repairOne() {
	if len(h.repairs) > 0 {
		i := h.w.rng.IntN(len(h.repairs))
		h.repairs[i]()
		h.repairs = slices.Delete(h.repairs, i, i+1)
	}
}

// failover is the attempt of an operator who has seen the faults.
func (h *history) failover() {
	w := h.w
	w.run(w.now + noticed)
	for _, n := range w.nodes {
		for _, o := range w.nodes {
			worse := n.weight > o.weight || w.gwDown[n.i] && !w.gwDown[o.i] || h.serves(n.i) < h.serves(o.i)
			h.accepted[n] = h.accepted[n] || worse
		}
	}
	n := w.any()
	h.change("failover", n, func() { n.command(Failover{Force: w.rng.IntN(2) == 0}) })
	w.run(w.now + noticed)
}

// event damages one director or all. An operator may then try a failover, a restart, and one repair.
func (h *history) event(damages []damage) {
	w := h.w
	d, victims := damages[w.rng.IntN(len(damages))], []*node{w.holder()}
	if w.rng.IntN(3) == 0 {
		victims = w.nodes
	}
	for _, n := range victims {
		h.harm(d, n)
		w.run(w.now + w.between(0, ms(500)))
	}
	if w.rng.IntN(3) == 0 {
		h.failover()
	}
	w.pause()
	if n := w.any(); w.rng.IntN(4) == 0 {
		h.change("restart", n, n.restart)
	}
	w.run(w.now + w.between(0, 8*time.Second))
	if w.rng.IntN(2) == 0 {
		h.repairOne()
		w.pause()
	}
}

// intact reports whether n would serve clients.
func (h *history) intact(n *node) bool {
	healthy := !n.fault && n.weight == 0 && n.loss == ""
	return n.runs() && healthy && !h.w.gwDown[n.i] && h.serves(n.i) != 0
}

func (w *world) talk(a, b *node) bool {
	return a.runs() && b.runs() && !w.cut[a.i][b.i] && !w.cut[b.i][a.i]
}

// permitted reports whether the quorum lets an intact director hold a group.
func (w *world) permitted(n *node) bool {
	votes := 0
	for _, o := range w.nodes {
		if w.talk(n, o) {
			votes++
		}
	}
	return w.plan.quorum != Majority || votes > w.plan.n/2
}

// mayKeep reports whether a damaged director may keep a group although another one is intact.
func (h *history) mayKeep(n, intact *node, g int) bool {
	w := h.w
	if !n.live(g) {
		return false
	}
	if h.accepted[n] && n.core.groups[g].pinned {
		return true
	}
	witnessed := w.gwDown[n.i] && w.plan.witnesses > 0 && w.plan.quorum != None
	blind := h.serves(n.i) == 0
	reported := w.talk(n, intact) && (n.weight > 0 || n.loss != "")
	return !witnessed && !blind && !reported && !n.fault
}

// outage returns why clients of a group fail although a director could serve them, or "".
func (h *history) outage(g int) string {
	w, why := h.w, ""
	for _, able := range w.nodes {
		if !h.intact(able) || !w.permitted(able) {
			continue
		}
		held := false
		for _, n := range w.nodes {
			unknown := w.cutARP[able.i][n.i] && !w.talk(able, n)
			if !n.answers(g) || unknown {
				continue
			}
			held = true
			if !h.intact(n) && !h.mayKeep(n, able, g) {
				why = fmt.Sprintf("%s keeps %s, and %s could serve", n.name, w.groups[g], able.name)
			}
		}
		if !held {
			why = fmt.Sprintf("no director serves %s, and %s could", w.groups[g], able.name)
		}
	}
	return why
}

func (h *history) expectService() {
	for g := range h.w.groups {
		if why := h.outage(g); why != "" {
			h.w.check.fail(h.w, "%s", why)
		}
	}
}

// inTurn damages one director after the other, and repairs each before the next.
func (h *history) inTurn(damages []damage) {
	w := h.w
	d := damages[w.rng.IntN(len(damages))]
	for range 2 + w.rng.IntN(8) {
		h.harm(d, w.holder())
		w.run(w.now + w.between(time.Second, lastingLimit))
		h.repairOne()
		w.run(w.now + w.between(0, noticed))
	}
	h.harm(d, w.holder())
}

// vainFailover damages all directors alike. The operator tries a failover, and then repairs one of them.
func (h *history) vainFailover() {
	w := h.w
	d := softDamages[w.rng.IntN(len(softDamages))]
	for _, n := range w.nodes {
		h.harm(d, n)
	}
	h.failover()
	switch n := w.any(); w.rng.IntN(3) {
	case 0:
		h.change("restart", n, n.restart)
	case 1:
		h.change(blockedPort.name, n, func() { n.blocked = true })
	}
	w.pause()
	h.repairOne()
}

// withoutEvidence cuts the messages, and then lets all directors or a standby lose something. That must move nothing.
func (h *history) withoutEvidence() {
	w := h.w
	holds := func(n *node) bool { return slices.ContainsFunc(n.addrs, func(a addr) bool { return a.present }) }
	standbys := slices.DeleteFunc(slices.Clone(w.nodes), holds)
	if len(standbys) == 0 || w.plan.isolated { // DropIsolated needs no evidence
		return
	}
	victims := w.nodes
	if w.rng.IntN(2) == 0 {
		victims = standbys
	}
	w.check.calm = true
	h.harm(blockedPort, standbys[0])
	d := []damage{noGateway, noServers}[w.rng.IntN(2)]
	for _, n := range victims {
		h.harm(d, n)
	}
	w.run(w.now + w.between(time.Second, lastingLimit))
	for _, repair := range h.repairs[1:] {
		repair()
	}
}

// lastingSchedule returns what was violated.
func lastingSchedule(w *world, damages []damage) string {
	h := &history{farm: newFarm(w), accepted: map[*node]bool{}}
	h.tracks = true
	for _, n := range w.nodes {
		n.sure = w.seed%2 == 0
		w.at(w.between(0, ms(800)), n.start)
	}
	w.run(warmup)
	w.rest()
	if w.rng.IntN(5) == 0 {
		w.logf("-- the switch answers from its table")
		w.answerFromTable(false, false)
	}
	switch w.rng.IntN(8) {
	case 0:
		h.inTurn(damages)
	case 1:
		h.withoutEvidence()
	case 2:
		h.vainFailover()
	default:
		for range 1 + w.rng.IntN(3) {
			h.event(damages)
		}
	}
	w.logf("-- nothing more is repaired")
	if slices.ContainsFunc(w.nodes, (*node).keepsLongLifetime) {
		w.run(w.now + w.overlapLimit(&overlapAlone))
	}
	w.run(w.now + lastingLimit)
	if w.plan.n > 2 && !slices.ContainsFunc(w.nodes, h.intact) {
		w.run(w.now + vainTry)
	}
	w.check.calm = !slices.ContainsFunc(w.nodes, (*node).delaysVainClaim)
	for end := w.now + lastingCalm; w.now < end && w.check.failed == ""; w.run(w.now + time.Second) {
		h.expectService()
	}
	return w.check.failed
}

// delaysVainClaim reports whether a cut-off director without a quorum has yet to claim a group, because it took over too often.
func (n *node) delaysVainClaim() bool {
	if n.w.plan.quorum != None || !n.runs() || !n.silent[outer] {
		return false
	}
	return slices.ContainsFunc(n.core.groups, func(g *group) bool { return g.waitReason.Code == HolderSilent })
}

// keepsLongLifetime reports whether only the kernel serves a VIP of a process that knew of no other director.
func (n *node) keepsLongLifetime() bool {
	for g, a := range n.addrs {
		if a.alone && n.answers(g) && !n.live(g) {
			return true
		}
	}
	return false
}

// lastingPlan has no heavy loss, with which a director may be too late by chance.
func lastingPlan(seed uint64) plan {
	p := planOf(seed)
	p.n = min(p.n, 3)
	p.profiles, p.replay = nil, false
	if p.loss > 0.02 {
		p.loss = 0
	}
	if seed%5 < 2 { // the usual pair
		p.n, p.quorum = 2, Witness
	}
	if seed%7 > 0 {
		p.witnesses = max(p.witnesses, 1)
	}
	return p
}

func runLasting(t *testing.T, planFor func(seed uint64) plan, damages []damage) {
	t.Parallel()
	first, runs := simFirst(), uint64(max(*simRuns/10, 200))
	if !fullSize() {
		runs = 20
	}
	if *simSeed != 0 {
		first, runs = *simSeed, 1
	}
	failures := 0
	for seed := first; seed < first+runs && failures < *simFailures; seed++ {
		w := newWorld(seed, planFor(seed))
		if *simSeed != 0 {
			w.log = &strings.Builder{}
		}
		if failed := lastingSchedule(w, damages); failed != "" {
			failures++
			t.Errorf("seed %d (%s): %s\n\tgo test ./cluster/core -run %s -sim.seed=%[1]d\n%[5]v", seed, w.plan, failed, t.Name(), w.log)
		}
	}
}

// TestLastingSchedules has faults that are never repaired, or only on one director.
func TestLastingSchedules(t *testing.T) {
	runLasting(t, lastingPlan, slices.Concat(softDamages, softDamages, hardDamages, []damage{silentPort(outer)}))
}

// TestNetworkSchedules has the same in farms with two networks, whose ports go silent but keep their carrier.
func TestNetworkSchedules(t *testing.T) {
	ports := slices.Repeat([]damage{silentPort(outer), silentPort(inner)}, 8)
	runLasting(t, func(seed uint64) plan {
		p := lastingPlan(seed)
		p.serverPort, p.clusterPort = inner, int(seed%3)
		if p.quorum == None {
			p.n = 2 // of three, two can hold on different networks, and without witnesses neither makes room for the third
		}
		return p
	}, slices.Concat(ports, softDamages, hardDamages, []damage{silentPort(cable)}))
}

package core

import (
	"testing"
	"time"
)

// The holder is silent, its VIP doesn't answer, and answers without a signature arrive.
func TestUnsignedAnswers(t *testing.T) {
	stranger, holderMAC := MAC{2, 9}, MAC{2, 0, 0, 0, 0, '2'}
	for name, from := range map[string]MAC{"from a stranger": stranger, "from the holder's address": holderMAC} {
		r := newRig(t, Config{Directors: 2})
		holder := r.peer("lb2").holds(1)
		r.run(5 * time.Second)
		holder.silent = true
		for range 100 {
			r.run(ms(10))
			r.step(HolderAnswered{Group: "web", Interface: "eth0", MAC: from, Lifetime: 2 * time.Second, Unsigned: true})
		}
		if r.state() != Active {
			t.Errorf("%s: state %s, want %s", name, r.state(), Active)
		}
	}
}

// These are the events of the schedule that had the seed 1798699185003360. lb1 has never heard lb2 as the holder, and
// probes the two groups in turn.
func TestFrozenHolderThatWasNeverHeard(t *testing.T) {
	w := newWorld(1, plan{n: 2, quorum: Witness, witnesses: 1, timers: Standard, delay: ms(2), prio: [][]int{{120, 100}, {110, 100}}})
	one, two := w.nodes[0], w.nodes[1]
	w.at(ms(64), one.start)
	w.at(ms(277), two.start)
	w.run(ms(7280))
	w.at(ms(10409), one.loseAddress())
	w.run(ms(9292))
	two.freeze()
	two.addrs[0].until, two.addrs[1].until = ms(12700), ms(11499)
	w.run(ms(14250))
	if w.check.failed != "" {
		t.Fatal(w.check.failed)
	}
	if !one.live(0) {
		t.Errorf("lb1 after the VIPs of lb2 have expired: got %s, want active", one.core.groups[0].state)
	}
}

package core

import (
	"testing"
	"time"
)

// The holder is silent, its VIP doesn't answer, and answers without a signature arrive.
func TestUnsignedAnswers(t *testing.T) {
	stranger, holderMAC := MAC{2, 9}, MAC{2, 0, 0, 0, 0, '2'}
	for name, tt := range map[string]struct {
		flags Flags
		from  MAC
		want  State
	}{
		"from a holder that can't sign":      {AnswersQueries, holderMAC, Suspect},
		"from a stranger beside that holder": {AnswersQueries, stranger, Active},
		"for a holder that signs":            {AnswersQueries | SignsAnswers, holderMAC, Active},
		"for a holder that never answers":    {0, holderMAC, Active},
	} {
		r := newRig(t, Config{Directors: 2})
		holder := r.peer("lb2").holds(1)
		holder.flags = tt.flags
		r.run(5 * time.Second)
		holder.silent = true
		for range 100 {
			r.run(ms(10))
			r.step(HolderAnswered{Group: "web", Interface: "eth0", MAC: tt.from, Lifetime: 2 * time.Second, Unsigned: true})
		}
		if r.state() != tt.want {
			t.Errorf("%s: state %s, want %s", name, r.state(), tt.want)
		}
	}
}

package peers

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/ipvsd/ipvsd/cluster/gossip"
)

// echo is a director that replies with a fixed text, or not at all.
type echo struct{ got, reply string }

func (e *echo) Request(ctx context.Context, _ string, question []byte) ([]byte, error) {
	e.got = string(question)
	if e.reply == "" {
		<-ctx.Done()
	}
	return []byte(e.reply), ctx.Err()
}

// TestBytes keeps what the releases send and expect.
func TestBytes(t *testing.T) {
	for _, c := range []struct {
		topic       Topic
		sent, reply string
		err         error
	}{
		{Abilities, "a1", "2", nil},
		{Rollout, "f1", "f2", nil},
		{Moves, "m1", "2", nil},
		{Overrides, "o1", "o2", nil},
		{Problems, "p1", "2", nil},
		{Writers, "w1", "2", nil},
		{Overrides, "o1", "f2", gossip.ErrUnreadable},
		{Moves, "m1", "{", gossip.ErrUnreadable},
		{Writers, "w1", "", context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			other, answer := &echo{reply: c.reply}, 0
			err := c.topic.AskJSON(t.Context(), other, "lb2", 1, &answer)
			if other.got != c.sent || err != c.err || (answer == 2) != (err == nil) {
				t.Errorf("%+v: sent %q, got %d and %v", c, other.got, answer, err)
			}
		})
	}
}

package problems

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

// A director is alive as soon as its advert arrives, but requests to it fail until gossip knows it, too.
func TestJoiningDirectorIsAskedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Exchange{Peers: notJoined{}}
		if s := problemsVia(c); len(s.Notices) != 1 || s.Notices[0].Code != "problems_unknown" {
			t.Errorf("before it has joined, the notices are %v", s.Notices)
		}
		other := &Exchange{Own: func() []status.Problem { return []status.Problem{{Code: "real_down"}} }}
		c.Peers = onePeer{other.Answer}
		if s := problemsVia(c); len(s.Problems) != 1 {
			t.Errorf("after it has joined, the problems are %v", s.Problems)
		}
	})
}

func TestStartingDirectorIsAskedAgain(t *testing.T) {
	for code, want := range map[string]bool{"real_unknown": true, "real_down": false} {
		o := otherProblems{list: problemPage{Problems: []status.Problem{{Code: code}}}, asked: time.Now().Add(time.Hour)}
		if _, due := o.get(); due != want {
			t.Errorf("%s: due is %v", code, due)
		}
	}
}

type notJoined struct{}

func (notJoined) Request(context.Context, string, []byte) ([]byte, error) {
	return nil, errors.New("never seen")
}

package rollout

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload"
)

func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestMalformedRequestsGetNoReply(t *testing.T) {
	s := &server{}
	for name, question := range map[string][]byte{
		"only the topic":     {MsgRollout},
		"a short step":       {MsgRollout, msgStep, 0},
		"a short report":     {MsgRollout, msgReport, 0},
		"an unknown request": append([]byte{MsgRollout, '?'}, make([]byte, partHead)...),
	} {
		wantEqual(t, name, string(s.answer(t.Context(), slices.Clip(question))), "")
	}
}

func TestPartsOfAStep(t *testing.T) {
	s := &server{steps: make(chan []byte, 1)}
	send := func(sum string, offset int, part string) int { return s.receive(sum, 4, offset, []byte(part)).Next }
	wantEqual(t, "the first part", send("one", 0, "ab"), 2)
	wantEqual(t, "the same again", send("one", 0, "ab"), 2)
	wantEqual(t, "too much", send("one", 2, "cde"), 2)
	wantEqual(t, "the last part", send("one", 2, "cd"), 4)
	wantEqual(t, "while the step runs", send("one", 4, ""), 4)
	wantEqual(t, "the step", string(<-s.steps), "abcd")
}

func TestPartsOfAReport(t *testing.T) {
	s := &server{sum: "one", report: []byte("abcd")}
	wantEqual(t, "the rest", string(s.reportPart("one", 2)), "cd")
	wantEqual(t, "beyond its end", string(s.reportPart("one", 5)), "")
	wantEqual(t, "of an earlier step", string(s.reportPart("two", 0)), "")
}

func TestUnreadableSteps(t *testing.T) {
	for name, step := range map[string]any{
		"no sender":    stepRequest{Step: reload.Step{Change: "c"}},
		"a wrong type": map[string]any{"change": "c", "from": "lb2", "force": "yes"},
	} {
		packed, err := pack(step)
		if err != nil {
			t.Fatal(err)
		}
		got := new(server).do(t.Context(), packed).Error
		wantEqual(t, name, strings.HasPrefix(got, "unreadable request"), true)
	}
}

// fixedPeer is a director that always gives the same reply.
type fixedPeer string

func (fixedPeer) Peers() []override.Peer { return []override.Peer{{Name: "lb2", Alive: true}} }

func (fixedPeer) HandleRequests(byte, func(context.Context, []byte) []byte) {}

func (p fixedPeer) Request(ctx context.Context, _ string, _ []byte) ([]byte, error) {
	time.Sleep(time.Millisecond)
	return []byte(p), ctx.Err()
}

func askFixedPeer(t *testing.T, reply string, ask func(context.Context, *Rollout)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		ask(ctx, New(Options{Peers: fixedPeer(reply), Log: slog.New(slog.DiscardHandler)}))
	})
}

func TestUnreadableReplies(t *testing.T) {
	for _, reply := range []string{"x", "f{", `f{"next":-1}`, `f{"next":100000}`} {
		askFixedPeer(t, reply, func(ctx context.Context, r *Rollout) {
			if _, err := r.request(ctx, "lb2", reload.Step{}); !errors.Is(err, gossip.ErrUnreadable) {
				t.Errorf("%s: got %v, want %v", reply, err, gossip.ErrUnreadable)
			}
		})
	}
}

func TestMissingReportDelaysNothing(t *testing.T) {
	askFixedPeer(t, "f", func(ctx context.Context, r *Rollout) {
		wantEqual(t, "unknown", r.fetchReport(ctx, "lb2", stepReply{Report: 10}).Unknown, true)
		wantEqual(t, "the error of the context", ctx.Err(), nil)
	})
}

func TestTooLargeFiles(t *testing.T) {
	var random []byte
	for len(random) < 2*maxSent {
		random = append(random, rand.Text()...)
	}
	for name, text := range map[string][]byte{"compressed": random, "plain": slices.Repeat([]byte{'#'}, MaxText+1)} {
		askFixedPeer(t, "x", func(ctx context.Context, r *Rollout) {
			_, err := r.request(ctx, "lb2", reload.Step{Text: text})
			wantEqual(t, name, strings.Contains(fmt.Sprint(err), "too large"), true)
		})
	}
}

func TestWhatAnotherStateMeans(t *testing.T) {
	now := time.Now()
	trial := reload.State{File: "new", Change: "c", Deadline: now}
	expired := reload.State{File: "old", Rejected: "new", Expired: true}
	for _, tt := range []struct {
		name         string
		mine, theirs reload.State
		step         reload.Action
		undo         bool
		note         string
	}{
		{name: "the same trial", mine: trial, theirs: trial},
		{
			name: "kept there", mine: trial, theirs: reload.State{Ended: "c", Kept: true}, step: reload.Keep,
			note: "does not have",
		},
		{
			name: "restored there", mine: trial, theirs: reload.State{Ended: "c"}, step: reload.Restore,
			note: "does not have",
		},
		{
			name: "an earlier change was kept", mine: trial, theirs: reload.State{Ended: "b", Kept: true},
			note: "does not have",
		},
		{
			name: "another trial", mine: trial, theirs: reload.State{Change: "d", Deadline: now.Add(time.Hour)},
			note: "does not have",
		},
		{
			name: "confirmed meanwhile", mine: expired, theirs: reload.State{File: "new"}, undo: true,
			note: "this director has rolled back",
		},
		{
			name: "rolled back on purpose", mine: reload.State{File: "old", Rejected: "new"},
			theirs: reload.State{File: "new"}, note: "this director has rolled back",
		},
		{name: "a third file", mine: expired, theirs: reload.State{File: "third"}},
		{name: "on trial again there", mine: expired, theirs: trial},
		{
			name: "the same file was tried", mine: reload.State{File: "old", Rejected: "old", Expired: true},
			theirs: reload.State{File: "old"},
		},
	} {
		step, _ := follow(tt.mine, tt.theirs)
		wantEqual(t, tt.name+": step", step.Do, tt.step)
		wantEqual(t, tt.name+": undo", missedConfirmation(tt.mine, tt.theirs), tt.undo)
		note := difference(tt.mine, tt.theirs, "lb2")
		wantEqual(t, tt.name+": "+note, strings.Contains(note, tt.note), true)
		wantEqual(t, tt.name+": has a note", note != "", tt.note != "")
	}
}

func TestFileThatFailsHereIsNotSent(t *testing.T) {
	withDirectors(t, func(net *network) {
		one := net.nodes["lb1"]
		a, err := one.files.Apply(net.t.Context(), Request{Text: one.text("typo = 1\n"), UID: os.Getuid()})
		if err != nil {
			net.t.Fatal(err)
		}
		wantEqual(net.t, a.Error, strings.Contains(a.Error, "typo"), true)
		wantEqual(net.t, "directors in the result", len(a.Directors), 0)
	})
}

func TestRepeatedApplyLogsOnlyFailures(t *testing.T) {
	for rest, want := range map[string]bool{newFile: false, "typo = 1\n": true} {
		withDirectors(t, func(net *network) {
			one := net.nodes["lb1"]
			one.files.again <- Request{Text: one.text(rest), UID: os.Getuid()}
			time.Sleep(time.Minute)
			synctest.Wait()
			wantEqual(net.t, rest, strings.Contains(one.log.String(), "failed again"), want)
		})
	}
}

func TestDirectorsAgree(t *testing.T) {
	kept, trial := reload.State{File: "new"}, reload.State{File: "new", Change: "c"}
	wantEqual(t, "the same file", agree(kept, kept), true)
	wantEqual(t, "another file", agree(kept, reload.State{File: "old"}), false)
	wantEqual(t, "on trial here", agree(trial, kept), false)
	wantEqual(t, "on trial there", agree(kept, trial), false)
}

package override

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

// member is a director of a pair. Its fields may change only while all goroutines of the bubble wait.
type member struct {
	*testDirector
	r     *Replicator
	other *member

	mu        sync.Mutex
	peers     []Peer
	questions []string
	// intercept may answer in place of the other director.
	intercept func(question string) ([]byte, error)
}

func (m *member) Peers() []Peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.peers)
}

func (*member) HandleRequests(byte, func(context.Context, []byte) []byte) {}

func (m *member) Request(ctx context.Context, _ string, question []byte) ([]byte, error) {
	m.mu.Lock()
	m.questions = append(m.questions, string(question[1:]))
	m.mu.Unlock()
	if m.intercept != nil {
		if reply, err := m.intercept(string(question[1:])); reply != nil || err != nil {
			return reply, err
		}
	}
	return m.other.r.answer(ctx, question), nil
}

// asked counts the requests that begin with some bytes.
func (m *member) asked(head ...byte) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, q := range m.questions {
		if strings.HasPrefix(q, string(head)) {
			n++
		}
	}
	return n
}

var errLost = errors.New("the message is lost")

// lose lets the nth request that begins with some bytes fail, counting from 1.
func (m *member) lose(nth int, head ...byte) {
	m.intercept = func(q string) ([]byte, error) {
		if strings.HasPrefix(q, string(head)) && m.asked(head...) == nth {
			return nil, errLost
		}
		return nil, nil
	}
}

// withPair runs a test with two directors, whose real servers are 10.0.0.1 and 10.0.0.2.
func withPair(t *testing.T, test func(t *testing.T, lb1, lb2 *member)) {
	synctest.Test(t, func(t *testing.T) {
		lb1, lb2 := &member{peers: []Peer{{"lb2", true}}}, &member{peers: []Peer{{"lb1", true}}}
		lb1.other, lb2.other = lb2, lb1
		for _, m := range []*member{lb1, lb2} {
			m.testDirector = newDirector(t, farmOf(t, "1 2"))
			merge := func(_ context.Context, records []Override) error { m.Merge(records); return nil }
			log := slog.New(slog.NewTextHandler(&m.logged, &slog.HandlerOptions{Level: slog.LevelDebug}))
			m.r = NewReplicator(m, m.Manager, merge, log)
			m.r.Resume = func(_ context.Context, records []Override) error { m.Resume(records); return nil }
		}
		test(t, lb1, lb2)
	})
}

// runFor runs the Replicator.
func (m *member) runFor(d time.Duration) {
	ctx, cancel := context.WithTimeout(m.t.Context(), d)
	defer cancel()
	m.r.Run(ctx)
}

func TestLease(t *testing.T) {
	withPair(t, func(t *testing.T, lb1, _ *member) {
		ask := func(op byte, token string) bool {
			reply, err := lb1.r.ask(t.Context(), "lb2", op, []byte(token))
			if err != nil {
				t.Fatal(err)
			}
			return reply[0] == 1
		}
		wantEqual(t, "a locks", ask(msgLock, "a"), true)
		wantEqual(t, "a repeats that", ask(msgLock, "a"), true)
		ask(msgUnlock, "b")
		wantEqual(t, "b locks meanwhile", ask(msgLock, "b"), false)
		ask(msgUnlock, "a")
		wantEqual(t, "b locks afterwards", ask(msgLock, "b"), true)
	})
}

func TestExclusively(t *testing.T) {
	for _, c := range []struct {
		name    string
		prepare func(lb1, lb2 *member)
		want    string
		took    time.Duration
	}{
		{"free", func(_, _ *member) {}, "holds: 1:80/anna", 0},
		{"locked", func(_, lb2 *member) { lb2.r.lease.answer(msgLock, "x") }, "still running", lockLimit},
		{"no answer", func(lb1, _ *member) { lb1.lose(1, msgDigest, msgLock) }, "can't ask director lb2", 0},
	} {
		withPair(t, func(t *testing.T, lb1, lb2 *member) {
			lb2.do(Request{Wish: Drain, By: "anna"})
			c.prepare(lb1, lb2)
			got, began := "", time.Now()
			do := func(context.Context) { got = "holds: " + lb1.held() }
			if err := lb1.r.Exclusively(t.Context(), "lb1", do); err != nil {
				got = err.Error()
			}
			wantText(t, c.name, got, c.want)
			wantEqual(t, c.name+": time", time.Since(began).Truncate(time.Second), c.took)
			_, askedItself := lb1.r.sent.Load("lb1")
			wantEqual(t, c.name+": it has asked itself", askedItself, false)
		})
	}
}

func TestQuestionsWithoutAnswer(t *testing.T) {
	withPair(t, func(t *testing.T, lb1, lb2 *member) {
		_, err := lb1.r.Ask(t.Context(), "lb2", nil)
		wantEqual(t, "an error without Answer", err != nil, true)
		lb2.r.Answer = func(context.Context, []byte) []byte { return []byte("yes") }
		_, err = lb1.r.ask(t.Context(), "lb2", '?', nil)
		wantEqual(t, "an error for an unknown request", err != nil, true)
		wantEqual(t, "the reply to a short request", len(lb2.r.answer(t.Context(), []byte{MsgOverrides})), 0)
		lb1.published.Store(nil)
		wantEqual(t, "the reply before Load", len(lb1.r.answer(t.Context(), []byte{MsgOverrides, msgDigest})), 0)
	})
}

func TestMayCut(t *testing.T) {
	alive, gone := Peer{"lb2", true}, Peer{"lb2", false}
	for _, c := range []struct {
		name     string
		peers    []Peer
		answers  []bool // of lb2
		isHolder bool
		after    time.Duration
		want     bool
	}{
		{"an answer", []Peer{alive}, []bool{true}, false, 0, true},
		{"an answer, and a failure", []Peer{alive}, []bool{true, false}, false, 0, true},
		{"not asked yet", []Peer{alive}, nil, true, findTime, false},
		{"the holder got no answer", []Peer{alive}, []bool{false}, true, findTime, true},
		{"a standby got none", []Peer{alive}, []bool{false}, false, findTime, false},
		{"the other is gone", []Peer{gone}, nil, true, findTime, true},
		{"it may still appear", []Peer{gone}, nil, true, 0, false},
		{"one of two has answered", []Peer{{"lb3", false}, alive}, []bool{true}, false, findTime, false},
	} {
		withPair(t, func(t *testing.T, lb1, _ *member) {
			requested := time.Now().Add(-time.Hour)
			lb1.peers = c.peers
			for _, answered := range c.answers {
				lb1.r.first.record("lb2", answered)
			}
			time.Sleep(c.after)
			wantEqual(t, c.name, lb1.r.MayCut(requested, c.isHolder), c.want)
		})
	}
}

// TestAgreement lets a drain end on lb1, whose file then gets the real server back.
func TestAgreement(t *testing.T) {
	for _, c := range []struct {
		name            string
		heldVIP         bool // lb1 held it when the drain ended; it does later
		appliesOnOther  bool // as a standby
		after           time.Duration
		holds, disputes int
	}{
		{"the holder ends it for all", true, true, 0, 0, 0},
		{"a standby had ended it", false, true, 0, 1, 1},
		{"a director that applies it may appear", false, false, 0, 0, 1},
		{"none has appeared", false, false, findTime, 0, 0},
	} {
		withPair(t, func(t *testing.T, lb1, lb2 *member) {
			lb1.Holds = func(table.ServiceKey) bool { return c.heldVIP }
			lb2.Holds = func(table.ServiceKey) bool { return false }
			lb1.do(Request{Wish: Drain})
			lb2.Merge(lb1.set.Records())
			lb1.reload(farmOf(t, "2"))
			lb1.reload(farmOf(t, "1 2"))
			lb1.Holds = func(table.ServiceKey) bool { return true }
			if !c.appliesOnOther {
				lb2.reload(farmOf(t, "2"))
			}
			time.Sleep(c.after)
			lb1.runFor(time.Millisecond)
			wantEqual(t, c.name+": holds", len(lb1.set.Holds(webNode)), c.holds)
			wantEqual(t, c.name+": disputes", len(*lb1.disputes.Load()), c.disputes)
		})
	}
}

func TestNoAgreementAfterFailedComparison(t *testing.T) {
	withPair(t, func(t *testing.T, lb1, _ *member) {
		lb1.do(Request{Wish: Drain})
		lb1.reload(farmOf(t, "2"))
		lb1.reload(farmOf(t, "1 2"))
		lb1.r.sent.Store("lb2", lb1.Published())
		lb1.lose(1, msgDigest)
		lb1.runFor(time.Millisecond)
		wantEqual(t, "disputes", len(lb1.r.disputes(false)), 1)
		wantEqual(t, "lb2 may be behind", lb1.behind.Load(), true)
		wantText(t, "log", lb1.logged.String(), "not synchronized")
		lb1.r.Resume = nil
		wantEqual(t, "disputes without Resume", len(lb1.r.disputes(false)), 0)
	})
}

func TestCommandIsSentAtOnce(t *testing.T) {
	withPair(t, func(t *testing.T, lb1, lb2 *member) {
		go lb1.r.Run(t.Context())
		time.Sleep(2 * time.Second)
		synctest.Wait()
		wantEqual(t, "comparisons", lb1.asked(), 1)
		lb1.do(Request{Wish: Drain, By: "anna"})
		synctest.Wait()
		wantEqual(t, "holds on lb2", lb2.held(), "1:80/anna")
		wantEqual(t, "a failure is logged", strings.Contains(lb1.logged.String(), "not synchronized"), false)
	})
}

func TestDirectorThatIsAwayIsBehind(t *testing.T) {
	withPair(t, func(t *testing.T, lb1, _ *member) {
		lb1.peers[0].Alive = false
		lb1.runFor(2 * time.Second)
		wantEqual(t, "behind", lb1.behind.Load(), true)
	})
}

func TestReplicatorWaitsForLoadAndPeers(t *testing.T) {
	withPair(t, func(t *testing.T, lb1, lb2 *member) {
		lb1.published.Store(nil)
		lb1.disputes.Store(nil)
		lb1.runFor(2 * time.Second)
		wantEqual(t, "requests before Load", lb1.asked(), 0)
		wantEqual(t, "disputes before Load", len(lb1.r.disputes(false)), 0)
		lb2.peers = nil
		lb2.behind.Store(true)
		lb2.runFor(2 * time.Second)
		wantEqual(t, "behind without peers", lb2.behind.Load(), true)
	})
}

func TestStopIsNoFailure(t *testing.T) {
	withPair(t, func(t *testing.T, lb1, _ *member) {
		lb1.intercept = func(string) ([]byte, error) { time.Sleep(time.Minute); return nil, errLost }
		lb1.runFor(2 * time.Second)
		wantText(t, "log", lb1.logged.String(), "")
	})
}

func TestLostRequestEndsComparison(t *testing.T) {
	for nth := 1; nth <= 2; nth++ {
		withPair(t, func(t *testing.T, lb1, lb2 *member) {
			lb2.do(Request{Wish: Drain})
			lb1.lose(nth, msgDigest)
			wantText(t, fmt.Sprint("request ", nth), fmt.Sprint(lb1.r.syncWith(t.Context(), "lb2")), errLost.Error())
		})
	}
}

func TestUnreadablePage(t *testing.T) {
	withPair(t, func(t *testing.T, lb1, _ *member) {
		lb1.intercept = func(string) ([]byte, error) { return []byte("o\x00\x00\x00\x00["), nil }
		_, _, err := lb1.r.fetchRecords(t.Context(), "lb2", 0, 1)
		wantEqual(t, "an error", err != nil, true)
	})
}

func TestPushSendsOnlyCommands(t *testing.T) {
	for name, change := range map[string]func(*member){
		"a result": func(m *member) { m.finishDrains(0) },
		"an end":   func(m *member) { m.reload(farmOf(t, "2")) },
	} {
		withPair(t, func(t *testing.T, lb1, _ *member) {
			lb1.do(Request{Wish: Drain})
			lb1.r.sent.Store("lb2", lb1.Published())
			change(lb1)
			lb1.r.Push(t.Context())
			wantEqual(t, name+": pages", lb1.asked(msgMerge), 0)
		})
	}
}

func TestCatchingUpReleasesKeys(t *testing.T) {
	for _, c := range []struct {
		behind, hasKeys bool
		want            int
	}{{false, true, 1}, {true, true, 0}, {false, false, 0}} {
		withPair(t, func(t *testing.T, lb1, _ *member) {
			lb1.behind.Store(c.hasKeys)
			lb1.do(Request{Wish: Drain}, Request{Wish: Enable})
			wakes := 0
			lb1.r.merge = func(context.Context, []Override) error { wakes++; return nil }
			lb1.r.setBehind(t.Context(), c.behind)
			wantEqual(t, fmt.Sprintf("%+v: wakes of the loop", c), wakes, c.want)
		})
	}
}

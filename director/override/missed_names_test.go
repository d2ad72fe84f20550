package override

import (
	"context"
	"fmt"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

// listingPair is two directors that discover their real servers. Only the late one asks the other.
type listingPair struct {
	first, late *listingFarm
	asker       *member
}

func withListingPair(t *testing.T, test func(t *testing.T, p listingPair)) {
	synctest.Test(t, func(t *testing.T) {
		farms := []*listingFarm{newListingFarm(t), newListingFarm(t)}
		members := []*member{{peers: []Peer{{"lb2", true}}}, {peers: []Peer{{"lb1", true}}}}
		for i, m := range members {
			f := farms[i]
			f.restore(Set{})
			merge := func(_ context.Context, records []Override) error { f.Merge(records); return nil }
			m.r, m.other = NewReplicator(m, f.Manager, merge, slog.New(slog.DiscardHandler)), members[1-i]
			m.r.AdoptNames = func(_ context.Context, names map[table.Pair]string) error { f.AdoptNames(names); return nil }
		}
		test(t, listingPair{farms[0], farms[1], members[1]})
	})
}

// sync runs the late director's Replicator, and returns how often it has asked for a name.
func (p listingPair) sync() int {
	ctx, cancel := context.WithTimeout(p.late.t.Context(), replicateEvery/2)
	defer cancel()
	p.asker.questions = nil
	p.asker.r.Run(ctx)
	return p.asker.asked(msgDigest, msgName)
}

func TestDirectorHasNeverSeenTheServer(t *testing.T) {
	for returns, want := range map[string]int{"1:80=a 2:80=b": 2, "1:80=a 2:80=c": 1, "1:80=c 2:80=d": 0} {
		withListingPair(t, func(t *testing.T, p listingPair) {
			p.first.list("1:80=a 2:80=b")
			p.first.disable("1")
			p.first.disable("2")
			p.first.list("")
			p.sync()
			wantText(t, "notes", fmt.Sprint(p.late.UnlistedNotes()), "named a, is not listed, but held")
			wantEqual(t, "later questions", p.sync(), 0)
			p.late.list(returns)
			wantEqual(t, "held as "+returns, p.late.held(), want)
		})
	}
}

// The late director's list lags by an hour, and then brings a real server that is still held.
func TestLaggingListLosesNoHold(t *testing.T) {
	for name, c := range map[string]struct {
		listed, then, arrives string
		lost                  int // the number of a request for a name
	}{
		"it is still listed":           {listed: "1:80=b", then: "1:80=b", arrives: "1:80=a"},
		"another one of its machine":   {listed: "1:80=a 1:90=b", then: "1:90=b", arrives: "1:90=b"},
		"it has no name":               {listed: "1:80", arrives: "1:80"},
		"the second name doesn't come": {listed: "1:80=a 1:90=b", arrives: "1:90=b", lost: 2},
	} {
		withListingPair(t, func(t *testing.T, p listingPair) {
			p.first.list(c.listed)
			p.first.disable("1")
			p.first.list(c.then)
			p.asker.lose(c.lost, msgDigest, msgName)
			p.sync()
			p.late.wait(time.Hour)
			p.late.list(c.arrives)
			wantEqual(t, name, p.late.held(), 1)
		})
	}
}

func TestOwnListingsStay(t *testing.T) {
	other, f := newListingFarm(t), newListingFarm(t)
	other.list("1:80=x 2:80=y 3:80=z")
	f.list("1:80=a 2:80=b")
	for _, real := range []string{"1", "2"} {
		other.disable(real)
		f.disable(real)
	}
	other.disable("3")
	names := map[table.Pair]string{}
	for p, l := range other.set.listed {
		names[p] = l.ID
	}
	f.list("2:80=b")
	before := fmt.Sprint(f.set.listedServers())
	f.AdoptNames(names)
	wantEqual(t, "listings", fmt.Sprint(f.set.listedServers()), before)
}

func TestQuestionForNameWithoutIndex(t *testing.T) {
	withPair(t, func(t *testing.T, lb1, _ *member) {
		wantEqual(t, "reply", string(lb1.r.answerName([]byte{0})), "")
	})
}

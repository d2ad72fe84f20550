package mirror

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
)

func TestSameServerIsNoMove(t *testing.T) {
	mirror, _ := newTable()
	if err := mirror.Write(encode(udp(web1), udp(web1))); err != nil {
		t.Fatal(err)
	}
	if len(mirror.moved) > 0 {
		t.Errorf("got the moves %v, want none", mirror.moved)
	}
}

func TestErrorOfReceiverPrecedesForgetting(t *testing.T) {
	mirror, _ := newTable()
	addMany(mirror, 2000, 900)
	got := mirror.sendEntries(mirror.gap.since, pick, func([]byte) error {
		mirror.Forget()
		return context.Canceled
	})
	if !errors.Is(got, context.Canceled) {
		t.Errorf("got %v, want %v", got, context.Canceled)
	}
}

func TestShortListEndsWithItsReceiver(t *testing.T) {
	mirror, k := newTable()
	mirror.gap.cause, mirror.machine = noGap, listOf{k, []conns.Entry{tcp(1, web1)}}
	_, got := mirror.Send(t.Context(), Request{Groups: web}, func([]byte) error { return context.Canceled })
	if !errors.Is(got, context.Canceled) {
		t.Errorf("got %v, want %v", got, context.Canceled)
	}
}

func TestKnownListAwaitsNoRecords(t *testing.T) {
	mirror, k := newTable()
	mirror.gap.cause, mirror.machine = noGap, listOf{k, []conns.Entry{tcp(1, web1)}}
	mirror.Add(encode(tcp(1, web1)))
	k.flush = func() { t.Error("got a flush, want none") }
	scope := Scope{VIPs: []netip.Addr{vip.Addr()}}
	if _, err := mirror.sendShortList(t.Context(), scope, func([]byte) error { return nil }); err != nil {
		t.Fatal(err)
	}
}

func TestRepairLeavesEndingEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mirror, _ := newTable()
		mirror.gap.cause = noGap
		mirror.Add(encode(inState(tcp(1, web1), "FIN_WAIT", 120), tcp(2, web1)))
		time.Sleep(time.Second)
		got := 0
		for range records.Split(mirror.endings(mirror.NextGeneration(), func(records.Conn) bool { return true })) {
			got++
		}
		if got != 1 {
			t.Errorf("got %d endings, want 1", got)
		}
	})
}

func TestWalkStopsAfterPart(t *testing.T) {
	mirror, _ := newTable()
	addMany(mirror, 2*entriesPerLock+1, 900)
	got := 0
	mirror.parts(func(part []stored) bool { got += len(part); return false })
	if got != entriesPerLock {
		t.Errorf("got %d entries, want %d", got, entriesPerLock)
	}
}

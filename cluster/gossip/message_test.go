package gossip

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"reflect"
	"testing"
	"testing/synctest"
	"time"
)

func TestMessages(t *testing.T) {
	inRig(t, 3, func(r *rig) {
		// Configured is enough, before anybody joined.
		r.net.NoStreams(addrOf(0).Addr(), true)
		r.net.NoStreams(addrOf(1).Addr(), true)
		a, b, c := r.start(0, nil), r.start(1, nil), r.start(2, nil)
		synctest.Wait()
		sent := time.Now()
		if err := a.Broadcast([]byte("all")); err != nil {
			t.Fatal(err)
		}
		if err := a.Send(addrOf(1), []byte("one")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Millisecond)
		got := map[string]Message{}
		for _, m := range b.drain() {
			got[string(m.Payload)] = m
		}
		if len(got) != 2 || len(c.drain()) != 1 || len(a.drain()) != 0 {
			t.Fatalf("b got %v", got)
		}
		m := got["one"]
		if m.From != "lb1" || m.Addr != addrOf(0) || m.Boot != a.opts.BootID || m.At.Before(sent) || m.At.Sub(sent) > time.Millisecond {
			t.Errorf("%+v", m)
		}
		r.net.NoStreams(addrOf(0).Addr(), false)
		r.net.NoStreams(addrOf(1).Addr(), false)
		r.within(3*time.Second, "joined", func() bool { return complete(a, b, c) })
		if err := a.Send(addrOf(1), nil); err != nil {
			t.Error(err)
		}
		time.Sleep(5 * time.Millisecond)
		if m := b.drain(); len(m) != 1 || len(m[0].Payload) != 0 {
			t.Errorf("%+v", m)
		}
		if err := a.Broadcast(make([]byte, MaxMessage+1)); err == nil {
			t.Error("took a message that is too long")
		}
		if err := a.Broadcast(make([]byte, MaxMessage)); err != nil {
			t.Error(err)
		}
	})
}

// Who doesn't fetch its messages keeps the newest and blocks nobody.
func TestReceiveOverflow(t *testing.T) {
	inRig(t, 2, func(r *rig) {
		nodes := r.startAll()
		const sent = receiveQueue + 100
		for i := range sent {
			_ = nodes[0].Broadcast(fmt.Appendf(nil, "%d", i))
			time.Sleep(2 * time.Millisecond)
		}
		got := nodes[1].drain()
		if len(got) != receiveQueue || string(got[len(got)-1].Payload) != fmt.Sprint(sent-1) {
			t.Errorf("%d messages, the last is %s", len(got), got[len(got)-1].Payload)
		}
	})
}

func TestQueue(t *testing.T) {
	messages := make(chan int, 5)
	for i := range 8 {
		queue(messages, i)
	}
	if n, first := len(messages), <-messages; n != 5 || first != 3 {
		t.Errorf("%d messages, the first is %d", n, first)
	}
}

func TestMeta(t *testing.T) {
	inRig(t, 3, func(r *rig) {
		nodes := r.startAll()
		if err := nodes[0].SetMeta(make([]byte, MaxMeta+1)); err == nil {
			t.Error("took metadata that are too long")
		}
		full := bytes.Repeat([]byte{7}, MaxMeta)
		for i := range 100 { // faster than they may go out
			full[0] = byte(i)
			if err := nodes[0].SetMeta(full); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Millisecond)
		}
		r.within(2500*time.Millisecond, "the last value everywhere", func() bool {
			return bytes.Equal(nodes[1].see("lb1").Meta, full) && bytes.Equal(nodes[2].see("lb1").Meta, full) && bytes.Equal(nodes[0].see("lb1").Meta, full)
		})
	})
}

// TestLostMeta: no packet with a change arrives, as when memberlist drops it from its queue.
func TestLostMeta(t *testing.T) {
	inRig(t, 3, func(r *rig) {
		nodes := r.startAll()
		time.Sleep(5 * time.Second) // until nothing else is queued
		r.net.NoPackets(nodes[0].addr.Addr(), true)
		meta := []byte("new")
		if err := nodes[0].SetMeta(meta); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * probeInterval) // memberlist sends a change four times
		r.net.NoPackets(nodes[0].addr.Addr(), false)
		r.within(syncAfterChange, "the value everywhere", func() bool {
			return bytes.Equal(nodes[1].see("lb1").Meta, meta) && bytes.Equal(nodes[2].see("lb1").Meta, meta)
		})
	})
}

func TestEnvelope(t *testing.T) {
	for _, e := range []envelope{
		{kindMessage, 1, addrOf(1), "lb1", []byte("x")},
		{kindLeave, 1 << 63, addrOf(1), "a", nil},
	} {
		got, err := decodeEnvelope(e.encode())
		if err != nil || got.name != e.name || got.addr != e.addr || got.boot != e.boot || got.kind != e.kind || !bytes.Equal(got.payload, e.payload) {
			t.Errorf("%+v, %v, want %+v", got, err, e)
		}
	}
}

// TestVersions: what the first release sends is understood for ever, and so is a
// later version that adds fields and kinds. What is too old is refused.
func TestVersions(t *testing.T) {
	for name, text := range map[string]string{
		"first": "010100000000000000011f0a040a000002036c623178",
		"later": "098100000000000000011f0a040a000002036c6231" + "03aabbcc" + "78",
	} {
		b, _ := hex.DecodeString(text)
		e, err := decodeEnvelope(b)
		if want := (envelope{kindMessage, 1, addrOf(1), "lb1", []byte("x")}); err != nil || !reflect.DeepEqual(e, want) {
			t.Errorf("envelope, %s version: %+v, %v; want %+v", name, e, err, want)
		}
		b[0] = minVersion - 1
		if _, err := decodeEnvelope(b); err != errOld {
			t.Errorf("envelope that is too old: %v", err)
		}
	}
	want := metadata{boot: 5, user: []byte("meta")}
	for name, text := range map[string]string{
		"first": "01000000000000000502943ca0d4f2e5f68d6d657461",
		"later": "09000000000000000582943ca0d4f2e5f68d" + "03aabbcc" + "6d657461",
	} {
		b, _ := hex.DecodeString(text)
		m, err := decodeMeta(b)
		if err != nil || !reflect.DeepEqual(m, want) {
			t.Errorf("metadata, %s version: %+v, %v; want %+v", name, m, err, want)
		}
		b[0] = minVersion - 1
		if _, err := decodeMeta(b); err != errOld {
			t.Errorf("metadata that are too old: %v", err)
		}
	}
}

// FuzzEnvelope: what is accepted means the same after another turn.
func FuzzEnvelope(f *testing.F) {
	f.Add(envelope{kindMessage, 1, addrOf(1), "lb1", []byte("x")}.encode())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := decodeEnvelope(b)
		if err != nil {
			return
		}
		if again, err := decodeEnvelope(e.encode()); err != nil || !reflect.DeepEqual(e, again) {
			t.Errorf("%+v became %+v, %v", e, again, err)
		}
	})
}

func FuzzMeta(f *testing.F) {
	f.Add(metadata{boot: 5, streams: true, user: []byte("meta")}.encode())
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := decodeMeta(b)
		if err != nil {
			return
		}
		again, err := decodeMeta(append(b[:len(b)-len(m.user):len(b)-len(m.user)], m.user...))
		if err != nil || !reflect.DeepEqual(m, again) {
			t.Errorf("%+v became %+v, %v", m, again, err)
		}
	})
}

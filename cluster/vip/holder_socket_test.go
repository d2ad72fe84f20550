package vip

import (
	"bytes"
	"net/netip"
	"testing"
	"time"
)

// Directors of different versions exchange these bytes.
func TestHolderFrameFormat(t *testing.T) {
	f := HolderFrame{Addr: netip.MustParseAddr("192.0.2.10"), Answer: true, Lifetime: 2 * time.Second}
	want := "ipvsd\x02" + "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\xff\xff\xc0\x00\x02\x0a" + "\x00\x02"
	if got := string(f.encode()); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, ok := decodeHolderFrame([]byte(want + "padding")); !ok || got != f {
		t.Errorf("got %+v, %v, want %+v", got, ok, f)
	}
}

func FuzzHolderFrame(f *testing.F) {
	query := HolderFrame{Addr: netip.MustParseAddr("2001:db8::1")}.encode()
	f.Add(query)
	f.Add(query[:len(query)-1])
	f.Add(query[len(holderMagic):])
	f.Add(bytes.Replace(query, []byte{holderQuery}, []byte{9}, 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		if frame, ok := decodeHolderFrame(b); ok && !bytes.HasPrefix(b, frame.encode()) {
			t.Errorf("%q is decoded as %+v", b, frame)
		}
	})
}

package vip

import (
	"bytes"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestSealedReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const report = "two witnesses answer"
		key, next := []byte("key"), []byte("next key")
		s := HolderSocket{queries: &recentQueries{byNonce: map[uint64]*sentQuery{}}}
		query := HolderFrame{Addr: netip.MustParseAddr("192.0.2.10"), Readiness: true, proof: holderProof{Nonce: s.queries.add(time.Now())}}
		query, _ = decodeHolderFrame(query.encode())
		answer := query.Sealed([6]byte{2, 1}, key, []byte(report)).encode()
		open := func(b []byte, keys ...[]byte) string {
			f, ok := decodeHolderFrame(b)
			if !ok {
				return ""
			}
			text, _ := s.Open(f, keys)
			return string(text)
		}

		if bytes.Contains(answer, []byte(report)) {
			t.Errorf("the frame %q shows the report", answer)
		}
		for i := range answer {
			changed := slices.Clone(answer)
			changed[i]++
			if got := open(changed, key); got != "" {
				t.Errorf("byte %d changed: got %q, want nothing", i, got)
			}
			if got := open(answer[:i], key); got != "" {
				t.Errorf("only %d bytes: got %q, want nothing", i, got)
			}
		}
		if got := open(answer, next); got != "" {
			t.Errorf("another key: got %q, want nothing", got)
		}
		if got := open(append(answer, "padding"...), next, key); got != report {
			t.Errorf("during a rotation: got %q, want %q", got, report)
		}
		if got := open(answer, key); got != "" {
			t.Errorf("repeated: got %q, want nothing", got)
		}
	})
}

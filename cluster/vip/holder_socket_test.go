package vip

import (
	"bytes"
	"net/netip"
	"testing"
	"testing/synctest"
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
	f.proof.Nonce = 0x0102030405060708
	want += "\x01\x02\x03\x04\x05\x06\x07\x08" + "\x02\x00\x00\x00\x00\x01"
	want += "\x28\x86\x2e\x55\x24\x82\x76\xed\xd1\xb3\xb7\xc9\xb8\x9d\xd8\xa8"
	if got := string(f.Signed([6]byte{2, 5: 1}, []byte("key")).encode()); got != want {
		t.Errorf("signed: got %q, want %q", got, want)
	}
}

func TestHolderAnswerIsVerified(t *testing.T) {
	key, next, holder, stranger := []byte("key"), []byte("next key"), [6]byte{2, 1}, [6]byte{2, 9}
	for name, tt := range map[string]struct {
		happens func(s *HolderSocket, f *HolderFrame)
		keys    [][]byte
		want    bool
	}{
		"genuine":           {func(*HolderSocket, *HolderFrame) {}, [][]byte{key}, true},
		"during a rotation": {func(*HolderSocket, *HolderFrame) {}, [][]byte{next, key}, true},
		"another key":       {func(*HolderSocket, *HolderFrame) {}, [][]byte{next}, false},
		"unsigned":          {func(_ *HolderSocket, f *HolderFrame) { f.proof = holderProof{} }, [][]byte{key}, false},
		"another lifetime":  {func(_ *HolderSocket, f *HolderFrame) { f.Lifetime = time.Minute }, [][]byte{key}, false},
		"another address":   {func(_ *HolderSocket, f *HolderFrame) { f.Addr = f.Addr.Next() }, [][]byte{key}, false},
		"another signer":    {func(_ *HolderSocket, f *HolderFrame) { f.proof.Signer = stranger }, [][]byte{key}, false},
		"another query":     {func(s *HolderSocket, f *HolderFrame) { f.proof.Nonce = s.queries.add(time.Now()) }, [][]byte{key}, false},
		"repeated":          {func(s *HolderSocket, f *HolderFrame) { s.Verify(*f, [][]byte{key}) }, [][]byte{key}, false},
		"late":              {func(*HolderSocket, *HolderFrame) { time.Sleep(2 * time.Second) }, [][]byte{key}, false},
		"after that of another director": {
			func(s *HolderSocket, f *HolderFrame) { s.Verify(f.Signed([6]byte{2, 2}, key), [][]byte{key}) }, [][]byte{key}, true,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := HolderSocket{queries: &recentQueries{byNonce: map[uint64]*sentQuery{}}}
			f := HolderFrame{Addr: netip.MustParseAddr("192.0.2.10"), Answer: true, Lifetime: 2 * time.Second}
			f.proof.Nonce = s.queries.add(time.Now())
			f, _ = decodeHolderFrame(f.Signed(holder, key).encode())
			f.MAC = stranger
			tt.happens(&s, &f)
			if from, ok := s.Verify(f, tt.keys); ok != tt.want || (from == holder) != tt.want {
				t.Errorf("%s: from %x, verified %v", name, from, ok)
			}
		})
	}
}

func FuzzHolderFrame(f *testing.F) {
	query := HolderFrame{Addr: netip.MustParseAddr("2001:db8::1")}.encode()
	f.Add(query)
	f.Add(query[:len(query)-1])
	f.Add(query[len(holderMagic):])
	f.Add(bytes.Replace(query, []byte{holderQuery}, []byte{9}, 1))
	answer := HolderFrame{Addr: netip.MustParseAddr("192.0.2.10"), Answer: true, proof: holderProof{Nonce: 1}}
	f.Add(answer.Signed([6]byte{2}, []byte("another key")).encode())
	answer.Readiness = true
	f.Add(answer.Sealed([6]byte{2}, []byte("another key"), []byte("report")).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		frame, ok := decodeHolderFrame(b)
		if ok && !bytes.HasPrefix(b, frame.encode()) {
			t.Errorf("%q is decoded as %+v", b, frame)
		}
		s := HolderSocket{queries: &recentQueries{byNonce: map[uint64]*sentQuery{frame.proof.Nonce: {at: time.Now()}}}}
		if _, signed := s.Verify(frame, [][]byte{[]byte("key")}); signed {
			t.Errorf("%q counts as signed", b)
		}
	})
}

package vip

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"time"
)

// holderProof shows that an answer is new, and comes from a director with the cluster key. A query has only the nonce:
// the answer tells a stranger nothing that ARP doesn't.
type holderProof struct {
	Nonce     uint64   // random for each query, never 0; the answer repeats it
	Signer    [6]byte  // the MAC address of the interface; a bond may send the frame from another one
	Signature [16]byte // of the rest of the frame
}

// Signed returns an answer with the signature of the director that has this MAC address and key.
func (f HolderFrame) Signed(own [6]byte, key []byte) HolderFrame {
	f.proof.Signer, f.proof.Signature = own, [16]byte{}
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("ipvsd holder answer\x00"))
	mac.Write(f.encode())
	copy(f.proof.Signature[:], mac.Sum(nil))
	return f
}

// Ask sends a query with a new nonce.
func (s *HolderSocket) Ask(f HolderFrame) error {
	if s.queries == nil {
		s.queries = &recentQueries{byNonce: map[uint64]*sentQuery{}}
	}
	f.proof = holderProof{Nonce: s.queries.add(time.Now())}
	return s.Send(f)
}

// Verify returns the sender of an answer, and whether it is signed with one of the keys and is that director's first
// answer to a recent query.
func (s *HolderSocket) Verify(f HolderFrame, keys [][]byte) (from [6]byte, ok bool) {
	signs := func(key []byte) bool {
		want := f.Signed(f.proof.Signer, key).proof.Signature
		return hmac.Equal(f.proof.Signature[:], want[:])
	}
	if s.queries != nil && slices.ContainsFunc(keys, signs) && s.queries.answer(f.proof, time.Now()) {
		return f.proof.Signer, true
	}
	return f.MAC, false
}

// nonceLifetime is for how long a query can be answered.
const nonceLifetime = time.Second

// recentQueries are the queries that can still be answered.
type recentQueries struct {
	byNonce map[uint64]*sentQuery
	pruned  time.Time
}

type sentQuery struct {
	at      time.Time
	signers [][6]byte // several directors answer a broadcast
}

// add records a query and returns its nonce.
func (r *recentQueries) add(now time.Time) uint64 {
	if now.Sub(r.pruned) > nonceLifetime {
		r.pruned = now
		maps.DeleteFunc(r.byNonce, func(_ uint64, q *sentQuery) bool { return now.Sub(q.at) > nonceLifetime })
	}
	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails, according to its documentation
	nonce := binary.BigEndian.Uint64(random[:]) | 1
	r.byNonce[nonce] = &sentQuery{at: now}
	return nonce
}

// answer records an answer, and reports whether it is the first of its signer to a recent query.
func (r *recentQueries) answer(p holderProof, now time.Time) bool {
	q := r.byNonce[p.Nonce]
	if q == nil || now.Sub(q.at) > nonceLifetime || slices.Contains(q.signers, p.Signer) {
		return false
	}
	q.signers = append(q.signers, p.Signer)
	return true
}

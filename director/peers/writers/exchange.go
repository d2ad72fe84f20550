package writers

import (
	"context"
	"hash/fnv"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/peers"
)

// A request with the topic peers.Writers is a list of claims. The answer has the other director's for the same virtual services.
const (
	claimsPerMessage = 6
	exchangeEvery    = 500 * time.Millisecond
)

// claim is what a director says about one virtual service.
type claim struct {
	Service uint64 `json:"service"` // the hash of its name
	choice
	Holds bool `json:"holds,omitempty"` // the address

	// Address is the hash of its address, which is the same while only one director has renamed it.
	Address uint64 `json:"address,omitempty"`
}

// yieldsTo reports whether a director copies the writer of another.
func (own claim) yieldsTo(other claim) bool {
	switch {
	case !other.Real.IsValid() || other.choice == own.choice:
		return false
	case !own.Real.IsValid():
		return true
	case own.Holds || other.Holds:
		return !own.Holds
	}
	return other.Term > own.Term
}

func hashOf(name string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(name))
	return h.Sum64()
}

// Run exchanges the writers with the other directors, until ctx ends.
func (b *Book) Run(ctx context.Context, cluster override.Peers) {
	cluster.HandleRequests(peers.Writers.ID, func(_ context.Context, request []byte) []byte { return peers.AnswerJSON(request, b.merge) })
	for {
		var again <-chan time.Time
		if claims := b.claims(); len(claims) > 0 {
			again = time.After(exchangeEvery)
			alive := slices.DeleteFunc(cluster.Peers(), func(p override.Peer) bool { return !p.Alive })
			peers.AskAll(alive, func(p override.Peer) error { return b.tell(ctx, cluster, p.Name, claims) }) // repeated anyway
		}
		select {
		case <-ctx.Done():
			return
		case <-b.news:
		case <-again:
		}
	}
}

func (b *Book) tell(ctx context.Context, via peers.Transport, director string, claims []claim) error {
	for part := range slices.Chunk(claims, claimsPerMessage) {
		var theirs []claim
		if err := peers.Writers.AskJSON(ctx, via, director, part, &theirs); err != nil {
			return err
		}
		b.merge(theirs)
	}
	return nil
}

func (b *Book) claims() (list []claim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for name := range b.services {
		list = append(list, b.claimOf(name))
	}
	return list
}

func (b *Book) claimOf(name string) claim {
	key := b.services[name].Service.ServiceKey
	return claim{Service: hashOf(name), choice: b.choices[name], Holds: b.holds(key), Address: hashOf(key.String())}
}

// merge takes the claims of another director, and returns the own ones about the same virtual services.
func (b *Book) merge(theirs []claim) (answer []claim) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, other := range theirs {
		name, ok := b.subjectOf(other)
		if !ok {
			continue
		}
		if b.claimOf(name).yieldsTo(other) {
			b.choices[name] = other.choice
			b.Changed.Set()
			b.save()
		}
		if other.Holds {
			b.ofHolder[name] = other.Real
		}
		answer = append(answer, b.claimOf(name))
	}
	return answer
}

// subjectOf returns the name that the virtual service of another director's claim has here.
func (b *Book) subjectOf(c claim) (found string, ok bool) {
	for name, v := range b.services {
		if c.Address == hashOf(v.Service.String()) && hasMachine(v, c.Real) {
			return name, true
		}
		if c.Service == hashOf(name) {
			found, ok = name, true
		}
	}
	return found, ok
}

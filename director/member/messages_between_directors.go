package member

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
)

// requests sends requests to the other directors and replies to theirs.
type requests struct {
	*cluster.Node
	log      *slog.Logger
	cfg      atomic.Pointer[config.Config] // the running configuration
	handlers sync.Map                      // first byte of a request -> func(context.Context, []byte) []byte, see HandleRequests
	locks    sync.Map                      // director's name -> chan struct{}, see Request
}

// HandleRequests sets the function that answers requests that begin with the
// byte topic.
func (r *requests) HandleRequests(topic byte, answer func(context.Context, []byte) []byte) {
	r.handlers.Store(topic, answer)
}

// Peers returns the other directors of the cluster.
func (r *requests) Peers() []override.Peer {
	var out []override.Peer
	for _, p := range r.Snapshot().Members {
		if !p.Self {
			out = append(out, override.Peer{Name: cmp.Or(p.Name, p.Address), Alive: p.Name != "" && p.State == gossip.Alive.String()})
		}
	}
	return out
}

// Request sends a request to another director and returns the reply. Gossip
// allows only one request at a time to each director, so Request waits for
// earlier ones.
func (r *requests) Request(ctx context.Context, director string, question []byte) ([]byte, error) {
	turn, _ := r.locks.LoadOrStore(director, make(chan struct{}, 1))
	select {
	case turn.(chan struct{}) <- struct{}{}:
		defer func() { <-turn.(chan struct{}) }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return r.Node.Request(ctx, director, question)
}

// answer returns the reply to another director's request. Gossip calls it from
// a single goroutine.
func (r *requests) answer(ctx context.Context, _ string, question []byte) []byte {
	if len(question) == 0 {
		return nil
	}
	if answer, ok := r.handlers.Load(question[0]); ok {
		return answer.(func(context.Context, []byte) []byte)(ctx, question)
	}
	return nil
}

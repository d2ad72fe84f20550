package gossip

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// Send sends a payload to the director at an address. It does not block.
func (g *Gossip) Send(to netip.AddrPort, payload []byte) error {
	return g.post(kindMessage, []netip.AddrPort{to}, payload)
}

// Broadcast sends a message to every configured director, joined or not, and
// to every other director that has joined.
func (g *Gossip) Broadcast(payload []byte) error {
	return g.post(kindMessage, g.everybody(), payload)
}

// BroadcastReport is like Broadcast, for messages that are not part of the
// election. Versions of ipvsd that don't know them ignore them. A director
// receives them only from the running processes of the members of the cluster.
func (g *Gossip) BroadcastReport(payload []byte) error {
	return g.post(kindReport, g.everybody(), payload)
}

func (g *Gossip) post(k kind, to []netip.AddrPort, payload []byte) error {
	if len(payload) > MaxMessage {
		return fmt.Errorf("message of %d bytes exceeds the limit of %d", len(payload), MaxMessage)
	}
	for _, m := range variants(k, payload) {
		g.sendPacket(to, m.kind, m.payload)
	}
	return nil
}

// sendPacket sends a message to some directors. It ignores errors: the join goroutine
// of a peer reports the reason. Before Run listens, it sends nothing.
func (g *Gossip) sendPacket(to []netip.AddrPort, k kind, payload []byte) {
	list := g.list.Load()
	if list == nil {
		return
	}
	packet := g.envelope(k, payload).encode()
	for _, a := range to {
		_ = list.SendToAddress(memberlist.Address{Addr: a.String()}, packet)
	}
}

func (g *Gossip) envelope(k kind, payload []byte) envelope {
	return envelope{kind: k, boot: g.opts.BootID, addr: g.opts.Listen, name: g.opts.Name, payload: payload}
}

// everybody returns the addresses of all configured directors and of all others
// that have joined.
func (g *Gossip) everybody() []netip.AddrPort {
	to := g.view.joinedAddrs()
	for _, p := range *g.peers.Load() {
		if !slices.Contains(to, p.addr) {
			to = append(to, p.addr)
		}
	}
	return to
}

const (
	metaEvery   = time.Second // minimum interval between updates
	metaTimeout = 500 * time.Millisecond
)

// SetMeta publishes metadata of this director by gossip, at most once a second.
// The last value wins.
func (g *Gossip) SetMeta(meta []byte) error {
	if len(meta) > MaxMeta {
		return fmt.Errorf("metadata of %d bytes exceeds the limit of %d", len(meta), MaxMeta)
	}
	meta = slices.Clone(meta)
	g.meta.Store(&meta)
	g.metaWake.Set()
	return nil
}

// pushMeta publishes changed metadata. It has its own goroutine, since
// UpdateNode blocks until the change is sent.
func (g *Gossip) pushMeta(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-g.metaWake:
		}
		if !g.left.Load() {
			// The only error is a timeout. The update stays queued, and each
			// join carries it.
			_ = g.list.Load().UpdateNode(metaTimeout)
		}
		for _, p := range *g.peers.Load() {
			if g.view.joinedAt(p.addr) { // the others get it when they join
				p.news.Set()
			}
		}
		if !worker.Sleep(ctx, metaEvery) {
			return
		}
	}
}

// Leave announces that this director leaves, so that the others know at once
// that it did not fail. Messages are still sent and received until Run's
// context ends, but no more peers are joined. Leave returns when ctx ends, and
// after about half a second at the latest. It does nothing if Run isn't
// listening yet.
func (g *Gossip) Leave(ctx context.Context) {
	g.leave.Lock()
	defer g.leave.Unlock()
	list := g.list.Load()
	if list == nil || g.down || g.left.Swap(true) {
		return
	}
	// memberlist's own leave takes several gossip intervals and looks like a
	// failure. This message is sent six times: at 30 % packet loss, fewer than
	// one in a thousand directors misses it.
	for range 5 {
		g.sendPacket(g.everybody(), kindLeave, nil)
		worker.Sleep(ctx, 10*time.Millisecond)
	}
	timeout := 450 * time.Millisecond
	if d, ok := ctx.Deadline(); ok {
		timeout = max(min(timeout, time.Until(d)), time.Millisecond) // 0 means no timeout
	}
	_ = list.Leave(timeout) // the only error is a timeout, and the others were informed already
	g.sendPacket(g.everybody(), kindLeave, nil)
}

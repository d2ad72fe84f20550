package gossip

import (
	"context"
	"log"
	"time"

	"github.com/hashicorp/memberlist"
)

// The memberlist settings were measured with two to five simulated directors: a
// failed director is detected after 4 to 9 s. With 30 % packet loss, a live one counts
// as dead for a second about 10 times an hour. The election doesn't depend on them.
const (
	probeInterval = time.Second
	// streamTimeout limits a whole state exchange.
	streamTimeout = 2 * time.Second
	// dialTimeout is shorter than streamTimeout: if a peer comes back while a
	// dial to it hangs, the next dial reaches it soon.
	dialTimeout = time.Second
)

// create listens and creates the memberlist. If the error is a *net.OpError, a
// later try may succeed.
func (g *Gossip) create(ctx context.Context) (*memberlist.Memberlist, error) {
	transport := g.opts.Transport
	if transport == nil {
		n, err := listenNet(ctx, g.opts.Listen, g.opts.Interfaces, g.serveStream)
		if err != nil {
			return nil, err
		}
		g.network.Store(n)
		transport = n
	}
	c := memberlist.DefaultLANConfig()
	c.Name = g.opts.Name
	c.Transport = transport
	c.BindAddr, c.BindPort = g.opts.Listen.Addr().String(), int(g.opts.Listen.Port())
	c.AdvertiseAddr, c.AdvertisePort = c.BindAddr, c.BindPort
	c.ProbeInterval, c.ProbeTimeout = probeInterval, 200*time.Millisecond
	c.SuspicionMult, c.SuspicionMaxTimeoutMult, c.AwarenessMaxMultiplier = 3, 2, 2
	c.GossipInterval, c.GossipNodes, c.RetransmitMult = probeInterval, 3, 4
	c.PushPullInterval, c.GossipToTheDeadTime = 0, 15*time.Second // 0: see syncEvery
	c.DeadNodeReclaimTime = time.Second
	c.TCPTimeout = streamTimeout
	c.EnableCompression = false // costs a millisecond and saves nothing
	c.DelegateProtocolMin, c.DelegateProtocolMax, c.DelegateProtocolVersion = 1, 1, 1
	c.GossipVerifyIncoming, c.GossipVerifyOutgoing = true, true
	c.Keyring = g.keyring.ring
	// CIDRsAllowed stays empty: a node that has the key is a director of this
	// cluster. A new director may join before the other directors' files list it,
	// and memberlist would drop it silently. It is reported as a problem instead.
	d := (*delegate)(g)
	c.Delegate, c.Events, c.Conflict, c.Alive, c.Ping = d, d, d, d, d
	c.Logger = log.New(&logWriter{Gossip: g, logged: map[string]time.Time{}}, "", 0)
	list, err := memberlist.Create(c)
	if err != nil {
		_ = transport.Shutdown()
		return nil, err
	}
	return list, nil
}

package gossip

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"
)

// receiveQueue holds the adverts that ten directors send in one second.
const receiveQueue = 256

// delegate implements memberlist's callbacks for Gossip. They run under
// memberlist's lock or in its only packet goroutine, so they copy data, wake a
// goroutine, and never block.
type delegate Gossip

func (d *delegate) NodeMeta(int) []byte {
	var user []byte
	if m := d.meta.Load(); m != nil {
		user = *m
	}
	return metadata{boot: d.opts.BootID, streams: d.opts.Serve != nil, user: user}.encode()
}

func (d *delegate) NotifyMsg(b []byte) {
	at := d.created.Add(time.Since(d.created)) // only for ages; time.Now would read a second clock
	e, err := decodeEnvelope(b)
	if err != nil || e.boot == d.opts.BootID {
		return // not from ipvsd, or from this process: [cluster] join may include this director
	}
	g := (*Gossip)(d)
	if e.name == d.opts.Name {
		if e.addr != d.opts.Listen {
			g.problems.note("name", e.name, sameName(e.name, e.addr.String()), 0)
		}
		return
	}
	g.retry(e, at)
	m := d.view.get(e.name)
	if m.joined() && m.Addr != e.addr && at.Sub(m.Heard) <= time.Second {
		g.problems.note("name", e.name, twoNamed(e.name, m.Addr.String(), e.addr.String()), reportDelay)
		return
	}
	d.view.heard(e.name, e.addr, at)
	switch e.kind {
	case kindLeave:
		d.view.left(e.name, e.boot)
	case kindRequest, kindResponse:
		g.receiveRequest(e)
	case kindReport:
		if m.Boot != e.boot {
			return // from a process that no longer runs, or hasn't joined yet
		}
		fallthrough
	case kindMessage:
		queue(g.received, Message{From: e.name, Addr: e.addr, Boot: e.boot, Payload: bytes.Clone(e.payload), At: at, Report: e.kind == kindReport})
	}
}

func (d *delegate) GetBroadcasts(int, int) [][]byte { return nil }
func (d *delegate) LocalState(bool) []byte          { return nil }
func (d *delegate) MergeRemoteState([]byte, bool)   {}
func (d *delegate) AckPayload() []byte              { return nil }
func (d *delegate) NotifyJoin(n *memberlist.Node)   { d.view.alive(n, true); d.problems.wake.Set() }
func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.view.alive(n, false); d.problems.wake.Set() }

func (d *delegate) NotifyLeave(n *memberlist.Node) {
	d.view.gone(n.Name)
	for _, p := range *d.peers.Load() {
		p.wake.Set() // it is dialed more often from now on
	}
}

func (d *delegate) NotifyConflict(a, b *memberlist.Node) {
	// This also happens for a few seconds after a director moved to another
	// address, until memberlist declares the old address dead. Hence the
	// reportDelay.
	text := twoNamed(a.Name, nodeAddr(a).String(), nodeAddr(b).String())
	if a.Name == d.opts.Name {
		text = sameName(a.Name, nodeAddr(b).String())
	}
	d.problems.note("name", a.Name, text, reportDelay)
}

func (d *delegate) NotifyPingComplete(n *memberlist.Node, _ time.Duration, _ []byte) {
	d.view.heard(n.Name, nodeAddr(n), time.Now())
}

// NotifyAlive rejects nodes that can't be directors of this cluster: those with
// metadata that can't be read, or without an address that others can send to.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	addr := nodeAddr(n)
	if n.Name == d.opts.Name {
		return nil // this director, or a name conflict, which memberlist detects
	}
	var err error
	if !addr.IsValid() || addr.Port() == 0 || addr.Addr().IsUnspecified() {
		err = errors.New("it advertises no address that others can send to")
	} else if _, bad := decodeMeta(n.Meta); bad != nil {
		err = fmt.Errorf("its metadata is not in ipvsd's format (%v)", bad)
	}
	if err != nil {
		text := fmt.Sprintf("%q at %v is not accepted as a director: %v; is it another program, or an old version of ipvsd?", n.Name, addr, err)
		d.problems.note("alien", n.Name, text, 0)
	}
	return err
}

// queue adds a message to a queue without blocking. If the queue is full, it drops
// the oldest message, since newer ones are more useful.
func queue[T any](messages chan T, m T) {
	for {
		select {
		case messages <- m:
			return
		default:
		}
		select {
		case <-messages:
		default:
		}
	}
}

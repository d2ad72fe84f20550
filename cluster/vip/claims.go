package vip

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// claims record which addresses belong to this director. Other directors on the same machine use the same Mark.
//
// A running director holds a socket that is named after each of its addresses. Such abstract names belong to the network
// namespace, like addresses, and end with the process. Any user can take a name, so the lack of one never keeps a director
// from adding an address.
type claims struct {
	mu         sync.Mutex
	configured map[netip.Addr]bool      // nil: Claim was never called, and all marked addresses are ours
	mine       map[netip.Addr]io.Closer // the socket may be nil
}

// Claim limits the Keeper to the addresses of one director, so that several can run on a machine. configured are all addresses
// that Set may get from now on. earlier are those that an earlier process of this director may have left; they count only
// in the first call. An address that another running director has claimed stays that director's.
func (k *Keeper) Claim(configured, earlier []netip.Addr) {
	c := &k.claims
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.configured != nil {
		earlier = nil
	}
	for _, a := range slices.Concat(configured, earlier) {
		if !c.configured[a] { // a director that had it before may only be restarting
			c.take(a, false)
		}
	}
	c.configured = setOf(configured)
}

// HasClaimed reports whether Claim was called.
func (k *Keeper) HasClaimed() bool {
	k.claims.mu.Lock()
	defer k.claims.mu.Unlock()
	return k.claims.configured != nil
}

// take makes an address ours, unless another director has claimed it and force is false.
func (c *claims) take(a netip.Addr, force bool) {
	if c.mine[a] != nil {
		return
	}
	socket, err := net.ListenPacket("unixgram", "@ipvsd/address/"+a.String())
	if c.mine == nil {
		c.mine = map[netip.Addr]io.Closer{}
	}
	if force || !errors.Is(err, unix.EADDRINUSE) {
		c.mine[a] = socket
	}
}

// added records that this director has added an address.
func (c *claims) added(a netip.Addr) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.configured != nil {
		c.take(a, true)
	}
}

// giveUp ends the claims to all addresses but those to keep. The caller holds mu.
func (c *claims) giveUp(keep func(netip.Addr) bool) {
	for a, socket := range c.mine {
		if keep(a) {
			continue
		}
		if socket != nil {
			_ = socket.Close()
		}
		delete(c.mine, a)
	}
}

// end gives up all claims.
func (c *claims) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.giveUp(func(netip.Addr) bool { return false })
	clear(c.configured)
}

// view returns the kernel's addresses as this director has to see them, and those of other directors. Of these, the configured
// ones count as the host's, and the others are left out. It ends the claims to addresses that left the file and the kernel.
func (c *claims) view(held []Held) (visible []Held, others map[netip.Addr]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.configured == nil {
		return held, nil
	}
	present, others := make(map[netip.Addr]bool, len(c.mine)), map[netip.Addr]bool{}
	for _, h := range held {
		a := h.Addr.Addr()
		if _, mine := c.mine[a]; h.Managed && !mine {
			h.Managed, others[a] = false, true
			if !c.configured[a] {
				continue
			}
		}
		present[a] = present[a] || h.Managed
		visible = append(visible, h)
	}
	c.giveUp(func(a netip.Addr) bool { return c.configured[a] || present[a] })
	return visible, others
}

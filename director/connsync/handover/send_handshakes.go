package handover

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const (
	handshakePause = 5 * time.Millisecond   // between two reads of the packets
	drainTime      = 30 * time.Millisecond  // at most, for the packets that wait at the end
	neighborsPause = 100 * time.Millisecond // at least, between two reads of the neighbor table
)

// watchHandshakes sends each TCP connection that begins from now on, until stop is called. The kernel never sends one in
// the middle of its handshake, and a large table can't be searched for them in time. stop returns their number.
func (l *Linux) watchHandshakes(s Settings) (stop func() int, err error) {
	tunnels := slices.ContainsFunc(s.Services, func(s records.Service) bool {
		return slices.ContainsFunc(s.Reals, func(r table.Real) bool { return r.Forward == table.Tun })
	})
	watch, err := served.WatchHandshakes(tunnels)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	h := handshakeSender{publish: l.Publish}
	done := make(chan struct{})
	go func() {
		defer watch.Close()
		h.pick = records.NewFilter(s.Services, s.addresses())
		soon, forget := context.WithTimeout(context.Background(), PrepareTime)
		defer forget()
		h.timeouts, _ = l.Kernel.Timeouts(soon) // on an error they are 0, and the receiver uses its own
		h.run(ctx, watch)
		close(done)
	}()
	return func() int {
		cancel()
		<-done
		return h.begun
	}, nil
}

type handshakeSender struct {
	publish  func(records []byte)
	pick     *records.Filter
	timeouts table.Timeouts
	begun    int

	neighbors     map[[6]byte][]netip.Addr
	neighborsRead time.Time
}

// run sends each change. When ctx ends, it sends what has happened until then.
func (h *handshakeSender) run(ctx context.Context, watch *served.Handshakes) {
	var stopped time.Time
	for {
		if stopped.IsZero() && ctx.Err() != nil {
			stopped = time.Now()
		}
		changed, more := watch.Receive()
		h.send(changed)
		if !stopped.IsZero() && (!more || time.Since(stopped) > drainTime) {
			return
		}
		if !more {
			time.Sleep(handshakePause)
		}
	}
}

func (h *handshakeSender) send(list []*served.Handshake) {
	var records []byte
	for _, c := range list {
		e, ok := h.entry(c)
		if !ok {
			continue
		}
		records = h.pick.Append(records, e)
		if !c.Ended {
			h.begun++
		}
	}
	if records != nil {
		h.publish(records)
	}
}

// entry returns a connection as the kernel would list it. An open one gets the time of an established one, which it may be
// by now: this message can overtake the kernel's.
func (h *handshakeSender) entry(c *served.Handshake) (conns.Entry, bool) {
	e := conns.Entry{Protocol: table.TCP, Client: c.Client, Virtual: c.Virtual, State: "SYN_RECV", Left: int(h.timeouts.TCP)}
	if c.Ended {
		e.State, e.Left = "FIN_WAIT", int(h.timeouts.TCPFin)
	}
	for _, e.Real = range h.candidates(c) {
		if e.Real != e.Virtual && h.pick.Append(nil, e) != nil { // otherwise this machine has only routed it
			return e, true
		}
	}
	return e, false
}

// candidates returns the addresses that the real server of a connection may have in the table, the most likely first.
func (h *handshakeSender) candidates(c *served.Handshake) (list []netip.AddrPort) {
	addrs := []netip.Addr{c.To.Addr()}
	if c.To == c.Virtual {
		addrs = h.addressesOf(c.MAC) // any of them leads to the same machine
	}
	for _, a := range addrs {
		list = append(list, netip.AddrPortFrom(a, c.To.Port()))
	}
	for _, a := range addrs {
		list = append(list, h.pick.HiddenPorts(a)...)
	}
	return list
}

// addressesOf returns the real servers that have a MAC address.
func (h *handshakeSender) addressesOf(mac [6]byte) []netip.Addr {
	if h.neighbors[mac] == nil && time.Since(h.neighborsRead) > neighborsPause {
		h.neighbors, h.neighborsRead = map[[6]byte][]netip.Addr{}, time.Now()
		list, _ := host.Neighbors() // a part of it helps, too
		for _, n := range list {
			if a, _ := netip.AddrFromSlice(n.IP); len(n.HardwareAddr) == len(mac) && h.pick.Knows(a.Unmap()) {
				h.neighbors[[6]byte(n.HardwareAddr)] = append(h.neighbors[[6]byte(n.HardwareAddr)], a.Unmap())
			}
		}
	}
	return h.neighbors[mac]
}

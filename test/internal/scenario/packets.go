package scenario

import (
	"encoding/binary"
	"flag"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// arpLimit is the rate at which a switch with ARP inspection shuts a port.
const arpLimit = 15

// isNeighborPacket reports whether a frame is ARP, a neighbor solicitation or a neighbor advertisement.
func isNeighborPacket(f []byte) bool {
	switch binary.BigEndian.Uint16(f[12:]) {
	case unix.ETH_P_ARP:
		return true
	case unix.ETH_P_IPV6:
		return len(f) > 54 && f[20] == unix.IPPROTO_ICMPV6 && (f[54] == 135 || f[54] == 136)
	}
	return false
}

// WithinBudget runs do, and counts the ARP and neighbor discovery packets that each host sends meanwhile, its kernel included.
func WithinBudget(t *testing.T, what string, hosts []*lab.Host, do func()) {
	t.Helper()
	var captures []*lab.Capture
	for _, h := range hosts {
		mac := h.MAC()
		captures = append(captures, h.Capture(func(f []byte) bool { return slices.Equal(f[6:12], mac) && isNeighborPacket(f) }))
	}
	do()
	for i, c := range captures {
		frames, peak, first := c.Stop(), 0, 0
		for last, f := range frames {
			for f.Time.Sub(frames[first].Time) >= time.Second {
				first++
			}
			peak = max(peak, last-first+1)
		}
		t.Logf("%s: %s sends at most %d in a second, %d in all", what, hosts[i].Name, peak, len(frames))
		if peak >= arpLimit {
			t.Errorf("%s: %s is over the limit", what, hosts[i].Name)
		}
	}
}

var LossMinutes = flag.Float64("loss.minutes", 0.25, "TestLoss…: how long packets are lost, by the lab's clock")

// SendSYNs sends bare SYN packets to the VIP, each from the next port, until stop is called. The client's kernel resets
// the answers, unless its firewall drops them. With options, the packets look like those of Linux.
func SendSYNs(t *testing.T, from *lab.Host, port uint16, every time.Duration, options bool) (stop func()) {
	t.Helper()
	conn, err := from.ListenPacket("ip4:tcp", "0.0.0.0")
	if err != nil {
		t.Fatal(err)
	}
	be, to := binary.BigEndian, net.ParseIP(farm.VIP4).To4()
	done := make(chan struct{})
	go func() {
		defer close(done)
		for next := time.Now(); ; port++ {
			syn := []byte{0, 0, 0, 80, 0, 0, 0, 1, 0, 0, 0, 0, 0, 2, 0xff, 0xff, 0, 0, 0, 0, 2, 4, 5, 0xb4}
			if options {
				syn = append(syn, 4, 2, 8, 10, 0, 0, 0, 1, 0, 0, 0, 0, 1, 3, 3, 7)
			}
			be.PutUint16(syn, port)
			syn[12] = byte(len(syn) / 4 << 4)
			var sum uint32
			for word := range slices.Chunk(slices.Concat(from.Addr("4").AsSlice(), to, []byte{0, 6, 0, byte(len(syn))}, syn), 2) {
				sum += uint32(be.Uint16(word))
			}
			be.PutUint16(syn[16:], 0xffff-uint16(sum%0xffff))
			if _, err := conn.WriteTo(syn, &net.IPAddr{IP: to}); err != nil {
				return
			}
			next = next.Add(every) // a sleep in the lab takes at least 10 ms
			time.Sleep(time.Until(next))
		}
	}()
	return func() { conn.Close(); <-done }
}

package lab

import (
	"encoding/binary"
	"net"
	"net/netip"
	"time"
)

const perMessage = 40

// SyncMessage returns n established TCP connections as the kernel's connection synchronization sends them (version 1,
// ip_vs_sync.c), with syncid 1. Their clients are numbered from first.
func SyncMessage(first, n int, vip, real string) []byte {
	return syncMessage(first, n, netip.MustParseAddrPort(vip), netip.MustParseAddrPort(real), 800)
}

func syncMessage(first, n int, vip, real netip.AddrPort, seconds uint32) []byte {
	const size, ports = 36, 50_000
	be := binary.BigEndian
	m := []byte{0, 1, 0, 0, byte(n), 1, 0, 0}
	be.PutUint16(m[2:], uint16(len(m)+n*size))
	for i := first; i < first+n; i++ {
		m = append(m, 0, 6, 0, size, 0, 0, 0, 0, 0, 1) // IPv4, TCP, no flags, ESTABLISHED
		m = be.AppendUint16(m, uint16(1024+i%ports))
		m = be.AppendUint16(m, vip.Port())
		m = be.AppendUint16(m, real.Port())
		m = be.AppendUint32(m, 0) // no firewall mark
		m = be.AppendUint32(m, seconds)
		m = append(m, 10, 0, 0, byte(i/ports))
		m = append(m, vip.Addr().AsSlice()...)
		m = append(m, real.Addr().AsSlice()...)
	}
	return m
}

// multicast sends messages to the sync daemons on this network until next returns nil.
func (h *Host) multicast(next func(first int) []byte) error {
	socket, err := h.ListenPacket("udp4", netip.AddrPortFrom(h.Addr("4"), 0).String())
	if err != nil {
		return err
	}
	defer socket.Close()
	for i := 0; ; i += perMessage {
		m := next(i)
		if m == nil {
			return nil
		}
		if _, err := socket.WriteTo(m, &net.UDPAddr{IP: net.IPv4(224, 0, 0, 81), Port: 8848}); err != nil {
			return err
		}
	}
}

// FillTables adds established TCP connections to the tables of all directors on this network that listen to
// multicast, until enough returns true. Some get lost where a receiver is slow, so the tables differ a little.
func (h *Host) FillTables(vip, real netip.AddrPort, enough func() bool) {
	h.t.Helper()
	err := h.multicast(func(i int) []byte {
		if i%(20*perMessage) == 0 {
			time.Sleep(time.Millisecond)
		}
		if i > 0 && i%(250*perMessage) == 0 && enough() {
			return nil
		}
		return syncMessage(i, perMessage, vip, real, 800)
	})
	if err != nil {
		h.t.Fatalf("lab: %s: fill tables: %v", h.Name, err)
	}
}

// ChurnTables adds 4,000 connections a second that expire after a second, until done is closed.
func (h *Host) ChurnTables(vip, real string, done <-chan struct{}) {
	_ = h.multicast(func(i int) []byte { // the host may be gone before done is closed
		select {
		case <-done:
			return nil
		case <-time.After(10 * time.Millisecond):
			return syncMessage(i, perMessage, netip.MustParseAddrPort(vip), netip.MustParseAddrPort(real), 1)
		}
	})
}

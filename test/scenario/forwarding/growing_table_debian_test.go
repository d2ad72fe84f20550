//go:build debiankernel

package forwarding

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// TestListOfGrowingTable is for the newest kernel, whose hash table grows while the list is read.
func TestListOfGrowingTable(t *testing.T) {
	const first, later = 600, 3000
	f := farm.New(t, 1)
	farm.SetUpNodeByHand(f.Nodes[0], farm.VIP4)
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	f.Host.Run("ipvsadm", "-A", "-u", farm.VIP4+":53", "-s", "rr")
	f.Host.Run("ipvsadm", "-a", "-u", farm.VIP4+":53", "-r", "192.168.0.101", "-g")
	port, service := 10000, &net.UDPAddr{IP: net.ParseIP(farm.VIP4), Port: 53}
	connect := func(n int) {
		for range n {
			port++
			conn, err := f.Client.ListenPacket("udp4", fmt.Sprint(":", port))
			if err != nil {
				t.Fatal(err)
			}
			_, _ = conn.WriteTo([]byte("hello"), service)
			_ = conn.Close()
		}
		time.Sleep(3 * time.Second) // for the resize
		t.Log(f.Host.Run("head", "-n1", "/proc/net/ip_vs"))
	}
	// read returns the clients in the list. It pauses after the eighth page.
	read := func(pause func()) map[netip.AddrPort]bool {
		clients, pages := map[netip.AddrPort]bool{}, 0
		err := f.Host.Do(func() error {
			for page, err := range conns.Pages(t.Context()) {
				if err != nil {
					return err
				}
				for _, e := range page {
					clients[e.Client] = true
				}
				if pages++; pages == 8 {
					pause()
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		return clients
	}

	connect(first)
	want := read(func() {})
	got := read(func() { connect(later) })
	if len(want) < first/2 || len(got) <= len(want) {
		t.Fatalf("the list has %d and then %d entries, want about %d and then more", len(want), len(got), first)
	}
	missed := 0
	for client := range want {
		if !got[client] {
			missed++
		}
	}
	if missed > 0 {
		t.Errorf("%d of %d entries are missing, want none", missed, len(want))
	}
}

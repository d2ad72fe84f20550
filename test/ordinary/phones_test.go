package ordinary

import (
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

func (f *testFarm) phoneService(vip string) string {
	keys := fmt.Sprintf("address = %q\nprotocol = \"udp\"", hostPort(vip, phonePort))
	if len(f.active) > 1 { // several holders need it for UDP
		keys += "\nquiescent = true"
	}
	return keys
}

// addServiceForEarlySenders has a UDP client on a fixed port, like a phone or a VPN peer. It sends before its service exists.
func addServiceForEarlySenders(f *testFarm) {
	phone, err := f.client.ListenPacket("udp", hostPort("", phonePort))
	if err != nil {
		f.t.Fatal(err)
	}
	defer phone.Close()
	service := net.UDPAddrFromAddrPort(netip.MustParseAddrPort(hostPort(f.vip, phonePort)))
	f.repeat(200*time.Millisecond, func() { _, _ = phone.WriteTo([]byte("hello\n"), service) })
	time.Sleep(2 * time.Second)

	f.phones = true
	f.apply()
	lab.Within(f.t, 10*time.Second, "the early sender gets an answer", func() bool {
		_ = phone.SetReadDeadline(time.Now().Add(time.Second))
		_, from, err := phone.ReadFrom(make([]byte, 100))
		return err == nil && from.String() == service.String() // an answer that bypasses the director has the server's address
	})
}

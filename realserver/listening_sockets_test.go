package realserver

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// TestSockets finds sockets of this test in the kernel's own tables.
func TestSockets(t *testing.T) {
	for _, addr := range []string{"127.0.0.1:0", "[::1]:0"} {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			t.Logf("%s: %v", addr, err)
			continue
		}
		defer l.Close()
		p, err := net.ListenPacket("udp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer p.Close()
		all, err := Sockets()
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"tcp " + l.Addr().String(), "udp " + p.LocalAddr().String()} {
			if !slices.ContainsFunc(all, func(s Socket) bool { return s.String() == want }) {
				t.Errorf("%s is not in %v", want, all)
			}
		}
	}
}

func TestServing(t *testing.T) {
	var all []Socket
	for _, text := range []string{"0.0.0.0:80", "[::]:443", "192.168.0.105:25", "10.0.0.1:22", "[fd00::105]:53"} {
		all = append(all, Socket{"tcp", netip.MustParseAddrPort(text)})
	}
	for addr, want := range map[string]string{
		"192.168.0.105": "[tcp 0.0.0.0:80 tcp [::]:443 tcp 192.168.0.105:25]",
		"fd00::105":     "[tcp [::]:443 tcp [fd00::105]:53]",
	} {
		if got := fmt.Sprint(serving(all, netip.MustParseAddr(addr))); got != want {
			t.Errorf("%s: got %s, want %s", addr, got, want)
		}
	}
}

func TestServedText(t *testing.T) {
	for sockets, want := range map[string]string{
		"0.0.0.0:22 [::]:22 0.0.0.0:80 [::]:80 [::]:443": "served on tcp 0.0.0.0:80, tcp [::]:443 (if it accepts IPv4)",
		"0.0.0.0:22 [::]:22":                             "only ssh listens",
		"192.168.0.105:22":                               "served on tcp 192.168.0.105:22",
	} {
		v := VIPReport{VIP: VIP{Addr: netip.MustParseAddr("192.168.0.105")}}
		for text := range strings.FieldsSeq(sockets) {
			v.Servers = append(v.Servers, Socket{"tcp", netip.MustParseAddrPort(text)})
		}
		if got := v.served(); got != want {
			t.Errorf("%s: got %q, want %q", sockets, got, want)
		}
	}
}

func TestParseIPVS(t *testing.T) {
	got := parseIPVS(strings.NewReader(`IP Virtual Server version 1.2.1 (size=4096)
Prot LocalAddress:Port Scheduler Flags
  -> RemoteAddress:Port Forward Weight ActiveConn InActConn
TCP  C0A80069:0050 rr 
  -> C0A80065:0050      Route   1      0          0         
  -> C0A80066:0050      Route   0      0          0         
UDP  [fd00:0000:0000:0000:0000:0000:0000:0105]:0035 wlc 
  -> [fd00:0000:0000:0000:0000:0000:0000:0101]:0035      Route   1      0          0         
FWM  00000001 rr 
  -> C0A80067:0000      Route   1      0          0         
TCP  broken
`))
	want := []LocalService{
		{"tcp", netip.MustParseAddrPort("192.168.0.105:80"), []LocalReal{{netip.MustParseAddr("192.168.0.101"), true}, {netip.MustParseAddr("192.168.0.102"), false}}},
		{"udp", netip.MustParseAddrPort("[fd00::105]:53"), []LocalReal{{netip.MustParseAddr("fd00::101"), true}}},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestListeners(t *testing.T) {
	const table = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 00000000:0050 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4711 1 0000000000000000 100 0 0 10 0
   1: 00000000:0051 00000000:0000 01 00000000:00000000 00:00000000 00000000     0        0 4712 1 0000000000000000 100 0 0 10 0
`
	proc := t.TempDir()
	if err := os.CopyFS(proc, fstest.MapFS{"thread-self/net/tcp": {Data: []byte(table)}}); err != nil {
		t.Fatal(err)
	}
	got, err := Listeners(proc)
	want := []Listener{{Socket: Socket{"tcp", netip.MustParseAddrPort("0.0.0.0:80")}, Inode: 4711}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

package locate

import (
	"context"
	"io"
	"net/netip"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// The hash tables are compared with the kernel's in test/scenario.

var real = netip.MustParseAddrPort("10.0.0.2:21")

func search(s table.Service, weight uint32) Search {
	s.ServiceKey = table.ByAddr(table.TCP, netip.MustParseAddrPort("10.0.0.1:21"))
	e := table.Entry{
		Service: s, Reals: map[netip.AddrPort]table.Real{real: {Addr: real, Weight: weight}},
		Hashed: []table.Hashed{{Addr: real, Weight: weight}},
	}
	return Search{
		Client: netip.MustParseAddrPort("10.0.0.9:0"), Names: map[table.ServiceKey]string{s.ServiceKey: "ftp"},
		Table: table.State{s.ServiceKey: e},
	}
}

func TestFTPClientInIncompleteList(t *testing.T) {
	const list = `TCP 0A000009 0400 0A000001 0015 0A000002 0015 ESTABLISHED 800
TCP 0A000009 0401 0A000001 C000 0A000002 C000 SYN_RECV 50
TCP 0A000008 0402 0A000001 0015 0A000002 0015 ESTABLISHED 800
TCP 0A000009 0000 0A000001 0000 0A000002 0000 ASSURED 200
TCP 0A000009 0000 0A000001 FFFF 0A000003 FFFF ASSURED 100
TCP 0A000009 0000 0A000001 0000 0A000004 FFFF ASSURED 100
TCP 0A000009 0000 0A000001 C001 0A000002 C001 NONE 30
`
	got := search(table.Service{Scheduler: "rr", Timeout: 300, PrefixLen: 32}, 1).
		Run(conns.Scan(io.MultiReader(strings.NewReader(list), iotest.ErrReader(context.DeadlineExceeded))))
	want := status.Client{Read: 7, Incomplete: "time limit", Services: []status.ClientService{{
		Virtual: "ftp", Service: "10.0.0.1:21/tcp", Scheduler: "rr", Timeout: 300, Why: status.ByPersistence, Next: "10.0.0.2:21",
		Persistence: &status.ClientPersistence{Real: "10.0.0.2:21", Network: "10.0.0.9/32", Seconds: 200, Valid: true},
		Connections: []status.ClientConnections{
			{Real: "10.0.0.2:21", State: "ESTABLISHED", Count: 1, Ports: []uint16{1024}, Seconds: 800},
			{Real: "10.0.0.2:49152", State: "SYN_RECV", Count: 1, Ports: []uint16{1025}, Seconds: 50},
		},
	}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestUnknownLastWeight(t *testing.T) {
	got := search(table.Service{Scheduler: "mh"}, 0).Run(conns.Scan(strings.NewReader("")))
	if v := got.Services[0]; v.Why != status.ByUnknownHash || v.Next != "" {
		t.Errorf("a guess: %+v", v)
	}
}

func TestApproximateListIsComplete(t *testing.T) {
	got := search(table.Service{Scheduler: "rr"}, 1).Run(conns.Scan(iotest.ErrReader(conns.ErrApproximate)))
	if diff := cmp.Diff(status.Client{Approximate: true, Others: 1}, got); diff != "" {
		t.Error(diff)
	}
}

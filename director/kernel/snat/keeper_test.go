package snat

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conntrack"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

func natService(t *testing.T, keys string) *config.Config {
	t.Helper()
	cfg, _, err := config.ParseText("ipvsd.toml", []byte("[[virtual]]\nforward = 'nat'\ncheck = { type = 'on' }\n"+keys))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// fakeHolder notes each call as the number of tables and of their objects.
type fakeHolder struct {
	calls  []string
	refuse func(objects int) error
}

func (h *fakeHolder) Hold(tables ...nft.Table) error {
	objects := 0
	for _, t := range tables {
		objects += len(t.Objects)
	}
	h.calls = append(h.calls, fmt.Sprint(len(tables), "/", objects))
	return h.refuse(objects)
}

func (h *fakeHolder) Release() { h.calls = append(h.calls, "release") }

func TestHeldRules(t *testing.T) {
	four := Rule{Service: table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.1:80")), SNAT: config.SNAT{Enabled: true}}
	six := Rule{Service: table.ByAddr(table.TCP, netip.MustParseAddrPort("[2001:db8::1]:80")), SNAT: four.SNAT}
	always := func(err error) func(int) error { return func(int) error { return err } }
	noObjects := func(objects int) error { return map[bool]error{true: unix.ENOENT}[objects > 0] }
	for _, c := range []struct {
		name, timeWait string
		refuse         func(int) error
		rounds         [][]Rule
		want           string
		warnings       int
	}{
		{"once", "120", always(nil), [][]Rule{{four}, {four}}, "1/1", 0},
		{"a family comes and goes", "120", always(nil), [][]Rule{{four}, {four, six}, {four}, nil}, "1/1 2/2 2/1 release", 0},
		{"the operator's timeout is short", "65", always(nil), [][]Rule{{four}}, "1/0", 0},
		{"no timeout objects", "120", noObjects, [][]Rule{{four}, {four}}, "1/1 1/0", 0},
		{"an old kernel", "30", always(unix.EINVAL), [][]Rule{{four}, {four}}, "1/0", 1},
		{"the former process", "30", always(unix.EPERM), [][]Rule{{four}, {four}}, "1/0 1/0", 0},
	} {
		holder, log := &fakeHolder{refuse: c.refuse}, new(strings.Builder)
		h := heldRules{log: slog.New(slog.NewTextHandler(log, nil)), holder: holder, procSys: t.TempDir()}
		if err := os.CopyFS(h.procSys, fstest.MapFS{timeoutSysctls + "time_wait": {Data: []byte(c.timeWait)}}); err != nil {
			t.Fatal(err)
		}
		for _, rules := range c.rounds {
			h.keep(rules)
		}
		if got := strings.Join(holder.calls, " "); got != c.want || strings.Count(log.String(), "WARN") != c.warnings {
			t.Errorf("%s: got %q and the log %q, want %q and %d warnings", c.name, got, log, c.want, c.warnings)
		}
	}
}

func TestEarlyFlows(t *testing.T) {
	const (
		client, vip, real = "198.51.100.1:5060", "192.0.2.1:5060", "10.0.0.1:5060"
		udp               = "protocol = 'udp'\nreal = ['10.0.0.1']\n"
		phones            = udp + "address = '" + vip + "'\nsnat = true"
	)
	for _, c := range []struct {
		name, keys, to, from, source string
		answered, want               bool
	}{
		{"before the service", phones, vip, vip, client, false, true},
		{"a program on the director has answered", phones, vip, vip, client, true, true},
		{"before the rule", phones, vip, real, client, false, true},
		{"plain nat works", phones, vip, real, client, true, false},
		{"translated", phones, vip, real, "192.0.2.1:1024", false, false},
		{"another port", phones, "192.0.2.1:9", "192.0.2.1:9", client, false, false},
		{"all ports", udp + "address = '192.0.2.1:0'\npersistence = '1m'\nsnat = true", vip, vip, client, false, true},
		{"all ports of another address", udp + "address = '192.0.2.2:0'\npersistence = '1m'\nsnat = true", vip, vip, client, false, false},
		{"a mark", udp + "address = '192.0.2.1:5000-5100'\nfwmark = 118\nsnat = true", vip, vip, client, false, true},
		{"no snat", udp + "address = '" + vip + "'", vip, vip, client, false, false},
		{"TCP", "real = ['10.0.0.1']\naddress = '" + vip + "'\nsnat = true", vip, vip, client, false, false},
	} {
		at := netip.MustParseAddrPort
		e := conntrack.Entry{Answered: c.answered}
		e.Original, e.Reply = conntrack.Flow{From: at(client), To: at(c.to)}, conntrack.Flow{From: at(c.from), To: at(c.source)}
		got, sweeps := false, 0
		f := earlyFlows{log: slog.New(slog.DiscardHandler), deleteUDP: func(_ table.Family, selects func(conntrack.Entry) bool) (int, error) {
			got, sweeps = selects(e), sweeps+1
			return 0, nil
		}}
		cfg := natService(t, c.keys)
		f.follow(cfg, true)
		f.follow(cfg, false)
		if got != c.want || sweeps > 1 {
			t.Errorf("%s: deleted: %t, in %d sweeps; want %t", c.name, got, sweeps, c.want)
		}
	}
}

func TestArrivingAddressDeletesEarlyFlows(t *testing.T) {
	for address, want := range map[string]int{"127.0.0.1": 1, "192.0.2.1": 0} {
		sweeps := 0
		f := earlyFlows{deleteUDP: func(table.Family, func(conntrack.Entry) bool) (int, error) { sweeps++; return 0, nil }}
		cfg := natService(t, "protocol = 'udp'\nreal = ['10.0.0.1']\nsnat = true\naddress = '"+address+":53'")
		f.follow(cfg, false)
		f.follow(cfg, false)
		if sweeps != want {
			t.Errorf("%s: got %d sweeps, want %d", address, sweeps, want)
		}
	}
}

func TestSourcePorts(t *testing.T) {
	own, vip, web := netip.MustParseAddr("10.0.0.100"), netip.MustParseAddr("192.0.2.1"), netip.MustParseAddrPort("10.0.0.1:80")
	const plain = "address = '192.0.2.1:80'\nreal = ['10.0.0.1', '10.0.0.2']\n"
	type taken struct {
		source   netip.Addr
		protocol table.Protocol
		from     uint16 // the lowest port
		answered bool
	}
	all := taken{own, table.TCP, 0, true}
	for _, c := range []struct {
		name, keys string
		taken
		entries            int
		exhausted, excused bool
	}{
		{"all", plain + "snat = true", all, 70_000, true, true},
		{"UDP", plain + "snat = true", taken{own, table.UDP, 0, true}, 70_000, true, true},
		{"two thirds", plain + "snat = true", taken{own, table.TCP, 22_000, true}, 70_000, true, false},
		{"a third", plain + "snat = true", taken{own, table.TCP, 44_000, true}, 70_000, false, false},
		{"a silent server", plain + "snat = true", taken{own, table.TCP, 0, false}, 70_000, false, false},
		{"a small table", plain + "snat = true", all, 30_000, false, false},
		{"checks have another source", plain + "snat = '192.0.2.1'", taken{vip, table.TCP, 0, true}, 70_000, true, false},
		{"another program's NAT", plain, all, 70_000, false, true},
		{"a mark", "address = '192.0.2.1:80,443'\nfwmark = 118\nreal = ['10.0.0.1']\nsnat = true", all, 70_000, true, true},
		{"the fallback", "address = '192.0.2.1:80'\nreal = ['10.0.0.2']\nfallback.address = '10.0.0.1:80'\nsnat = true", all, 70_000, true, true},
	} {
		s := portSample{entries: c.entries, ownSource: func(netip.AddrPort) netip.Addr { return own }}
		s.get = func(flows []conntrack.Flow, found func(int, conntrack.Entry)) error {
			for i, f := range flows {
				if f.From == web && f.Protocol == c.protocol && f.To.Addr() == c.source && f.To.Port() >= c.from {
					found(i, conntrack.Entry{Answered: c.answered})
				}
			}
			return nil
		}
		got := s.exhausted(natService(t, c.keys))
		if slices.Equal(got, []netip.AddrPort{web}) != c.exhausted || len(got) > 1 || s.leavesNoneForChecks(web) != c.excused {
			t.Errorf("%s: exhausted are %v, and checks are excused: %t", c.name, got, s.leavesNoneForChecks(web))
		}
	}
}

func TestDropsAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w dropWatch
		var got []bool
		for _, counter := range []uint32{5, 5, 6, 6, 6} {
			got = append(got, w.lately(counter))
			time.Sleep(dropMemory * 2 / 3)
		}
		if want := []bool{false, false, true, true, false}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	})
}

package passive

import (
	"errors"
	"iter"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/counters"
	"github.com/ipvsd/ipvsd/director/kernel/sockopt"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// fakeKernel has counters without real servers, and packet sockets without packets. It records the calls.
type fakeKernel struct {
	totals     totals
	optionsErr error
	reads      []string
	opened     []uint16
}

func (f *fakeKernel) traffic() *kernelTraffic {
	return &kernelTraffic{counters: f, resets: resets{listen: f.listen}}
}

func (f *fakeKernel) readTotals(time.Time) (totals, error) {
	f.reads = append(f.reads, "totals")
	return f.totals, nil
}

func (f *fakeKernel) readProc() (iter.Seq[counters.Server], error) {
	f.reads = append(f.reads, "proc")
	return slices.Values([]counters.Server{}), nil
}

func (f *fakeKernel) readOptions(table.ServiceKey, int) ([]sockopt.Real, error) {
	f.reads = append(f.reads, "options")
	return nil, f.optionsErr
}

func (f *fakeKernel) listen(protocol uint16, _ packet.Filter, _ int) (packet.Socket, error) {
	f.opened = append(f.opened, protocol)
	return -1, nil
}

func (*fakeKernel) close() {}

func TestCountsAreReadOnlyAfterPackets(t *testing.T) {
	kernel := &fakeKernel{}
	k, now := kernel.traffic(), time.Now()
	k.lastRead = now
	for _, round := range []struct {
		name    string
		packets uint64
		tooSoon bool // for the next read of the counts
		want    string
	}{
		{"idle", 0, false, "totals"},
		{"a packet", 1, true, "totals"},
		{"a read is pending anyway", 1, true, ""},
		{"the first read", 1, false, "proc"},
		{"the second read", 1, false, "totals proc"},
		{"idle again", 1, false, "totals"},
	} {
		kernel.reads, kernel.totals.forwarded.Packets = nil, round.packets
		k.nextRead = now
		if round.tooSoon {
			k.nextRead = now.Add(time.Second)
		}
		k.suspects(&servers{}, now)
		if got := strings.Join(kernel.reads, " "); got != round.want {
			t.Errorf("%s: got %q, want %q", round.name, got, round.want)
		}
	}
}

// Each case has two rounds.
func TestSocketsForResets(t *testing.T) {
	type sockets struct{ openedIPv4, openedIPv6, stayOpen, samples int }
	ipv4, ipv6 := servers{natIPv4: true}, servers{natIPv6: true}
	for _, c := range []struct {
		name           string
		all            servers
		busy           bool
		connectionRate float64
		lastConnection time.Duration // before now
		want           sockets
	}{
		{name: "no nat"},
		{name: "IPv4", all: ipv4, want: sockets{openedIPv4: 1, stayOpen: 1}},
		{name: "IPv6", all: ipv6, want: sockets{openedIPv6: 1, stayOpen: 1}},
		{name: "not busy", all: ipv4, connectionRate: manyConnections, want: sockets{openedIPv4: 1, stayOpen: 1}},
		{name: "few connections", all: ipv4, busy: true, want: sockets{openedIPv4: 1, stayOpen: 1}},
		{name: "only old connections", all: ipv4, busy: true, lastConnection: time.Second},
		{name: "many without nat", busy: true, connectionRate: manyConnections},
		{name: "many with IPv4", all: ipv4, busy: true, connectionRate: manyConnections, want: sockets{openedIPv4: 1, samples: 1}},
		{name: "many with IPv6", all: ipv6, busy: true, connectionRate: manyConnections, want: sockets{openedIPv6: 1, samples: 1}},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			kernel := &fakeKernel{}
			kernel.totals = totals{busy: c.busy, connectionRate: c.connectionRate, lastConnection: began.Add(-c.lastConnection)}
			k := kernel.traffic()
			for range 2 {
				kernel.totals.forwarded.Packets++
				k.suspects(&c.all, time.Now())
			}
			got := sockets{stayOpen: len(k.resets.sockets), samples: int(time.Since(began) / sampleTime)}
			for _, protocol := range kernel.opened {
				if protocol == unix.ETH_P_IP {
					got.openedIPv4++
				} else {
					got.openedIPv6++
				}
			}
			if got != c.want {
				t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
			}
		})
	}
}

func TestWhatSocketOptionsRead(t *testing.T) {
	vip := netip.MustParseAddrPort("192.0.2.10:80")
	tcp := table.ByAddr(table.TCP, vip)
	for _, c := range []struct {
		name    string
		service table.ServiceKey
		hasIPv6 bool
		err     error
		want    string
	}{
		{name: "TCP", service: tcp, want: "options"},
		{name: "a firewall mark", service: table.ServiceKey{FWMark: 1}, want: "options"},
		{name: "UDP", service: table.ByAddr(table.UDP, vip)},
		{name: "IPv6", service: tcp, hasIPv6: true, want: "proc"},
		{name: "an error", service: tcp, err: unix.ESRCH, want: "options proc"},
	} {
		kernel := &fakeKernel{optionsErr: c.err}
		k := kernel.traffic()
		k.procCost = readCost{time.Hour, time.Hour}
		all := serversOf(config.Virtual{Service: table.Service{ServiceKey: c.service}})
		all.hasIPv6 = c.hasIPv6
		k.readCounts(&all, time.Now())
		if got := strings.Join(kernel.reads, " "); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestEachErrorIsLoggedOnce(t *testing.T) {
	var log strings.Builder
	k := newKernelTraffic(slog.New(slog.NewTextHandler(&log, nil)))
	for _, err := range []error{nil, os.ErrNotExist, errors.New("first"), nil, errors.New("first"), errors.New("second")} {
		k.warn(err)
	}
	if got := strings.Count(log.String(), "\n"); got != 2 {
		t.Errorf("got %d lines, want 2:\n%s", got, &log)
	}
}

// Slow system calls must not make the pause longer than it is with /proc.
func TestCheaperWayReadsTheCounts(t *testing.T) {
	fast, slow := readCost{1, 1}, readCost{time.Hour, time.Hour}
	for _, c := range []struct {
		name          string
		proc, options readCost
		usesOptions   bool
	}{
		{"nothing is known", nil, nil, false},
		{"options get a second try", fast, readCost{time.Hour}, true},
		{"options are cheaper", slow, fast, true},
		{"options cost more", fast, slow, false},
	} {
		k := newKernelTraffic(slog.New(slog.DiscardHandler))
		k.procCost, k.optionsCost = c.proc, c.options
		now := time.Now()
		k.readCounts(&servers{cfg: &config.Config{}}, now)
		k.close()
		if used := len(k.optionsCost) > len(c.options); used != c.usesOptions {
			t.Errorf("%s: used the options: %v", c.name, used)
		}
		if pause := k.nextRead.Sub(now); pause > pausePerRead*fast.usual() {
			t.Errorf("%s: the pause is %v", c.name, pause)
		}
	}
}

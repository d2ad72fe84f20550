package syncd

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink/nl"
)

var want = Want{
	SyncID: 1, ManageSysctl: true, MaxLen: 4000,
	Master: netip.MustParseAddrPort("239.255.81.1:1001"), Backup: netip.MustParseAddrPort("239.255.81.2:1002"),
}

const (
	master = "master --mcast-interface lo --syncid 1 --sync-maxlen 4000 --mcast-group 239.255.81.1 --mcast-port 1001 --mcast-ttl 1"
	backup = "backup --mcast-interface lo --syncid 1 --sync-maxlen 65507 --mcast-group 239.255.81.2 --mcast-port 1002 --mcast-ttl 1"

	startM, stopM = "--start-daemon " + master, "--stop-daemon master"
	startB, stopB = "--start-daemon " + backup, "--stop-daemon backup"
)

// fine is what the kernel holds when all is as wanted.
func fine() Have {
	source := netip.MustParseAddr("192.0.2.1")
	return Have{Running: []Daemon{want.Daemon(Master), want.Daemon(Backup)}, Source: source, Addrs: []netip.Addr{source}}
}

func TestPlan(t *testing.T) {
	const clearSysctl = "sysctl -w net.ipv4.vs.backup_only=0"
	for _, tc := range []struct {
		name     string
		change   func(*Have, *Want)
		steps    []string
		reason   string // of the first step
		problems []string
	}{
		{"in order", func(*Have, *Want) {}, nil, "", nil},
		{"none runs", func(h *Have, _ *Want) { h.Running = nil }, []string{startB, startM}, "not running", nil},
		{"the master is missing", func(h *Have, _ *Want) { h.Running = h.Running[1:] }, []string{startM}, "not running", nil},
		{"another sync id", func(h *Have, _ *Want) { h.Running[1].SyncID = 7 }, []string{stopB, startB}, "runs as " + strings.Replace(backup, "syncid 1", "syncid 7", 1) + ", not as " + backup, nil},
		{"another program's", func(h *Have, _ *Want) {
			h.Running[0] = Daemon{Role: Master, Interface: "eth1", SyncID: 1}.withDefaults()
		}, []string{stopM, startM}, "runs as master --mcast-interface eth1 --syncid 1, not as " + master, nil},
		{"the source went", func(h *Have, _ *Want) { h.Addrs = nil }, []string{stopM, startM}, "sends from 192.0.2.1, which interface lo doesn't have", nil},
		{"no address", func(h *Have, _ *Want) { h.Source, h.Addrs = netip.Addr{}, nil }, nil, "", nil},
		{"down", func(h *Have, _ *Want) { h.Down = true }, nil, "", []string{"interface lo is down"}},
		{"backup_only", func(h *Have, _ *Want) { h.BackupOnly, h.Running = true, nil }, []string{clearSysctl, startB, startM}, "otherwise a backup sync daemon keeps this director from forwarding", nil},
		{"backup_only, untouchable", func(h *Have, w *Want) { h.BackupOnly, w.ManageSysctl = true, false }, []string{stopB}, "backup_only is 1, so a backup sync daemon keeps this director from forwarding", []string{
			"net.ipv4.vs.backup_only is 1, so this director receives no synced connections " +
				"(a backup sync daemon would keep it from forwarding); set it to 0",
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			have, w := fine(), want
			tc.change(&have, &w)
			var got []string
			steps := Plan(have, w)
			for _, s := range steps {
				got = append(got, s.String())
			}
			if diff := cmp.Diff(tc.steps, got); diff != "" {
				t.Errorf("steps (-want +got):\n%s", diff)
			}
			if len(steps) > 0 && steps[0].Reason != tc.reason {
				t.Errorf("reason %q, want %q", steps[0].Reason, tc.reason)
			}
			if diff := cmp.Diff(tc.problems, Problems(have, w)); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

// FuzzDecode: an answer of any form is an error or a daemon.
func FuzzDecode(f *testing.F) {
	seed := func(d Daemon) []byte {
		a := encode(d)
		a.AddRtAttr(daemonMaxLen, nl.Uint16Attr(d.MaxLen))
		if d.Group.Is4() {
			a.AddRtAttr(daemonGroup, d.Group.AsSlice())
		} else if d.Group.Is6() {
			a.AddRtAttr(daemonGroup6, d.Group.AsSlice())
		}
		a.AddRtAttr(daemonPort, nl.Uint16Attr(d.Port))
		a.AddRtAttr(daemonTTL, []byte{d.TTL})
		return append([]byte{cmdNewDaemon, 1, 0, 0}, a.Serialize()...)
	}
	f.Add(seed(want.Daemon(Master)))
	f.Add(seed(Daemon{Role: Backup, Interface: "eth0", SyncID: 9, MaxLen: 2000, Group: netip.MustParseAddr("ff02::1"), Port: 1, TTL: 2}))
	f.Fuzz(func(t *testing.T, b []byte) {
		d, err := decode(b)
		if err != nil {
			return
		}
		if again, err := decode(seed(d)); err != nil || again != d {
			t.Errorf("%+v comes back as %+v, error %v", d, again, err)
		}
	})
}

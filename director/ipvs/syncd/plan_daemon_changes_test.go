package syncd

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink/nl"
)

var (
	want = Want{Interface: "eth0", SyncID: 1, ManageSysctl: true}
	link = Link{Index: 2, Up: true, Usable: true, Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.1")}}
)

// fine is what the kernel holds when all is as wanted.
func fine() Have {
	m, b := want.Daemon(Master), want.Daemon(Backup)
	b.MaxLen = 8972
	return Have{Link: link, Running: []Running{{Daemon: m, Source: link.Addrs[0]}, {Daemon: b, Index: 2}}}
}

func TestPlan(t *testing.T) {
	const (
		startM, stopM = "--start-daemon master --mcast-interface eth0 --syncid 1", "--stop-daemon master"
		startB, stopB = "--start-daemon backup --mcast-interface eth0 --syncid 1", "--stop-daemon backup"
		clearSysctl   = "sysctl -w net.ipv4.vs.backup_only=0"
	)
	all := []string{stopB, startB, stopM, startM}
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
		{"another sync id", func(h *Have, _ *Want) { h.Running[1].SyncID = 7 }, []string{stopB, startB}, "runs as backup --mcast-interface eth0 --syncid 7 --sync-maxlen 8972 --mcast-group 224.0.0.81 --mcast-port 8848 --mcast-ttl 1, not as backup --mcast-interface eth0 --syncid 1", nil},
		{"another interface", func(h *Have, _ *Want) { h.Running[0].Interface = "eth1" }, []string{stopM, startM}, "runs as master --mcast-interface eth1 --syncid 1, not as master --mcast-interface eth0 --syncid 1", nil},
		{"another group", func(h *Have, _ *Want) { h.Running[0].Group = netip.MustParseAddr("239.0.0.1") }, []string{stopM, startM}, "runs as master --mcast-interface eth0 --syncid 1 --sync-maxlen 1472 --mcast-group 239.0.0.1 --mcast-port 8848 --mcast-ttl 1, not as master --mcast-interface eth0 --syncid 1", nil},
		{"another port", func(h *Have, _ *Want) { h.Running[0].Port = 1 }, []string{stopM, startM}, "runs as master --mcast-interface eth0 --syncid 1 --sync-maxlen 1472 --mcast-group 224.0.0.81 --mcast-port 1 --mcast-ttl 1, not as master --mcast-interface eth0 --syncid 1", nil},
		{"another TTL", func(h *Have, _ *Want) { h.Running[0].TTL = 9 }, []string{stopM, startM}, "runs as master --mcast-interface eth0 --syncid 1 --sync-maxlen 1472 --mcast-group 224.0.0.81 --mcast-port 8848 --mcast-ttl 9, not as master --mcast-interface eth0 --syncid 1", nil},
		{"a longer message", func(h *Have, _ *Want) { h.Running[0].MaxLen = 4000 }, []string{stopM, startM}, "runs as master --mcast-interface eth0 --syncid 1 --sync-maxlen 4000 --mcast-group 224.0.0.81 --mcast-port 8848 --mcast-ttl 1, not as master --mcast-interface eth0 --syncid 1", nil},
		{"a shorter buffer", func(h *Have, _ *Want) { h.Running[1].MaxLen = 1024 }, []string{stopB, startB}, "runs as backup --mcast-interface eth0 --syncid 1 --sync-maxlen 1024 --mcast-group 224.0.0.81 --mcast-port 8848 --mcast-ttl 1, not as backup --mcast-interface eth0 --syncid 1", nil},
		{"created again", func(h *Have, _ *Want) { h.Link.Index = 9 }, all, "interface eth0 was recreated", nil},
		{"number unknown", func(h *Have, _ *Want) { h.Running[1].Index = 0 }, nil, "", nil},
		{"the source went", func(h *Have, _ *Want) { h.Link.Addrs = []netip.Addr{netip.MustParseAddr("192.0.2.2")} }, []string{stopM, startM}, "sends from 192.0.2.1, which interface eth0 doesn't have", nil},
		{"no address", func(h *Have, _ *Want) { h.Link.Addrs, h.Link.Usable, h.Running = nil, false, nil }, nil, "", []string{
			"interface eth0 has no IPv4 address: the kernel can't send connections from it, and reports no error",
		}},
		{"no interface", func(h *Have, _ *Want) { h.Link = Link{} }, nil, "", []string{"there is no interface eth0"}},
		{"down", func(h *Have, _ *Want) { h.Link.Up = false }, nil, "", []string{"interface eth0 is down"}},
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

func TestTeardown(t *testing.T) {
	have := fine()
	if s := Teardown(have, want); len(s) != 2 || s[0].Daemon.Role != Backup || s[1].Daemon.Role != Master {
		t.Errorf("got %v", s)
	}
	have.Running[1].SyncID = 9 // somebody else's
	if s := Teardown(have, want); len(s) != 1 || s[0].Daemon.Role != Master {
		t.Errorf("got %v", s)
	}
	if s := Teardown(have, Want{}); len(s) > 0 {
		t.Errorf("got %v", s)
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

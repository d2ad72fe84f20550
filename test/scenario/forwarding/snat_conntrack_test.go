package forwarding

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/conntrack"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestSNATBesideSavedRuleset: the output of "nft list ruleset" names our held table, and must load all the same.
// That depends on how nft prints and reads the name; see nft.HeldSuffix.
func TestSNATBesideSavedRuleset(t *testing.T) {
	f := farm.New(t, 2)
	f.StartWebs()
	f.StartReady(snatFile(true))
	tables := func() string { return f.Host.Run("sh", "-c", "nft list tables | sort") }
	before, saved := tables(), f.Host.Run("nft", "list", "ruleset")
	scenario.Says(t, saved, "flags owner")
	load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(5*time.Millisecond), lab.Deadline(900*time.Millisecond))
	for _, text := range []string{saved, "flush ruleset\n" + saved, "flush ruleset\n"} {
		f.Host.Run("nft", "-f", f.Save("nftables.conf", text))
		lab.Eventually(t, "the tables are as before", func() bool { return tables() == before })
	}
	scenario.NoneFailed(t, load.Stop())

	f.Reload(snatFile(false))
	f.Host.Run("nft", "-f", f.Save("nftables.conf", saved))
	f.Reload(snatFile(true))
	f.Reload(snatFile(false))
	lab.Eventually(t, "no table is left", func() bool { return tables() == "" })
}

// TestSNATFreesClosedPorts: our timeout for closed connections is never longer than the operator's, and keeps all others.
func TestSNATFreesClosedPorts(t *testing.T) {
	f := farm.New(t, 2)
	p := lab.ServePushes(80, f.Nodes...)
	f.StartReady(snatFile(true))
	const sysctl = "net.netfilter.nf_conntrack_tcp_timeout_"
	for i, c := range []struct{ established, closed, want int }{{432000, 120, 65}, {3600, 120, 65}, {3600, 10, 10}} {
		f.Host.SetSysctl(sysctl+"established", fmt.Sprint(c.established))
		f.Host.SetSysctl(sysctl+"time_wait", fmt.Sprint(c.closed))
		time.Sleep(3 * time.Second)
		p.Open(farm.VIP4+":80", 20000+i, 1, f.Client)
		wantTimeout := func(state string, want int) {
			t.Helper()
			time.Sleep(time.Second)
			var got int
			entry := f.Host.Run("conntrack", "-L", "-p", "tcp", "--sport", fmt.Sprint(20000+i), "--state", state)
			_, _ = fmt.Sscanf(entry[strings.Index(entry, "tcp "):], "tcp 6 %d", &got)
			if got > want || got < want-5 {
				t.Errorf("%+v: %s has %d s left, want about %d", c, state, got, want)
			}
		}
		wantTimeout("ESTABLISHED", c.established)
		p.Conns[i].Server.Close()
		p.Conns[i].Client.Close()
		wantTimeout("TIME_WAIT", c.want)
	}
}

// TestSNATRunsOutOfPorts gives each source port for web1 an entry, as 1,000 connections a second would.
func TestSNATRunsOutOfPorts(t *testing.T) {
	f := farm.New(t, 2)
	f.StartWebs()
	f.StartReady(snatFile(true))
	farm.WriteFile(t, "/proc/sys/net/netfilter/nf_conntrack_max", "262144", 0)
	const seconds = 40
	web1, client := netip.MustParseAddrPort(f.Node(0, false)), netip.MustParseAddr("198.18.0.1")
	var entries []conntrack.Entry
	for port := range 1 << 16 {
		from, source := netip.AddrPortFrom(client, uint16(port)), netip.AddrPortFrom(f.Host.Addr("4"), uint16(port))
		entries = append(entries, conntrack.Entry{
			Original: conntrack.Flow{Protocol: table.TCP, From: from, To: netip.MustParseAddrPort(farm.VIP4 + ":80")},
			Reply:    conntrack.Flow{Protocol: table.TCP, From: web1, To: source},
			Seconds:  seconds,
		})
	}
	if err := f.Host.Do(func() error { return new(conntrack.Table).Put(entries[1024:]) }); err != nil {
		t.Fatal(err)
	}
	load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(200*time.Millisecond), lab.Deadline(900*time.Millisecond))
	namesPorts := func(s status.Status) bool {
		return strings.Contains(fmt.Sprint(s.Problems), web1.String()+": snat runs out of source ports")
	}
	f.Await("the status names the ports", namesPorts)
	if reason, _ := scenario.ExamineDirector(f.Director).Finding("source-ports"); !strings.Contains(reason, "source ports") {
		t.Errorf("the doctor says %q", reason)
	}
	for range 20 {
		time.Sleep(time.Second)
		if r := f.Status().Virtuals[0].Reals[0]; r.Weight == 0 {
			t.Fatalf("the healthy server is out: %+v", r)
		}
	}
	if r := load.Stop(); len(r.Failed) == 0 {
		t.Errorf("no client has failed: %v", r)
	}

	f.Nodes[0].Web(":81", "web1") // the doctor's cure
	f.Reload(strings.Replace(snatFile(true), `{ address = "192.168.0.102" }`, `{ address = "192.168.0.101:81" }`, 1))
	lab.Eventually(t, "web1 serves at its other port", func() bool {
		name, _ := f.Client.Get("http://"+farm.VIP4+"/", 900*time.Millisecond)
		return name == "web1"
	})
	time.Sleep(seconds * time.Second)
	f.Await("the status forgets the ports", func(s status.Status) bool { return !namesPorts(s) })
}

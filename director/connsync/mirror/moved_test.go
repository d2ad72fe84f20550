package mirror

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/connsync/compare"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// pinning is a kernel whose templates have connections until some time. It follows ip_vs_conn_expire;
// TestSessionsMoveAfterFailover shows the same with the real one.
type pinning struct {
	*kernel
	mirror *Table
	until  time.Time

	endings  int
	reported time.Time
	passedOn []byte
}

func (k *pinning) Write(list []byte) error {
	for record := range records.Split(list) {
		c, _ := records.Parse(record)
		isEnding := c.Template && c.Left == 1
		if isEnding {
			k.endings++
		}
		if !isEnding || time.Now().After(k.until) {
			_ = k.kernel.Write(record)
		} else if time.Since(k.reported) >= 30*time.Second {
			k.reported = time.Now()
			k.passedOn = append(k.passedOn, k.mirror.Screen(encode(template(k.entries[c.Key()].Real)))...)
		}
	}
	return nil
}

func TestPinnedTemplate(t *testing.T) {
	writes := func(real netip.AddrPort) func(*Table) {
		return func(mirror *Table) { _ = mirror.Write(encode(template(real))) }
	}
	doubts := func(mirror *Table) { writes(web1)(mirror); mirror.doubtTemplates(mirror.Scope(web)) }
	type result struct {
		server        netip.AddrPort
		minutesPinned int
	}
	for _, c := range []struct {
		name         string
		pinned       time.Duration
		first, later func(*Table) // later runs after each comparison
		want         result
	}{
		{"without connections", 0, writes(web2), writes(web2), result{web2, 0}},
		{"with closed connections", 2 * time.Minute, writes(web2), writes(web2), result{web2, 2}},
		{"with a long connection", 40 * time.Minute, writes(web2), writes(web2), result{web2, 40}},
		{"the client moves back", time.Hour, writes(web2), writes(web1), result{web1, 0}},
		{"the client hasn't moved", time.Hour, doubts, writes(web1), result{web1, 0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			mirror, plain := newTable()
			began := time.Now()
			k := &pinning{kernel: plain, mirror: mirror, until: began.Add(c.pinned - 1)}
			mirror.Backup = k
			_ = k.Write(encode(template(web1)))
			mirror.Add(encode(template(web1)))
			var got result
			for c.first(mirror); time.Since(began) < 50*time.Minute; c.later(mirror) {
				if missing, _ := mirror.Missing(t.Context(), web, 0); missing.Pinned > 0 {
					got.minutesPinned = int(time.Since(began) / time.Minute)
				}
				time.Sleep(2 * time.Second)
			}
			if got.server = k.living()[0].Real; got != c.want {
				t.Errorf("%s: got %+v, want %+v", c.name, got, c.want)
			}
			if len(k.passedOn) > 0 {
				t.Errorf("%s: the other directors get %x, want nothing", c.name, k.passedOn)
			}
			if most := 2 + int(c.pinned/pinnedPause); k.endings > most {
				t.Errorf("%s: got %d endings, want at most %d", c.name, k.endings, most)
			}
		})
	}
}

func TestScreenPassesOtherRecords(t *testing.T) {
	mirror, _ := newTable()
	mirror.addCopies(encode(udp(web2)))
	mirror.withheld[mirror.hash(records.KeyOf(encode(udp(web1))))] = true
	other := encode(tcp(1, web1), template(web1))
	if got := mirror.Screen(append(encode(udp(web1)), other...)); !slices.Equal(got, other) {
		t.Errorf("got %x, want %x", got, other)
	}
	if len(mirror.moved) > 0 {
		t.Errorf("got the moves %v, want none, because a flow can't be pinned", mirror.moved)
	}
}

// The kernel has a template from before this process, and the table names another real server.
func TestMovedBeforeThisProcess(t *testing.T) {
	sessions, nothing := Shortfall{Sessions: 1}, func(*Table) {}
	doubt := func(t *Table) { t.doubtTemplates(Scope{Shared: true}) } // it finds no template
	for _, c := range []struct {
		name    string
		missing Shortfall
		prepare func(*Table)
		want    netip.AddrPort
	}{
		{"sessions are missing", sessions, nothing, web2},
		{"only connections are missing", Shortfall{Connections: 1}, nothing, web1},
		{"again at once", sessions, doubt, web1},
		{"again after a minute", sessions, func(t *Table) { doubt(t); time.Sleep(doubtPause) }, web2},
		{"its own template", sessions, func(t *Table) { t.Add(encode(template(web2))) }, web1},
	} {
		synctest.Test(t, func(t *testing.T) {
			mirror, k := newTable()
			k.closed.Store(compare.LargeTable)
			_ = k.Write(encode(template(web1)))
			arrival := Arrival{Groups: web, Since: mirror.NextGeneration(), Reals: reals(web1, web2), Missing: c.missing}
			_ = mirror.Write(encode(template(web2), udp(web1), tcp(1, web1)))
			c.prepare(mirror)
			if err := mirror.Repair(t.Context(), arrival); err != nil {
				t.Fatal(err)
			}
			if len(mirror.moved) > 1 {
				t.Errorf("%s: %d entries are replaced, want only the template", c.name, len(mirror.moved))
			}
			_, _ = mirror.Missing(t.Context(), web, arrival.Since)
			want := sorted([]conns.Entry{template(c.want), udp(web1), tcp(1, web1)})
			if got := sorted(k.living()); !slices.Equal(got, want) {
				t.Errorf("%s: got %q, want %q", c.name, got, want)
			}
			if n := k.listed.Load(); n > 0 {
				t.Errorf("%s: %d entries were listed, want none", c.name, n)
			}
		})
	}
}

func TestTemplateOfMarkBelongsToItsAddresses(t *testing.T) {
	own, other := vip.Addr(), netip.MustParseAddr("192.0.2.2")
	session := records.Conn{Template: true, Virtual: at("0.0.0.7:0")}
	for _, c := range []struct {
		name    string
		vips    []netip.Addr
		foreign bool
	}{
		{"in the group", []netip.Addr{own}, false},
		{"in another group", []netip.Addr{other}, true},
		{"in both", []netip.Addr{own, other}, true},
		{"by hand", nil, true},
	} {
		marked := map[table.ServiceKey][]netip.Addr{table.ByMark(table.IPv4, 7): c.vips}
		scope := Scope{VIPs: []netip.Addr{own}, Others: []netip.Addr{other}, Marked: marked}
		if got := scope.foreign(session); got != c.foreign {
			t.Errorf("%s: foreign: %t, want %t", c.name, got, c.foreign)
		}
	}
}

package gate

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func parseVirtual(t *testing.T, keys string) *config.Config {
	t.Helper()
	cfg, _, err := config.Parse("f", []byte("virtual = [{ "+keys+" }]"))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestTrialWatchesAChangedMark(t *testing.T) {
	const plain = `address = "192.0.2.100:80,443", real = ["192.0.2.1"]`
	const marked, mark = plain + ", fwmark = 118", "fwmark 118/ipv4"
	for _, c := range []struct{ before, after, want string }{
		{plain, marked, "map[" + mark + ":[" + mark + " 192.0.2.100:80/tcp 192.0.2.100:443/tcp]]"},
		{marked, plain + ", fwmark = 119", "map[fwmark 119/ipv4:[fwmark 119/ipv4 " + mark + "]]"},
		{marked, strings.Replace(plain, ",443", "", 1), "map[192.0.2.100:80/tcp:[192.0.2.100:80/tcp " + mark + "]]"},
		{marked, marked, "map[]"},
	} {
		if got, _ := Touched(parseVirtual(t, c.before), parseVirtual(t, c.after)); fmt.Sprint(got) != c.want {
			t.Errorf("from %s to %s:\ngot  %v\nwant %s", c.before, c.after, got, c.want)
		}
	}
}

func TestMarkIsAddedWhileTheBackupServes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, reals := t.TempDir(), []string{"1:down", "2:up tier=2"}
		now := running(fileWithReals(t, dir, "", reals...), reals...)
		now.Busy = nil
		v := New(now, fileWithReals(t, dir, "fwmark = 118", reals...), Question{}).Judge(t.Context())
		if got := wordFor(v); got != "loads" {
			t.Errorf("got %s (%q), want loads", got, v.Warnings)
		}
	})
}

func TestUntestedPortOfAMark(t *testing.T) {
	const marked = `address = "192.0.2.100:80,443", fwmark = 118, `
	for keys, want := range map[string]string{
		`forward = "nat", real = ["192.0.2.1"], check.port = 9000`:      "192.0.2.1:80",
		`forward = "nat", real = ["192.0.2.1:8080"], check.port = 9000`: "192.0.2.1:8080",
		`forward = "nat", real = ["192.0.2.1"], check.port = 443`:       "invalid AddrPort",
		`forward = "dr", real = ["192.0.2.1"], check.port = 9000`:       "invalid AddrPort",
	} {
		v := &parseVirtual(t, marked+keys).Virtuals[0]
		if got := untestedPort(v, &v.Reals[0]).String(); got != want {
			t.Errorf("%s: got %s, want %s", keys, got, want)
		}
	}
}

func TestUntestedPortOfAListedServerWithPersistence(t *testing.T) {
	cfg := parseVirtual(t, `address = "192.0.2.100:3389", fwmark = 118, forward = "nat", persistence = "5m", real = []`)
	listed := config.RealChange{Service: cfg.Virtuals[0].Service.ServiceKey, Addr: netip.MustParseAddrPort("192.0.2.1:8080")}
	cfg, _ = cfg.WithReals([]config.RealChange{listed})
	v := &cfg.Virtuals[0]
	if got, want := untestedPort(v, &v.Reals[0]).String(), "192.0.2.1:3389"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestPlanCountsNoClosedConnectionsOfAMark(t *testing.T) {
	const marked = `address = "192.0.2.100:80,443", fwmark = 118, `
	before := parseVirtual(t, marked+`real = ["192.0.2.1"]`)
	for _, after := range []string{marked + `real = []`, `address = "192.0.2.100:80", real = []`} {
		now, v := running(before, "up"), &before.Virtuals[0]
		now.Facts.Ours = map[table.ServiceKey]bool{v.Service.ServiceKey: true}
		have := table.Have{
			State: now.Facts.Last.Table(),
			Reals: map[table.Pair]table.Counters{pairOf(v, v.Reals[0].Addr): {Active: 2, Inactive: 50}},
		}
		steps, _ := now.Steps(parseVirtual(t, after), have)
		var got uint32
		for _, s := range steps {
			got += s.Finishing + s.Cuts
		}
		if got != 2 {
			t.Errorf("%s: got %d connections, want 2", after, got)
		}
	}
}

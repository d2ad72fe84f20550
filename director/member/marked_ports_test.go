package member

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// markedIn returns a file with the VIPs .10 and .11 in the groups a and b, and one virtual service with a firewall mark.
func markedIn(t *testing.T, keys string) *config.Config {
	t.Helper()
	cfg, _, err := config.Parse("f", []byte(`
		cluster = { name = "lb1", listen = "192.0.2.3:7946", join = ["192.0.2.4:7946"], insecure = true }
		vip = [{ address = "192.0.2.10" }, { address = "192.0.2.11" }]
		group = [{ name = "a", vips = ["192.0.2.10"] }, { name = "b", vips = ["192.0.2.11"] }]
		virtual = [{ fwmark = 1, check.port = 80, real = ["10.0.0.1"], `+keys+` }]`))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestGroupOfMark(t *testing.T) {
	for keys, want := range map[string]string{
		`address = "192.0.2.11:80,443"`:        `"b" true`,
		`address = "192.0.2.10-192.0.2.11:80"`: `"" true`,
		`address = "127.0.0.9:80"`:             `"" false`,
		`family = "ipv4"`:                      `"" true`,
	} {
		var m Member
		cfg := markedIn(t, keys)
		m.cfg.Store(cfg)
		name, ok := m.groupOf(cfg.Virtuals[0].Service.ServiceKey)
		if got := fmt.Sprintf("%q %t", name, ok); got != want {
			t.Errorf("%s: got %s, want %s", keys, got, want)
		}
	}
}

func TestFingerprintHasMarkedPorts(t *testing.T) {
	seen := map[uint64]string{}
	for _, keys := range []string{`family = "ipv4"`, `address = "192.0.2.10:80"`, `address = "192.0.2.10:80-81"`} {
		sum := fingerprint(markedIn(t, keys))
		if other, ok := seen[sum]; ok {
			t.Errorf("%s and %s have the same fingerprint", keys, other)
		}
		seen[sum] = keys
	}
}

func TestVIPOutsideOfAllGroups(t *testing.T) {
	var m Member
	m.cfg.Store(markedIn(t, `family = "ipv4"`))
	if name, ok := m.groupOf(table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.99:80"))); ok {
		t.Errorf("got the group %q, want none", name)
	}
}

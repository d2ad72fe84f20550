package movecheck

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/config"
)

func TestWhichClientsAreForwarded(t *testing.T) {
	const remote = `, real = ["10.0.0.1"]`
	for keys, want := range map[string]bool{
		`address = "192.0.2.10:80"` + remote:                    true,
		`address = "192.0.2.10:25"` + remote:                    false,
		`address = "192.0.2.10:0", persistence = "5m"` + remote: true,
		`address = "192.0.2.10:70-90", fwmark = 1` + remote:     true,
		`family = "ipv4", fwmark = 1` + remote:                  true,
		`address = "192.0.2.10:80", real = ["127.0.0.1"]`:       false,
	} {
		cfg, _, err := config.Parse("f", []byte("virtual = [{ check.port = 80, "+keys+" }]"))
		if err != nil {
			t.Fatal(err)
		}
		to := served.Destination{Addr: netip.MustParseAddrPort("192.0.2.10:80")}
		if got := (Move{virtuals: cfg.Virtuals}).forwards(to); got != want {
			t.Errorf("%s: got %t, want %t", keys, got, want)
		}
	}
}

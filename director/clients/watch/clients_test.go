package watch

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
)

func TestOnlyServicesOfThisDirectorAreWatched(t *testing.T) {
	w := Watch{Addresses: func() []status.Address {
		return []status.Address{
			{Address: "192.0.2.10/32", State: status.AddressElsewhere},
			{Address: "192.0.2.11/32", State: status.AddressAdded},
		}
	}}
	for keys, want := range map[string]bool{
		`address = "192.0.2.10:80"`:                        false,
		`address = "192.0.2.11:80"`:                        true,
		`address = "192.0.2.10-192.0.2.11:80", fwmark = 1`: true,
		`family = "ipv4", fwmark = 1`:                      true,
	} {
		cfg, _, err := config.Parse("f", []byte(`virtual = [{ check.port = 80, real = ["10.0.0.1"], `+keys+" }]"))
		if err != nil {
			t.Fatal(err)
		}
		if got := len(w.servicesHere(cfg)) > 0; got != want {
			t.Errorf("%s: got %t, want %t", keys, got, want)
		}
	}
}

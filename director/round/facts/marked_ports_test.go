package facts

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

func TestWhichMarksRemoveAVanishedServer(t *testing.T) {
	for keys, want := range map[string]bool{
		`address = "192.0.2.10:80,443"`:                     true,
		`address = "192.0.2.10:80,443", persistence = "5m"`: false,
		`family = "ipv4", check.port = 80`:                  false,
	} {
		cfg, _, err := config.Parse("f", []byte(`virtual = [{ fwmark = 118, real = ["10.0.0.1"], `+keys+` }]`))
		if err != nil {
			t.Fatal(err)
		}
		if got := removesVanished(&cfg.Virtuals[0]); got != want {
			t.Errorf("%s: got %t, want %t", keys, got, want)
		}
	}
}

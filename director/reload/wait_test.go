package reload

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

func TestTroubleOfTheOnlyServiceIsAnOutage(t *testing.T) {
	const file = `virtual = [{ address = "192.0.2.10:80,443", fwmark = 1, real = ["10.0.0.1"] }]`
	cfg, _, err := config.Parse("f", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	for troubled, want := range map[string]bool{"fwmark 1/ipv4": true, "192.0.2.10": true, "192.0.2.11": false} {
		if got := servesNothing(cfg, map[string]string{troubled: "it fails"}); got != want {
			t.Errorf("%s: got %t, want %t", troubled, got, want)
		}
	}
}

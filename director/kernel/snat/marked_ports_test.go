package snat

import (
	"fmt"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

// TestRulesOfAMarkNameItsPorts: a rule for each real server would miss one that stands in after discovery removed it.
func TestRulesOfAMarkNameItsPorts(t *testing.T) {
	cfg, _, err := config.Parse("f", []byte(`virtual = [
		{ address = "192.0.2.10:80,5000-5999", fwmark = 118, forward = "nat", snat = true, real = ["10.0.0.1"] },
	]`))
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, r := range Rules(cfg) {
		got += fmt.Sprintln(r.Service, r.Last, r.Real.IsValid())
	}
	if want := "192.0.2.10:80/tcp 80 false\n192.0.2.10:5000/tcp 5999 false\n"; got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

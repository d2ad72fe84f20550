package main

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestPlanOfMarkRules(t *testing.T) {
	const rule, sentence = "192.0.2.10:80/tcp gets mark 1", "The new nftables rules for firewall marks are: "
	for _, c := range []struct {
		name, keys string
		installed  []string
		ours       bool // this director has created the mark's virtual service
		want       string
	}{
		{"new", "fwmark = 1", nil, false, sentence + rule + "."},
		{"the same", "fwmark = 1", []string{rule}, true, ""},
		{"removed", "", []string{rule}, true, sentence + "none."},
		{"those of another director", "", []string{rule}, false, ""},
	} {
		cfg, _, err := config.Parse("f", []byte("[[virtual]]\naddress = \"192.0.2.10:80\"\n"+c.keys))
		if err != nil {
			t.Fatal(err)
		}
		owned := map[table.ServiceKey]bool{}
		if c.ours {
			owned[table.ByMark(table.IPv4, 1)] = true
		}
		if got, err := previewMarks(cfg, machineNow{marks: c.installed}, owned); got != c.want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", c.name, got, err, c.want)
		}
	}
}

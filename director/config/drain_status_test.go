package config

import (
	"strings"
	"testing"
)

func TestDrainStatusIsRefused(t *testing.T) {
	const (
		virtual = "[[virtual]]\nname = 'web'\naddress = '192.0.2.10:80'\nreal = [{ address = '127.0.0.1' }]\n"
		leaves  = "check = { type = 'http', drain_status = 410 }\n"
		forAll  = "[check]\ntype = 'http'\ndrain_status = 410\n"
	)
	for _, tt := range []struct{ file, want string }{
		{virtual + leaves, ""},
		{virtual + leaves + "scheduler = 'mh'", ""},
		{forAll + virtual + "exclusive = true\ncheck = { type = 'mysql' }", ""},
		{forAll + virtual + "exclusive = true\ncheck = { drain_status = 0 }", ""},
		{forAll + virtual + "exclusive = true", `:3: drain_status: with exclusive = true, clients are refused while the writer drains; write drain_status = 0`},
		{virtual + leaves + "scheduler = 'dh'", `:5: drain_status: the scheduler "dh"`},
		{virtual + leaves + "scheduler = 'sh'\npersistence = '5m'", `:5: drain_status: the scheduler "sh"`},
		{virtual + "check = { type = 'http', drain_status = 503 }", ":5: drain_status: 503 is not between 400 and 499"},
		{virtual + "check = { type = 'http', drain_status = 410, status = '200-499' }", ":5: drain_status: 410 passes the check"},
		{virtual + "check = { type = 'connect', drain_status = 410 }", ":5: drain_status: "},
		{
			"[cluster]\njoin = ['127.0.0.1']\n[[cluster.track]]\ncheck = { type = 'http', address = '127.0.0.1', drain_status = 410 }",
			"drain_status: is only for real servers",
		},
	} {
		_, _, err := Parse("f", []byte(tt.file))
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s\ngives %v, want %q", tt.file, err, tt.want)
		}
	}
}

func TestDiffShowsDrainStatus(t *testing.T) {
	const file = "[[virtual]]\naddress = '192.0.2.10:80'\nreal = ['127.0.0.1']\n[virtual.check]\ntype = 'http'\n"
	before, _ := mustParse(t, file)
	after, _ := mustParse(t, file+"drain_status = 410")
	if got := Diff(before, after); len(got) != 1 || !strings.Contains(got[0], "drain_status") || !strings.Contains(got[0], "410") {
		t.Errorf("the changes are %q", got)
	}
}

package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestExclusiveRefuses(t *testing.T) {
	const file = "[[virtual]]\naddress = \"192.0.2.10:5432\"\nexclusive = true\nreal = [\"192.0.2.1\", \"192.0.2.2\"]\n"
	const group = "[[group]]\nname = \"all\"\nvips = [\"192.0.2.10\"]\nholders = \"all\""
	for text, want := range map[string]string{
		file: "",
		file + `fallback = { address = "192.0.2.3" }`: ":5: fallback: can't be combined with exclusive = true",
		file + `min_up = 2`:                           ":5: min_up: can't be combined with exclusive = true",
		file + `slow_start = "10s"`:                   ":5: slow_start: can't be combined with exclusive = true",
		file + `fail_open = {}`:                       ":5: fail_open: can't be combined with exclusive = true",
		file + `damping = {}`:                         ":5: damping: can't be combined with exclusive = true",
		file + `protocol = ["tcp", "udp"]`:            ":3: exclusive: needs a single address, port and protocol",

		strings.Replace(file, "5432", "5432,5433", 1):                                                              ":3: exclusive: needs a single address, port and protocol",
		strings.Replace(file, `"192.0.2.2"`, `{ address = "192.0.2.2", tier = 2 }`, 1):                             ":4: tier: with exclusive = true",
		file + "[cluster]\njoin = [\"192.0.2.5\", \"192.0.2.6\"]\nkey_file = \"/etc/ipvsd/cluster.key\"\n" + group: ":1: exclusive: several directors can get",
	} {
		cfg, _, err := Parse("ipvsd.toml", []byte(text))
		if want == "" && (err != nil || !cfg.Virtuals[0].Exclusive) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s\ngot %v, want %q", text, err, want)
		}
	}
}

func TestWriterOnDirector(t *testing.T) {
	const file = "[cluster]\njoin = [\"192.0.2.1\", \"192.0.2.2\"]\nkey_file = \"/etc/ipvsd/cluster.key\"\n" +
		"[[virtual]]\naddress = \"192.0.2.10:5432\"\nexclusive = true\n"
	_, warnings, err := Parse("ipvsd.toml", []byte(file+`real = ["192.0.2.1", "192.0.2.2"]`))
	if err != nil || strings.Contains(fmt.Sprint(warnings), "a real server is a director") {
		t.Errorf("%v, %v", warnings, err)
	}
}

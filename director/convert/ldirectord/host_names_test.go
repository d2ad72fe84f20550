package ldirectord

import (
	"slices"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

func TestHostNames(t *testing.T) {
	const first, second = "virtual=www.example.org:80\n", "virtual=192.0.2.2:80\n"
	for text, want := range map[string][]string{
		"\treal=web01:80 gate\n\treal=10.0.0.12:80 gate\n":        {"web01", ""},
		"\treal=10.0.0.11:81 masq\n\treal=web01:82 masq\n":        {"web01", "web01"},
		"\treal=sql01->sql03:80 gate\n":                           {"sql01", "", "sql03"},
		"\treal=0x0a.0.0.1:80 gate\n":                             {""},
		"\treal=web01:80 masq\n\treal=alias:81 masq\n":            {"web01", "alias"},
		"\treal=web01:80 gate\n" + second + "\treal=alias gate\n": {"web01", "web01"},
		"\treal=web01:80 gate\nvirtual=1\n\treal=alias gate\n":    {"web01", ""},
		"virtual6=[2001:db8::1]:80\n\treal6=six:80 gate\n":        {"six"},

		"\treal=web01:80 masq\n\treal=alias:81 masq\nmaintenancedir=/etc/x\n": {"", ""},
	} {
		bothWays(t, first+text, func(t *testing.T, cfg *config.Config, _ string) {
			var got []string
			for _, v := range cfg.Virtuals {
				for _, r := range v.Reals {
					got = append(got, cfg.RealNames.Of(r.Addr))
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("%q: the names are %q, want %q", text, got, want)
			}
		})
	}
}

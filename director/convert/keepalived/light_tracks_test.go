package keepalived

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/ipvsd/ipvsd/director/convert"
)

func TestLightTracks(t *testing.T) {
	const file = "vrrp_script proxy {\nscript \"pidof haproxy\"\nweight %d\n}\n" +
		"vrrp_instance A {\ninterface eth0\n%s\nvirtual_ipaddress {\n192.0.2.10\n}\ntrack_script {\nproxy\n}\n}\n"
	advice := regexp.MustCompile(`priority (\d+) or more`)
	for _, tt := range []struct {
		instance string
		weight   int
		want     string // the priority that another director needs
	}{
		{"priority 150", -20, "131"},
		{"priority 150", -60, ""},
		{"priority 150", 0, ""},
		{"priority 101", 2, ""},
		{"priority 101\nnopreempt", 2, "109"},
		{"priority 50\nnopreempt", -2, "58"},
	} {
		files := []convert.File{{Name: "keepalived.conf", Data: fmt.Appendf(nil, file, tt.weight, tt.instance)}}
		got := ""
		for _, note := range Convert(files, convert.Options{}).Notes {
			if m := advice.FindStringSubmatch(note.Text); m != nil && !note.Dropped { // a dropped one changes the exit status
				got = m[1]
			}
		}
		if got != tt.want {
			t.Errorf("%q with weight %d: the advice names priority %q, want %q", tt.instance, tt.weight, got, tt.want)
		}
	}
}

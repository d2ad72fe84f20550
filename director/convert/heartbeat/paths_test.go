package heartbeat

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/convert"
)

func TestSecondPathHasOneMessage(t *testing.T) {
	join := []netip.Addr{netip.MustParseAddr("192.0.2.3"), netip.MustParseAddr("192.0.2.4")}
	for text, want := range map[string]int{
		"bcast eth0 eth1":                               1,
		"ucast eth0 192.0.2.4\nbcast eth1":              1,
		"bcast eth1\nucast eth0 192.0.2.4":              1,
		"bcast eth0\nmcast eth1 225.0.0.1 694 1 0":      1,
		"ucast eth0 192.0.2.4\nucast eth1 198.51.100.4": 1,
		"ucast eth0 192.0.2.4\nbcast eth0":              0,
	} {
		for _, directors := range [][]netip.Addr{nil, join} {
			result := Convert([]convert.File{{Name: "ha.cf", Data: []byte(text)}}, convert.Options{Directors: directors})
			got := 0
			for _, n := range result.Notes {
				got += strings.Count(n.Text, "one address of each director")
			}
			if got != want {
				t.Errorf("%q with --join %v: %d messages, want %d: %v", text, directors, got, want, result.Notes)
			}
		}
	}
}

package checker

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
)

func TestGainedSubnets(t *testing.T) {
	parse := func(list string) ownAddresses {
		own := ownAddresses{}
		for text := range strings.FieldsSeq(list) {
			p := netip.MustParsePrefix(text)
			own[p.Addr()] = p.Masked()
		}
		return own
	}
	for now, want := range map[string]string{
		"":                                     "[] false",
		"192.0.2.1/24":                         "[] false",
		"192.0.2.1/24 192.0.2.10/24":           "[] true",
		"192.0.2.1/24 10.0.0.1/32":             "[] true",
		"192.0.2.1/24 10.0.0.1/24 10.0.0.2/24": "[10.0.0.0/24] true",
		"192.0.2.1/24 2001:db8::1/64":          "[2001:db8::/64] true",
	} {
		if got := fmt.Sprint(parse(now).gainsSince(parse("192.0.2.1/24"))); got != want {
			t.Errorf("%q: got %s, want %s", now, got, want)
		}
	}
}

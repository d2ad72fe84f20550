package host

import (
	"net/netip"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestParseRoute(t *testing.T) {
	p, a := netip.MustParsePrefix, netip.MustParseAddr
	const unicast = unix.RTN_UNICAST
	for text, want := range map[string]Route{
		"default via 192.0.2.1":          {Type: unicast, To: p("0.0.0.0/0"), Via: a("192.0.2.1")},
		"default via fe80::1 dev eth0":   {Type: unicast, To: p("::/0"), Via: a("fe80::1"), Dev: "eth0"},
		"default dev eth0.7 table main":  {Type: unicast, To: p("0.0.0.0/0"), Dev: "eth0.7", Table: 254},
		"::/0 dev eth0 mtu 1400":         {Type: unicast, To: p("::/0"), Dev: "eth0", MTU: 1400},
		"0/0 gw 192.0.2.1":               {Type: unicast, To: p("0.0.0.0/0"), Via: a("192.0.2.1")},
		"172.16/12 dev a":                {Type: unicast, To: p("172.16.0.0/12"), Dev: "a"},
		"10.1.0.0/255.255.0.0 dev a":     {Type: unicast, To: p("10.1.0.0/16"), Dev: "a"},
		"blackhole 198.51.100.7":         {Type: unix.RTN_BLACKHOLE, To: p("198.51.100.7/32")},
		"10.0.0.0/8 dev eth1 scope link": {Type: unicast, To: p("10.0.0.0/8"), Dev: "eth1", Scope: unix.RT_SCOPE_LINK},
		"src 192.0.2.10 to 10.0.0.0/8 via 192.0.2.1 onlink metric 5 table 1000": {
			Type: unicast, To: p("10.0.0.0/8"), Via: a("192.0.2.1"), Src: a("192.0.2.10"), OnLink: true, Metric: 5, Table: 1000,
		},
	} {
		if got, err := ParseRoute(text, false); got != want || err != nil {
			t.Errorf("%q: %+v, %v; want %+v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"":                                 "the destination is missing",
		"default":                          "the route has no next hop",
		"default via":                      `"via" needs a value`,
		"default via gateway":              "write an IP address",
		"default via 192.0.2.1 proto boot": `leave out "proto" and its value`,
		"local 10.0.0.0/8 dev lo":          "write a [[vip]]",
		"10.0.0.0 netmask 255.0.0.0":       "after a slash",
		"10.0.0.0/255.0.255.0 dev a":       "a length from 0 to 32",
		"default dev a\n10.0.0.0/8 dev b":  "several entries need a list",
		"10.0.0.1/8 dev eth0":              "write 10.0.0.0/8",
		"10.0.0.0/33 dev eth0":             "a length from 0 to 32",
		"10.0.0.0/8 via 2001:db8::1":       "different IP versions",
		"default dev a dev b":              `"dev" is given twice`,
		"default dev eth0:1":               "can't be the name of an interface",
		"default dev eth0 table isp":       "write its number",
		"default dev eth0 table 255":       "for the addresses of this machine",
		"default dev eth0 metric -1":       "write a number",
		"blackhole default dev eth0":       "forwards nothing",
	} {
		if _, err := ParseRoute(text, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestParseRule(t *testing.T) {
	p := netip.MustParsePrefix
	for text, want := range map[string]Rule{
		"from 192.0.2.10 table 7":                      {From: p("192.0.2.10/32"), Table: 7},
		"from 192.0.2.10/24 lookup main":               {From: p("192.0.2.0/24"), Table: 254},
		"from all to 2001:db8::/32 pref 100 table 300": {IPv6: true, To: p("2001:db8::/32"), Priority: 100, Table: 300},
		"fwmark 0x10/0xf0 iif a oif b table 7":         {IPv6: true, Mark: 16, Mask: 240, In: "a", Out: "b", Table: 7},
	} {
		if got, err := ParseRule(text, true); got != want || err != nil {
			t.Errorf("%q: %+v, %v; want %+v", text, got, err, want)
		}
	}
	for text, want := range map[string]string{
		"from 192.0.2.10":                "the table is missing",
		"from 192.0.2.10 to ::1 table 7": "different IP versions",
		"priority 0 table 7":             "a number from 1",
		"table 7 lookup 8":               `"table" is given twice`,
		"tos 4 table 7":                  `"tos" is not known`,
	} {
		if _, err := ParseRule(text, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

// FuzzRoutesAndRules: what is accepted is complete and of one IP version, and an error is one line.
func FuzzRoutesAndRules(f *testing.F) {
	f.Add("src 192.0.2.10 to 10.0.0.0/8 via 192.0.2.1 dev eth0 onlink metric 5 table 7", false)
	f.Add("from 2001:db8::1/64 to all fwmark 1/3 iif a priority 9 lookup main", true)
	f.Fuzz(func(t *testing.T, text string, ipv6 bool) {
		check := func(err error, complete, ipv6 bool, addrs ...netip.Addr) {
			if err != nil {
				if strings.Contains(err.Error(), "\n") {
					t.Errorf("%q: %q", text, err)
				}
				return
			}
			for _, a := range addrs {
				if !complete || a.IsValid() && a.Is6() != ipv6 {
					t.Errorf("%q was accepted", text)
				}
			}
		}
		route, err := ParseRoute(text, ipv6)
		check(err, route.To.IsValid() && route.To == route.To.Masked(), route.To.Addr().Is6(), route.Via, route.Src)
		rule, err := ParseRule(text, ipv6)
		check(err, rule.Table != 0, rule.IPv6, rule.From.Addr(), rule.To.Addr())
	})
}

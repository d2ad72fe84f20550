package vip

import (
	"net/netip"
	"testing"
)

func TestFromStrangers(t *testing.T) {
	const asked = "192.0.2.10"
	links := []Link{{MAC: [6]byte{1}}}
	own := []Held{{Interface: "eth1", Addr: netip.MustParsePrefix("198.51.100.1/24")}}
	for _, addr := range []string{"192.0.2.1/24", "192.0.2.11/24", "2001:db8::1/64", "fe80::1/64"} {
		own = append(own, Held{Interface: "eth0", Addr: netip.MustParsePrefix(addr)})
	}
	for _, tt := range []struct {
		name     string
		mac      byte
		answers  []string
		stranger bool
	}{
		{"another machine", 9, []string{asked}, true},
		{"a second interface", 1, []string{asked}, false},
		{"a proxy", 9, []string{asked, "192.0.2.1", "192.0.2.11"}, false},
		{"a proxy for IPv6", 9, []string{"2001:db8::10", "2001:db8::1"}, false},
		{"a real server that has another VIP, too", 9, []string{asked, "192.0.2.11"}, true},
		{"a proxy only for the other IP version", 9, []string{asked, "2001:db8::1"}, true},
	} {
		var answers []Announcement
		for _, addr := range tt.answers {
			answers = append(answers, Announcement{Interface: "eth0", Addr: netip.MustParseAddr(addr), MAC: [6]byte{tt.mac}})
		}
		got := FromStrangers(answers, links, own)
		if len(got) > 1 || (len(got) == 1 && got[0] == answers[0]) != tt.stranger {
			t.Errorf("%s: got %v", tt.name, got)
		}
	}
}

func TestFromServer(t *testing.T) {
	answer := func(link, addr string, mac byte) Announcement {
		return Announcement{Interface: link, Addr: netip.MustParseAddr(addr), MAC: [6]byte{mac}}
	}
	web1, web2 := answer("eth0", "192.0.2.11", 1), answer("eth0", "192.0.2.12", 2)
	gatewayForWeb2 := answer("eth0", "192.0.2.12", 1)
	for _, tt := range []struct {
		name    string
		servers []Announcement
		want    bool
	}{
		{"one of two servers", []Announcement{web1, web2}, true},
		{"a switch that answers only for the VIP", []Announcement{web2}, false},
		{"a gateway that answers for all", []Announcement{web1, gatewayForWeb2}, false},
		{"a gateway that answers beside the servers", []Announcement{web1, gatewayForWeb2, web2}, false},
		{"the only server", []Announcement{web1}, false},
		{"a gateway, and a server in another network", []Announcement{web1, answer("eth1", "198.51.100.12", 2)}, false},
		{"a gateway for each IP version", []Announcement{web1, answer("eth0", "2001:db8::12", 2)}, false},
	} {
		if got := FromServer(answer("eth0", "192.0.2.10", 1), tt.servers); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

package core

import "testing"

func TestCompareThePortsOfAMark(t *testing.T) {
	const http, https = "192.0.2.10:80/tcp", "192.0.2.10:443/tcp"
	for _, c := range []struct{ name, here, there, want string }{
		{"the same", http + " " + https, http + " " + https, ""},
		{"another order", http + " " + https, https + " " + http, ""},
		{"one more", http, http + " " + https, ""},
		{"one less", http + " " + https, http, https},
		{"another protocol", https, "192.0.2.10:443/udp", https},
		{"another address", https, "192.0.2.11:443/tcp", https},
		{"within a range", http + " " + https, "192.0.2.10:1-65535/tcp", ""},
		{"a range in parts", "[2001:db8::1]:80-90/tcp", "[2001:db8::1]:86-90/tcp [2001:db8::1]:80-85/tcp", ""},
		{"a gap", "[2001:db8::1]:80-90/tcp", "[2001:db8::1]:80-84/tcp [2001:db8::1]:86-90/tcp", "[2001:db8::1]:80-90/tcp"},
		{"it names no ports", http, "", ""},
	} {
		with := func(ports string) Ability {
			return Ability{Services: []Service{{Key: "fwmark 118/ipv4", Level: ServesAll, Ports: ports}}}
		}
		got, want := "", ""
		for _, lost := range with(c.here).Compare(with(c.there)).Lost {
			got += lost.Why
		}
		if c.want != "" {
			want = c.want + " is missing from its configuration"
		}
		if got != want {
			t.Errorf("%s: got the loss %q, want %q", c.name, got, want)
		}
	}
}

func TestMissingPortOfAMarkIsNotAlwaysALoss(t *testing.T) {
	const key, both, one = "fwmark 118/ipv4", "192.0.2.10:80/tcp 192.0.2.10:443/tcp", "192.0.2.10:80/tcp"
	standby := Ability{Services: []Service{{Key: key, Level: ServesAll, Ports: one}}}
	for name, c := range map[string]struct {
		holder Service
		gained int
	}{
		"the holder serves nobody":   {Service{Key: key, Level: ServesNobody, Ports: both}, 1},
		"the service has no clients": {Service{Key: key, Level: ServesAll, Ports: both, Unused: true}, 0},
	} {
		got := Ability{Services: []Service{c.holder}}.Compare(standby)
		if len(got.Lost) > 0 || len(got.Gained) != c.gained {
			t.Errorf("%s: got %+v, want no loss, and %d gains", name, got, c.gained)
		}
	}
}

package config

import "testing"

func TestLabelsOfMarkedPorts(t *testing.T) {
	for _, c := range []struct{ keys, label, where string }{
		{`name = "web", address = "192.0.2.10:80,443"`, "web", "192.0.2.10:80,443/tcp"},
		{`name = "fwmark-web", address = "192.0.2.10:80"`, "fwmark-web", "192.0.2.10:80/tcp"},
		{`address = "192.0.2.10:443,8000-8010", protocol = ["udp", "tcp"]`, "", "192.0.2.10:443,8000-8010/tcp,udp"},
		{`address = "192.0.2.10-192.0.2.12:80,443"`, "", "192.0.2.10-192.0.2.12:80,443/tcp"},
		{`address = "[2001:db8::1-2001:db8::2]:80"`, "", "[2001:db8::1-2001:db8::2]:80/tcp"},
		{`address = "192.0.2.10:1,3,5,7,9,11,13"`, "", "192.0.2.10:1,3,5,7,9,11,.../tcp"},
		{`family = "ipv4", check.port = 80`, "fwmark-118/ipv4", "fwmark 118/ipv4"},
	} {
		cfg, _, err := Parse("f", []byte("virtual = [{ fwmark = 118, "+c.keys+" }]"))
		if err != nil {
			t.Fatal(err)
		}
		if c.label == "" {
			c.label = c.where
		}
		if v := &cfg.Virtuals[0]; v.Label() != c.label || v.Where() != c.where {
			t.Errorf("%s: got %q at %q, want %q at %q", c.keys, v.Label(), v.Where(), c.label, c.where)
		}
		if _, err := FindVirtual(cfg, c.label); err != nil {
			t.Errorf("%s: a command doesn't accept its label: %v", c.keys, err)
		}
	}
}

func TestWithoutZeroPort(t *testing.T) {
	for address, want := range map[string]string{
		"192.0.2.1:0": "192.0.2.1", "192.0.2.1:80": "192.0.2.1:80", "[2001:db8::1]:0": "2001:db8::1",
		"2001:db8::1:0": "2001:db8::1:0", "": "",
	} {
		if got := WithoutZeroPort(address); got != want {
			t.Errorf("%q: got %q, want %q", address, got, want)
		}
	}
}

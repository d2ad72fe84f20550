package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestDefaultWeightOfTracks(t *testing.T) {
	const (
		process = "{ process = 'haproxy' }"
		check   = "{ check = { address = '127.0.0.1:80' } }"
		command = "{ command = '/bin/true' }"
	)
	for _, c := range []struct{ tracks, want string }{
		{process, "[254]"},
		{process + "," + check + "," + command, "[254 254 254]"},
		{process + ", { interface = 'eth1' }", "[254 0]"},
		{process + ", { process = 'sshd', weight = 0 }", "[254 0]"},
		{"{ process = 'haproxy', weight = 20 }", "[20]"},
		{command + ", { process = 'haproxy', weight = 50 }", "[20 50]"},
		{command + ", { gateway = '192.0.2.1' }", "[20 20]"},
		{command + ", { fewer_reals = 1 }", "[20 20]"},
		{command + ", { file = '/run/weight' }", "[20 -1]"},
	} {
		cfg, _ := mustParse(t, "[[vip]]\naddress = '192.0.2.10'\n[cluster]\njoin = ['192.0.2.3', '192.0.2.4']\ntrack = ["+c.tracks+"]")
		var weights []int
		for _, track := range cfg.Cluster.Tracks {
			weights = append(weights, track.Weight)
		}
		if got := fmt.Sprint(weights); got != c.want {
			t.Errorf("%s: got %s, want %s", c.tracks, got, c.want)
		}
	}
}

func TestDefaultFallbackFlag(t *testing.T) {
	for keys, want := range map[string]table.Flags{
		"scheduler = 'sh'":                              table.Sched1,
		"scheduler = 'mh'\nquiescent = false":           table.Sched1,
		"scheduler = 'mh'\nscheduler_flags = 'mh-port'": table.Sched1 | table.Sched2,
		"scheduler = 'sh'\npersistence = '5m'":          0,
		"scheduler = 'dh'":                              0,
		"scheduler = 'wlc'":                             0,
	} {
		cfg, _ := mustParse(t, "[[virtual]]\naddress = '192.0.2.10:80'\n"+keys)
		if got := cfg.Virtuals[0].Service.Flags; got != want {
			t.Errorf("%q: got the flags %#x, want %#x", keys, got, want)
		}
	}
}

func TestDefaultFall(t *testing.T) {
	const exclusive = "exclusive = true\n"
	for _, c := range []struct{ keys, ofReal, want string }{
		{"", "", "[1]"},
		{exclusive, "", "[2]"},
		{exclusive, ", check = { port = 8008 }", "[2]"},
		{exclusive, ", check = { fall = 1 }", "[1]"},
		{exclusive + "check = { fall = 1 }", "", "[1]"},
		{exclusive + "check = [{ port = 1 }, { port = 2, fall = 1 }, { port = 3 }]", "", "[2 1 2]"},
		{exclusive + "[check]\nfall = 1", "", "[1]"},
	} {
		cfg, _ := mustParse(t, "[[virtual]]\naddress = '192.0.2.10:5432'\nreal = [{ address = '192.0.2.11'"+c.ofReal+" }]\n"+c.keys)
		var falls []int
		for _, check := range cfg.Virtuals[0].Reals[0].Checks() {
			falls = append(falls, check.Fall)
		}
		if got := fmt.Sprint(falls); got != c.want {
			t.Errorf("%q, %q: got %s, want %s", c.keys, c.ofReal, got, c.want)
		}
	}
}

// TestIdleConnections: a file with a database gets either the long timeout or a note.
func TestIdleConnections(t *testing.T) {
	const (
		database = "address = '192.0.2.10:5432'\n"
		another  = "[[virtual]]\nreal = ['192.0.2.11']\n"
	)
	for text, want := range map[string]string{
		database:                           "default",
		"address = '192.0.2.10:1883,8883'": "default",
		"address = '192.0.2.10:7000'\ncheck.type = 'redis'": "default",
		"fwmark = 1\nfamily = 'ipv4'\ncheck.type = 'redis'": "default",

		database + another + "address = '192.0.2.10:53'\nprotocol = ['udp', 'sctp']":  "default",
		database + another + "address = '192.0.2.10:80'":                              "note",
		database + another + "fwmark = 1\nfamily = 'ipv4'\ncheck.port = 80":           "note",
		database + another + "address = '192.0.2.10:80'\n[ipvs]\ntcp_timeout = '15m'": "",

		"address = '192.0.2.10:22'":   "note",
		"address = '192.0.2.10:445'":  "note",
		"address = '192.0.2.10:2049'": "note",
		"address = '192.0.2.10:3389'": "note",

		"address = '192.0.2.10:22,5432'\nfwmark = 1": "note",

		"address = '192.0.2.10:3389'\nprotocol = 'udp'":                                           "",
		"address = '192.0.2.10:389'\nprotocol = 'udp'":                                            "",
		"address = '192.0.2.10:80'":                                                               "",
		"address = '192.0.2.10:80'\ncheck = [{ type = 'http' }, { type = 'redis', port = 6379 }]": "",
	} {
		cfg, _ := mustParse(t, another+text)
		got := ""
		if cfg.OnlyIdleClients() {
			got = "default"
		}
		if strings.Contains(fmt.Sprint(cfg.Note), `tcp_timeout = "3h"`) {
			got += "note"
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestIdleSessionsBehindNAT(t *testing.T) {
	for _, ports := range [][2]int{{2222, 22}, {22, 2222}} {
		const file = "[[virtual]]\naddress = '192.0.2.10:%d'\nforward = 'nat'\nreal = ['10.0.0.11:%d']"
		cfg, _ := mustParse(t, fmt.Sprintf(file, ports[0], ports[1]))
		if got := fmt.Sprint(cfg.Note); !strings.Contains(got, "tcp_timeout") {
			t.Errorf("ports %v: got %s, want a note about tcp_timeout", ports, got)
		}
	}
}

func TestIdleConnectionsBesideThreshold(t *testing.T) {
	for keys, want := range map[string]bool{
		"address = '192.0.2.10:1883'":                  false,
		"address = '192.0.2.10:1883'\nforward = 'nat'": true,
		"address = '192.0.2.10:5432'":                  true,
		"address = '192.0.2.10:1883,5432'":             true,
	} {
		cfg, _ := mustParse(t, "[[virtual]]\nreal = [{ address = '192.0.2.11', upper_threshold = 10 }]\n"+keys)
		if got := cfg.OnlyIdleClients(); got != want || strings.Contains(fmt.Sprint(cfg.Note), "tcp_timeout") {
			t.Errorf("%q: the long timeout: %t, want %t; note: %v", keys, got, want, cfg.Note)
		}
	}
}

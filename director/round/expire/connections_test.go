package expire

import (
	"net/netip"
	"testing"
	"time"
)

func TestConnectionsMustMove(t *testing.T) {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	longAgo := now.Add(-24 * time.Hour)
	one, two := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	lasting := func(d time.Duration) outage { return outage{first: now.Add(-d), last: now} }
	quiet := func(d time.Duration) server {
		return server{machine: one, state: quiescent, outage: lasting(d), othersUp: longAgo}
	}
	tcp := func(machine netip.Addr, d time.Duration) server {
		return server{machine: machine, state: removed, outage: lasting(d), othersUp: longAgo}
	}
	udp := func(machine netip.Addr, d time.Duration) server {
		return server{machine: machine, state: removed, outage: lasting(d), udp: true, othersUp: longAgo}
	}
	const oneCheck, twoChecks = 0, 5 * time.Second
	const none, connections = false, true
	for _, tt := range []struct {
		name    string
		servers []server
		want    bool
	}{
		{"all serve", nil, none},

		{"quiescent: one failed check", []server{quiet(oneCheck)}, connections},
		{"quiescent: dead", []server{quiet(twoChecks)}, connections},
		{"quiescent: dead, and no SYN is repeated any more", []server{quiet(2 * time.Minute)}, none},
		{"quiescent: maintenance", []server{{}}, none},
		{"quiescent: dead for long beside one failed check", []server{quiet(time.Hour), quiet(oneCheck)}, connections},
		{"quiescent: one failed check beside dead for long", []server{quiet(oneCheck), quiet(time.Hour)}, connections},
		{"quiescent: dead beside a removed server", []server{quiet(twoChecks), {state: removed}}, none},
		{"quiescent: all are dead", []server{{outage: lasting(twoChecks)}}, none},

		{"suspended", []server{{state: suspended}}, connections},
		{"suspended beside a server in maintenance", []server{{state: suspended}, {state: removed}}, none},
		{"suspended beside a graceful stop", []server{{state: suspended}, tcp(two, time.Minute)}, none},
		{"suspended beside a server that died long ago", []server{{state: suspended}, tcp(two, time.Hour)}, connections},
		{"TCP: removed after one failed check", []server{tcp(one, oneCheck)}, none},
		{"TCP: removed and dead", []server{tcp(one, twoChecks)}, none},

		{"UDP: one failed check", []server{udp(one, oneCheck)}, none},
		{"UDP: dead", []server{udp(one, twoChecks)}, connections},
		{"UDP: the flows have ended", []server{udp(one, 6*time.Minute)}, none},
		{"UDP: quiescent", []server{{outage: lasting(twoChecks), udp: true, othersUp: longAgo}}, none},
		{"UDP: dead with its TCP service", []server{udp(one, twoChecks), tcp(one, twoChecks)}, connections},
		{"UDP: dead, but its TCP service answers", []server{udp(one, twoChecks), {machine: one, state: removed}}, none},
		{"UDP: dead beside a graceful stop of another machine", []server{udp(one, twoChecks), tcp(two, twoChecks)}, none},
		{
			"UDP: dead beside a machine that died earlier",
			[]server{udp(one, twoChecks), udp(two, 10*time.Minute), tcp(two, 10*time.Minute)},
			connections,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := connectionsMustMove(tt.servers, now); got != tt.want {
				t.Errorf("got %+v, want %+v", got, tt.want)
			}
		})
	}
}

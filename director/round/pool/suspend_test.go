package pool

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
)

func TestSuspend(t *testing.T) {
	open := Policy{FailOpen: FailOpen{Percent: 50, Within: 30 * time.Second, Hold: time.Hour}}
	for _, tt := range []struct {
		name    string
		policy  Policy
		servers string // u: up, s: up and silent, r: up and refusing, d: has just gone down, D: that and silent, b: a silent backup
		want    string // x: suspended
	}{
		{"without fail_open", Policy{}, "ssru", "xxx."},
		{"a single failure", open, "su", "x."},
		{"not more than percent", open, "ssuu", "xx.."},
		{"more than percent", open, "ssu", "..."},
		{"a refusal is no overload", open, "sru", ".x."},
		{"with one that is down already", open, "dsu", "..."},
		{"fail_open is in effect", open, "DDu", "..."},
		{"those without weight", Policy{}, "Dbu", "..."},
		{"no backup comes in", Policy{}, "sb", "x."},
	} {
		now := time.Now()
		servers := make([]Server, len(tt.servers))
		for i, c := range tt.servers {
			servers[i] = Server{Addr: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i)), Weight: 1, Percent: 100, State: checker.Up}
			if c == 'b' {
				servers[i].Tier = 2
			}
		}
		m, _ := Update(tt.policy, servers, History{}, now)
		for i, c := range tt.servers {
			servers[i].Unresponsive, servers[i].RefusesConnections = c != 'u' && c != 'd', c == 'r'
			if c == 'd' || c == 'D' {
				servers[i].State = checker.Down
			}
		}
		m, _ = Update(tt.policy, servers, m, now)
		got := ""
		for _, a := range Decide(Rules{Policy: tt.policy}, servers, m, now).Assignments {
			got += map[bool]string{true: "x", false: "."}[a.Suspended]
		}
		if got != tt.want {
			t.Errorf("%s: got %s, want %s", tt.name, got, tt.want)
		}
	}
}

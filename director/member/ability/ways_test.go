package ability

import (
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

// The real server is 192.0.2.11.
func TestUntried(t *testing.T) {
	const (
		address = "[[vip]]\naddress = \"10.0.0.100\"\n"
		route   = address + `routes = ["192.0.2.0/25 via 10.0.0.1"]`
		ownRoad = address + "routes = [\"default via 10.0.0.1 table 7\"]\n"
		hook    = "[cluster.hooks]\nactive = [\"/bin/true\"]"
		far     = "10.0.0.2/24"
		near    = "192.0.2.2/24"
	)
	for _, c := range []struct {
		name, reals, more, own string
		held                   time.Duration
		want                   string
	}{
		{"a route", "down", route, far, 0, "untried"},
		{"a route into its own subnet", "down", route, near, 0, "untried"},
		{"the default route", "down", address + `routes = ["default via 10.0.0.1"]`, far, 0, "untried"},
		{"a prefix", "down", "[[vip]]\naddress = \"192.0.2.100/24\"", far, 0, "untried"},
		{"a hook", "down", hook, far, 0, "untried"},
		{"a rule for the server", "down", address + `rules = ["to 192.0.2.0/24 table 7"]`, far, 0, "untried"},
		{"a table for all", "down", ownRoad + `rules = ["table 7"]`, far, 0, "untried"},
		{"the route has just come", "down", route, far, 4 * time.Second, "untried"},
		{"the checks have had their time", "down", route, far, 5 * time.Second, "nobody"},
		{"no verdict yet", "down new", route, far, 0, "unknown"},
		{"it answers anyway", "up", route, far, 0, "all"},
		{"it is in maintenance", "down/file", route, far, 0, "nobody"},
		{"a route to other machines", "down", address + `routes = ["198.51.100.0/24 via 10.0.0.1"]`, far, 0, "nobody"},
		{"a table for the clients", "down", ownRoad + `rules = ["from 10.0.0.100 table 7"]`, far, 0, "nobody"},
		{"a prefix that it has already", "down", "[[vip]]\naddress = \"192.0.2.100/24\"", near, 0, "nobody"},
		{"a hook, and a neighbor", "down", hook, near, 0, "nobody"},
	} {
		in := inputOf(t, c.reals, c.more)
		in.ways = Ways{Networks(in.Config, AllVIPs), vip.KernelState{Held: []vip.Held{{Addr: netip.MustParsePrefix(c.own)}}}}
		in.held = map[string]time.Duration{"default": c.held}
		s := in.service("default", &in.Config.Virtuals[0])
		got := levelNames[s.Level]
		if s.Untried && s.Level == core.ServesUnknown {
			got = "untried"
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestObstacleOutranksUntried(t *testing.T) {
	s := hindered(core.Service{Untried: true}, []Obstacles{{webKey: {Level: core.ServesNobody, Why: "a firewall"}}}, webKey)
	if s.Level != core.ServesNobody || s.Untried {
		t.Errorf("%+v", s)
	}
}

func TestAnswerShowsTheWay(t *testing.T) {
	ways := Ways{To: []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}}
	spec := checker.Spec{Type: checker.HTTP, Target: netip.MustParseAddrPort("192.0.2.11:80")}
	for result, want := range map[checker.Result]bool{
		{NoAnswer: true}: true, {NoAnswer: true, Refused: true}: true, {Refused: true}: false, {Reason: "status 404"}: false,
	} {
		if ways.Explain(spec, result) != want {
			t.Errorf("%+v: want %v", result, want)
		}
	}
}

package ability

import (
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestMissingMarkRule(t *testing.T) {
	const key, unknown = "fwmark 1", core.MarkRule("")
	with := func(rule core.MarkRule) core.Ability {
		found := Obstacles{}
		found.SetMarkRule(key, rule)
		s := core.Service{Key: key, Name: "web", Level: core.ServesAll, Settled: true}
		return core.Ability{Services: []core.Service{hindered(s, []Obstacles{found, {}}, key)}}
	}
	for _, tt := range []struct {
		own, other core.MarkRule
		want       string
	}{
		{core.NoMarkRule, core.HasMarkRule, cluster.No},
		{core.NoMarkRule, core.NoMarkRule, cluster.Yes},
		{core.NoMarkRule, unknown, cluster.Yes},
		{unknown, core.HasMarkRule, cluster.Yes},
		{core.HasMarkRule, core.HasMarkRule, cluster.Yes},
	} {
		all := directors{"lb1": with(tt.other), "lb2": with(tt.own), "lb3": {}}
		if got, why := all.verdict("lb2"); got != tt.want {
			t.Errorf("%q beside %q: got %s (%s), want %s", tt.own, tt.other, got, why, tt.want)
		}
		if lost := all["lb1"].Compare(all["lb2"]).Lost; len(lost) > 0 {
			t.Errorf("%q beside %q: the election counts %v as lost, want nothing", tt.own, tt.other, lost)
		}
	}
}

func TestMarkRuleStaysBesideAnObstacle(t *testing.T) {
	found := Obstacles{}
	found.Add("key", core.ServesNeighbors, "no route")
	found.SetMarkRule("key", core.HasMarkRule)
	if got, want := found["key"], (Obstacle{core.ServesNeighbors, "no route", core.HasMarkRule}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
	if found.Add("key", core.ServesNobody, "closed"); found["key"].MarkRule != core.HasMarkRule {
		t.Errorf("got %v, want the rule to stay", found["key"])
	}
}

func TestMarkHasThePortsAndObstaclesOfAllItsVIPs(t *testing.T) {
	in := inputOf(t, "up", "[[virtual]]\naddress = '192.0.2.20-192.0.2.21:443'\nfwmark = 118\nreal = ['192.0.2.11']")
	in.Decision[table.ByMark(table.IPv4, 118)] = in.Decision[in.Config.Virtuals[0].Service.ServiceKey]
	in.Verdict = func(table.Pair) checker.State { return checker.Up }
	found := Obstacles{}
	found.Add("192.0.2.21", core.ServesNobody, "no route")
	got := judge(in, found)[in.Config.Groups[0].Name].Services[1]
	if got.Why != "no route" {
		t.Errorf("got the reason %q, want the obstacle of the second VIP", got.Why)
	}
	if want := "192.0.2.20:443/tcp 192.0.2.21:443/tcp"; got.Ports != want {
		t.Errorf("got the ports %q, want %q", got.Ports, want)
	}
}

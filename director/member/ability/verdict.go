package ability

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
)

// directors has the abilities of the live directors for one group, by name.
type directors map[string]core.Ability

// lacks returns what another director serves and this one wouldn't, and that director. What has settled comes first.
func (all directors) lacks(name string) (lost []core.Service, other string) {
	for _, o := range slices.Sorted(maps.Keys(all)) {
		list := all[o].Compare(all[name]).Lost
		if settled := slices.DeleteFunc(slices.Clone(list), func(s core.Service) bool { return !s.Settled }); len(settled) > 0 {
			return settled, o
		}
		if len(list) > 0 {
			lost, other = list, o
		}
	}
	return lost, other
}

// missingMark is a virtual service whose mark only another director's firewall sets.
type missingMark struct {
	core.Service
	other string
}

// missingMarks leaves out the marks that no director's firewall sets. Those come from elsewhere, such as tc.
func (all directors) missingMarks(name string) (list []missingMark) {
	names := slices.Sorted(maps.Keys(all))
	for _, s := range all[name].Services {
		if s.MarkRule != core.NoMarkRule {
			continue
		}
		hasRule := func(other string) bool { return find(all[other], s.Key).MarkRule == core.HasMarkRule }
		if i := slices.IndexFunc(names, hasRule); i >= 0 {
			list = append(list, missingMark{s, names[i]})
		}
	}
	return list
}

// verdict says whether a director would serve. What no director serves says nothing against one of them.
func (all directors) verdict(name string) (value, reason string) {
	own := all[name]
	lost, other := all.lacks(name)
	unknown := slices.IndexFunc(own.Services, func(s core.Service) bool {
		return s.Level == core.ServesUnknown || s.Level == core.ServesAll && s.Why != ""
	})
	serves := slices.ContainsFunc(own.Services, func(s core.Service) bool { return s.Level >= core.ServesNeighbors })
	unmarked := all.missingMarks(name)
	switch {
	case len(own.Services) == 0:
		return cluster.Unknown, "it has not reported yet"
	case len(lost) > 0 && lost[0].Settled:
		return cluster.No, fmt.Sprintf("%s: %s; %s is ready to serve it", core.Names(lost), lost[0].Why, other)
	case own.Failed != "":
		return cluster.No, own.Failed
	case len(unmarked) > 0:
		m := unmarked[0]
		return cluster.No, fmt.Sprintf("%s: no rule of its firewall sets %s; %s has one", m.Name, m.Key, m.other)
	case len(lost) > 0:
		return cluster.Unknown, fmt.Sprintf("%s: %s; this just began, and %s may have the same failure without knowing it yet",
			core.Names(lost), lost[0].Why, other)
	case unknown >= 0:
		return cluster.Unknown, own.Services[unknown].Name + ": " + own.Services[unknown].Why
	case !serves:
		return cluster.Unknown, fmt.Sprintf("%s: %s; no other director is known to serve it better",
			own.Services[0].Name, own.Services[0].Why)
	}
	return cluster.Yes, "its checks pass, and no problem is known"
}

// sharedProblems returns cluster.Serving.Problems. A virtual service without a healthy real server is a problem even if all
// directors have it, because each must report that for itself. All else counts only while another director does better.
func sharedProblems(in Input, name string, abilities func(group string) directors) map[string]string {
	shared := map[string]bool{}
	for _, g := range in.Config.Groups {
		shared[g.Name] = g.Holders == config.AllHolders
	}
	dead := map[string][]string{}
	eachVirtual(in.Config, func(group string, v *config.Virtual) {
		if !shared[group] {
			return
		}
		sum := in.reals(v)
		shared[group] = !sum.unchecked // until then, nothing is known about the group
		if !sum.up && len(v.Reals) > 0 {
			dead[group] = append(dead[group], v.Name)
		}
	})
	problems := map[string]string{}
	for group := range shared {
		if !shared[group] {
			continue
		}
		all := abilities(group)
		lost, _ := all.lacks(name)
		lost = slices.DeleteFunc(lost, func(s core.Service) bool { return !has(all[name], s.Key) })
		switch {
		case len(dead[group]) > 0:
			problems[group] = "no real server is up in " + config.JoinNames(dead[group])
		case len(lost) > 0:
			problems[group] = core.Names(lost) + ": " + lost[0].Why
		default:
			problems[group] = ""
		}
	}
	return problems
}

// has reports whether a director's file has a virtual service. A new one reaches the directors one after the other.
func has(a core.Ability, key string) bool { return find(a, key).Key == key }

// find returns the service with a key, or the zero value.
func find(a core.Ability, key string) core.Service {
	byKey := func(s core.Service, key string) int { return strings.Compare(s.Key, key) }
	if i, found := slices.BinarySearchFunc(a.Services, key, byKey); found {
		return a.Services[i]
	}
	return core.Service{}
}

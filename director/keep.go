package director

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/internal/round/decide"
	"github.com/ipvsd/ipvsd/director/internal/round/facts"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// keepFacts are what --keep must know besides the facts of the loop.
type keepFacts struct {
	holders holdersView
	status  status.Status
}

// failingReals returns the real servers whose clients fail, by table.Pair.String. If those of all fail, as after a port scan
// on a quiet farm, that says nothing about a single one. Nor does a server that is just back, and has ended no connection.
func failingReals(s status.Status, justBack []table.Pair) map[string]bool {
	isBack := map[string]bool{}
	for _, p := range justBack {
		isBack[p.String()] = true
	}
	failing := map[string]bool{}
	for _, v := range s.Virtuals {
		name := func(r status.Real) string { return v.Service + " -> " + r.Address }
		serves := func(r status.Real) bool {
			tried := r.Inactive > 0 || !isBack[name(r)]
			return r.Weight > 0 && !r.ClientsFail && tried
		}
		if !slices.ContainsFunc(v.Reals, serves) {
			continue
		}
		for _, r := range v.Reals {
			if r.ClientsFail {
				failing[name(r)] = true
			}
		}
	}
	return failing
}

// checkKeep returns an error if a virtual service would have fewer than keep real servers that serve without those in out.
// A real server counts only if both this director and the holders can use it.
func (l *loop) checkKeep(keep int, out []table.Pair, known keepFacts) error {
	holders, clientsFail := known.holders, failingReals(known.status, l.facts.JustBack())
	f := l.facts.Facts
	f.Roles, f.Overrides = nil, map[table.Pair]decide.Override{} // as if this director held the addresses
	f.Returning = nil                                            // their old verdicts count, unless a new check has failed
	f.Verdicts = maps.Clone(f.Verdicts)
	failed := map[table.Pair]bool{}
	for _, p := range l.run.Neighbors(out) {
		_, isOut := l.facts.Overrides[p]
		u := holders.uses[p]
		if isOut || slices.Contains(out, p) || u == useUnfit || u == useUnseen {
			f.Overrides[p] = decide.Override{Effect: override.Remove}
		}
		switch r, returns := l.facts.Returning[p]; {
		case returns && u == useServing: // the holders' checks are newer than those of this standby
			f.Verdicts[l.run.Checks[p]] = checker.Up
		case r.Failed:
			failed[p] = true
		}
	}
	decision := decide.Table(l.run.Config, &f, table.Have{}, time.Now(), facts.ServicesOf(out))
	for _, p := range out {
		v, s := l.run.Virtuals[p.Service], decision.Of(p.Service)
		var left, failing []string
		for _, r := range v.Reals {
			pair, label := table.Pair{Service: p.Service, Real: r.Addr}, l.run.Config.RealNames.Label(r.Addr)
			switch {
			case s.Entry.Reals[r.Addr].Weight == 0 || s.Of(r.Addr).Rule == decide.Fallback:
			case f.Verdict(pair) == checker.Down || failed[pair]:
			case clientsFail[pair.String()]: // it keeps its weight, so no backup replaces it
				failing = append(failing, label)
			default:
				left = append(left, label)
			}
		}
		if len(left) >= keep {
			continue
		}
		text := fmt.Sprintf("%s would have %s that can serve, fewer than %d", v.Name, table.Count(len(left), "real server"), keep)
		if left != nil {
			text += ": " + config.JoinNames(left)
		} else if holders.by[p] == nil {
			text += ": no director is known to have its VIP"
		}
		if failing != nil {
			text += "; the clients of " + config.JoinNames(failing) + " fail"
		}
		return errors.New(text + "; nothing was changed")
	}
	return nil
}

package director

import (
	"cmp"
	"maps"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// Planned is one step that the director would carry out now.
type Planned struct {
	table.Step
	Cuts      uint32 // active connections that the step cuts
	Finishing uint32 // active connections that may finish, within [director] removal_grace
}

// Preview returns the steps that a director would carry out first if it started
// or reloaded with cfg while the kernel has the table have. verdicts are those
// of the running director, or nil if none runs. owned are the virtual services
// that ipvsd created.
func Preview(cfg *config.Config, have table.Have, verdicts Verdicts, overrides override.Effects, owned map[table.ServiceKey]bool) []Planned {
	adopted := map[table.Pair]table.Real{}
	inFile := map[table.Pair]bool{}
	mine := map[table.ServiceKey]bool{}
	maps.Copy(mine, owned)
	for _, v := range cfg.Virtuals {
		key := v.Service.ServiceKey
		mine[key] = true
		for _, r := range v.Reals {
			pair := table.Pair{Service: key, Real: r.Addr}
			inFile[pair] = true
			if held, ok := have.State[key].Reals[r.Addr]; ok && verdicts[pair] == checker.Unknown {
				adopted[pair] = held
			}
		}
	}
	ours := func(k table.ServiceKey) bool { return mine[k] }
	want, retained := Retain(Desired(cfg, verdicts, adopted, overrides), have, ours, func(p table.Pair) bool {
		return !inFile[p] && cfg.Director.RemovalGrace > 0 && !cfg.Director.IsCheckMark(p.Service)
	})

	var out []Planned
	state := have.State
	if verdicts != nil { // the running director has set the last weights
		state = table.RecallWeights(state, want)
	}
	for _, s := range table.Plan(state, want, ours) {
		p := Planned{Step: s}
		switch active := have.Open(s.Pair()); {
		case s.Op == table.DeleteReal && !s.Ordered:
			p.Cuts = active
		case s.Op == table.EditReal && retained[s.Pair()]:
			p.Finishing = active
		case s.Op == table.DeleteService:
			for addr := range have.State[s.Service.ServiceKey].Reals {
				p.Cuts += have.Open(table.Pair{Service: s.Service.ServiceKey, Real: addr})
			}
		}
		out = append(out, p)
	}
	return out
}

// FromStatus returns the verdicts on cfg's real servers and the effects of overrides,
// from the status of a running director.
func FromStatus(s status.Status, cfg *config.Config) (Verdicts, override.Effects) {
	reals := map[string]status.Real{}
	for _, v := range s.Virtuals {
		for _, r := range v.Reals {
			reals[v.Service+" -> "+r.Address] = r
		}
	}
	verdicts, effects := Verdicts{}, override.Effects{}
	for _, v := range cfg.Virtuals {
		for _, r := range v.Reals {
			pair := table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}
			now := reals[pair.String()]
			switch verdict := cmp.Or(now.Verdict, now.State); {
			case now.Passing: // depends on the running director's history, so the weight stays
			case verdict == status.StateUp:
				verdicts[pair] = checker.Up
			case verdict == status.StateDown:
				verdicts[pair] = checker.Down
			}
			switch now.State {
			case status.StateDraining:
				effects[pair] = override.Quiesce
			case status.StateDrained, status.StateDisabled:
				effects[pair] = override.Remove
			case status.StateMaintenance:
				effects[pair] = override.Quiesce
				if !v.Quiescent {
					effects[pair] = override.Remove
				}
			}
		}
	}
	return verdicts, effects
}

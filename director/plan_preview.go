package director

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"fmt"
	"maps"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/internal/decide"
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
	f := &decide.Facts{Verdicts: verdicts.byID(), Overrides: overridesOf(overrides, nil), Ours: owned}
	if verdicts != nil { // the running director has set the last weights
		f.Configure(running{}.with(cfg).watches, have.State)
		have.State = table.RecallWeights(have.State, decide.Table(cfg, f, have, time.Now(), nil).Table())
	}
	steps, _ := preview(cfg, have, f)
	return steps
}

// sentFacts is the result of Facts.
type sentFacts struct {
	Facts  decide.Facts
	Hashed table.State // see table.RecordWeights

	Fingerprints fingerprints // of the running checks
}

func decodeFacts(encoded []byte) (sent sentFacts, _ error) {
	sent.Facts.Verdicts, sent.Facts.Overrides = map[checker.ID]checker.State{}, map[table.Pair]decide.Override{} // gob leaves out empty ones
	if err := gob.NewDecoder(bytes.NewReader(encoded)).Decode(&sent); err != nil {
		return sent, fmt.Errorf("read the director's facts: %v", err)
	}
	return sent, nil
}

// Facts returns what the director knows now, for PreviewReload.
func (d *Director) Facts(ctx context.Context) ([]byte, error) {
	var encoded bytes.Buffer
	var failed error
	prints := fingerprintsOf(d.Config())
	encode := func(l *loop) {
		failed = gob.NewEncoder(&encoded).Encode(sentFacts{l.facts.Facts, l.reconciler.hashed, prints})
	}
	if err := d.do(ctx, encode, nil); err != nil {
		return nil, err
	}
	return encoded.Bytes(), failed
}

// PreviewReload returns the steps that the director with these facts would carry out if it reloaded with cfg. overrides
// are those that apply to cfg, if the caller can read them. standby reports that the director is a standby that sends all
// packets to its own real server.
func PreviewReload(cfg *config.Config, have table.Have, facts []byte, overrides override.Effects) (_ []Planned, standby bool, _ error) {
	sent, err := decodeFacts(facts)
	if err != nil {
		return nil, false, err
	}
	f := &sent.Facts
	maps.Copy(f.Overrides, overridesOf(overrides, nil))
	f.ManualChanges = nil // a reload ends them
	for key, e := range sent.Hashed {
		e.Hashed = append([]table.Hashed{}, e.Hashed...) // gob makes nil of an empty list
		sent.Hashed[key] = e
	}
	have.State = table.RecallWeights(have.State, sent.Hashed)
	steps, d := preview(cfg, have, f)
	return steps, len(d.With(decide.Standby)) > 0, nil
}

// preview changes f as a new configuration does, and returns the steps to the next decision.
func preview(cfg *config.Config, have table.Have, f *decide.Facts) ([]Planned, decide.Decision) {
	f.Configure(running{}.with(cfg).watches, have.State)
	for _, v := range cfg.Virtuals {
		for _, r := range v.Reals { // what the checker does at once
			id := config.CheckID(table.Pair{Service: v.Service.ServiceKey, Real: r.Addr})
			if !r.AnyCheck(func(s checker.Spec) bool { return s.Type != checker.On }) {
				f.Verdicts[id] = checker.Up
			}
			if !r.AnyCheck(checker.Spec.RequestsWeight) {
				delete(f.Percents, id)
			}
		}
	}
	d := decide.Table(cfg, f, have, time.Now(), nil)
	var out []Planned
	for _, s := range table.Plan(have.State, d.Table(), func(k table.ServiceKey) bool { return f.Ours[k] }) {
		p := Planned{Step: s}
		switch active := have.Open(s.Pair()); {
		case s.Op == table.DeleteReal && !s.Ordered:
			p.Cuts = active
		case s.Op == table.EditReal && d.Reason(s.Pair()).Rule == decide.Leaving:
			p.Finishing = active
		case s.Op == table.DeleteService:
			for addr := range have.State[s.Service.ServiceKey].Reals {
				p.Cuts += have.Open(table.Pair{Service: s.Service.ServiceKey, Real: addr})
			}
		}
		out = append(out, p)
	}
	return out, d
}

// FromStatus returns the verdicts on cfg's real servers and the effects of overrides,
// from the status of a running director. It is for directors that are too old to send their Facts.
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

// ExplainSteps returns a sentence for each kind of step that looks like a mistake.
func ExplainSteps(steps []table.Step) (notes []string) {
	if table.Readds(steps) {
		notes = append(notes, "servers are deleted and added again so that all directors hash alike; their connections stay")
	}
	for i := 1; i < len(steps); i++ {
		first, next := steps[i-1], steps[i]
		if first.Ordered && first.Real.Weight > 0 && next.Op == table.EditReal && next.Real.Weight == 0 && next.Pair() == first.Pair() {
			return append(notes, "a server gets its weight for a moment before weight 0, so that it has its place in the hash table")
		}
	}
	return notes
}

// Package preview computes what a start or a reload would change in the kernel, for `ipvsd plan`.
package preview

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"fmt"
	"maps"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/reload/gate"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/reconcile"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// Verdicts are the checker's verdicts by real server. A real server without an entry has no verdict yet.
type Verdicts map[table.Pair]checker.State

func (v Verdicts) byID() map[checker.ID]checker.State {
	states := make(map[checker.ID]checker.State, len(v))
	for pair, state := range v {
		states[config.CheckID(pair)] = state
	}
	return states
}

// Start returns the steps that a director would carry out first if it started
// or reloaded with cfg while the kernel has the table have. verdicts are those
// of the running director, or nil if none runs. owned are the virtual services
// that ipvsd created.
func Start(cfg *config.Config, have table.Have, verdicts Verdicts, overrides override.Effects, owned map[table.ServiceKey]bool) []gate.Planned {
	now := gate.Now{Facts: decide.NewFacts()}
	now.Facts.Verdicts, now.Facts.Ours = verdicts.byID(), owned
	now.Override(overrides)
	if verdicts != nil { // the running director has set the last weights
		now.GuessHashed(cfg, have)
	}
	steps, _ := now.Steps(cfg, have)
	return steps
}

// DecodeFacts reads the result of Director.Facts in another process.
func DecodeFacts(encoded []byte) (*gate.Now, error) {
	now := &gate.Now{Facts: decide.NewFacts()} // gob leaves out empty maps
	if err := gob.NewDecoder(bytes.NewReader(encoded)).Decode(now); err != nil {
		return nil, fmt.Errorf("read the running director's state: %v", err)
	}
	for key, e := range now.Hashed {
		e.Hashed = append([]table.Hashed{}, e.Hashed...) // gob makes nil of an empty list
		now.Hashed[key] = e
	}
	return now, nil
}

// Reload returns the steps that the director with these facts would carry out if it reloaded with cfg. overrides
// are those that apply to cfg, if the caller can read them. standby reports that the director is a standby that sends all
// packets to its own real server.
func Reload(cfg *config.Config, have table.Have, facts []byte, overrides override.Effects) (_ []gate.Planned, standby bool, _ error) {
	now, err := DecodeFacts(facts)
	if err != nil {
		return nil, false, err
	}
	now.Override(overrides)
	steps, d := now.Steps(cfg, have)
	return steps, len(d.With(decide.Standby)) > 0, nil
}

// FromStatus returns the verdicts on cfg's real servers and the effects of overrides,
// from the status of a running director. It is for a director whose loop is stuck, and sends no Facts.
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

// Timeouts returns the timeouts that a director with this configuration would give a kernel with these timeouts
// and this table. owned is the result of reconcile.ReadOwned.
func Timeouts(cfg *config.Config, have table.Timeouts, kernel table.State, owned map[table.ServiceKey]bool) table.Timeouts {
	foreign := maps.Clone(kernel)
	maps.DeleteFunc(foreign, func(key table.ServiceKey, _ table.Entry) bool { return owned[key] })
	for _, v := range cfg.Virtuals {
		delete(foreign, v.Service.ServiceKey)
	}
	want, _ := reconcile.ReadTimeoutRecord(cfg.Director.StateDir).Next(cfg, have, len(foreign))
	return want
}

package preview

import (
	"bytes"
	"encoding/gob"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// addFactsOf012 reads the facts about real servers as 0.12 sends them, in one map for each. `ipvsd plan` needs them
// during a rolling upgrade, between the new package and the restart.
func addFactsOf012(f *decide.Facts, encoded []byte) error {
	var now struct {
		Facts struct {
			Checks                                map[table.Pair]checker.ID
			Percents                              map[checker.ID]uint16
			Adopted                               map[table.Pair]uint32
			Refusing, Dead, RejectsDirector, Idle map[table.Pair]bool
			Unresponsive                          map[table.Pair]passive.Failure
			DownHere                              map[table.Pair]decide.DownHere
			Overrides                             map[table.Pair]decide.Override
			Returning                             map[table.Pair]decide.Return
			Unlisted                              map[table.Pair]time.Time
			Results                               map[table.Pair]decide.Result
		}
	}
	if err := gob.NewDecoder(bytes.NewReader(encoded)).Decode(&now); err != nil {
		return err
	}
	type server = decide.RealServer
	old := now.Facts
	addFact(f, old.Checks, func(r *server, id checker.ID) {
		if percent, asks := old.Percents[id]; asks {
			r.PercentChange = int16(percent) - 100
		}
	})
	addFact(f, old.RejectsDirector, func(r *server, rejects bool) {
		if r.Account = decide.Admits; rejects {
			r.Account = decide.Rejects
		}
	})
	addFact(f, old.Adopted, func(r *server, v uint32) { r.Adopted = decide.Adopted{InKernel: true, Weight: v} })
	addFact(f, old.Refusing, func(r *server, v bool) { r.Refusing = v })
	addFact(f, old.Dead, func(r *server, v bool) { r.Dead = v })
	addFact(f, old.Idle, func(r *server, v bool) { r.Idle = v })
	addFact(f, old.Unresponsive, func(r *server, v passive.Failure) { r.Unresponsive = v })
	addFact(f, old.DownHere, func(r *server, v decide.DownHere) { r.DownHere = v })
	addFact(f, old.Overrides, func(r *server, v decide.Override) { r.Override = v })
	addFact(f, old.Returning, func(r *server, v decide.Return) { r.Return = v })
	addFact(f, old.Unlisted, func(r *server, v time.Time) { r.Unlisted = v })
	addFact(f, old.Results, func(r *server, v decide.Result) { r.Result = v })
	return nil
}

func addFact[T any](f *decide.Facts, values map[table.Pair]T, set func(*decide.RealServer, T)) {
	for pair, value := range values {
		f.Reals.Change(pair, func(r *decide.RealServer) { set(r, value) })
	}
}

package report

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/round/reconcile"
	"github.com/ipvsd/ipvsd/director/table"
)

// MaxLoggedSteps is the number of steps or verdicts in one round above which
// the log has only a summary.
const MaxLoggedSteps = 200

// Applied logs the changes of other programs and the steps, and keeps them for the journal.
func (rec *Recorder) Applied(f *facts.Collector, a reconcile.Applied) {
	maps.DeleteFunc(rec.drifted, func(_ table.Pair, at time.Time) bool { return a.Began.Sub(at) >= driftLogInterval })
	repaired := map[table.Pair]string{}
	for _, d := range a.Drift {
		repaired[d.Pair] = "repair: " + string(d.Kind)
		rec.recordDrift(d, a.Began)
	}
	many := len(a.Steps) > MaxLoggedSteps
	if many {
		rec.log.Info("IPVS table changes", "count", len(a.Steps), "first", a.Steps[0].String())
	}
	rec.steps = slices.Grow(rec.steps, len(a.Steps))
	for i, s := range a.Steps {
		level, reason := slog.LevelInfo, ""
		if many || rec.isMinor(f, a, s) {
			level = slog.LevelDebug
		}
		if !many || rec.log.Enabled(context.Background(), level) { // computing so many reasons would take too long
			if reason = repaired[s.Pair()]; reason == "" {
				reason = rec.stepReason(f, a, s)
			}
			rec.log.Log(context.Background(), level, "IPVS table change", "step", s.String(), "reason", reason)
		}
		rec.Step(f, a, &a.Steps[i], reason)
		if repaired[s.Pair()] != "" {
			rec.steps[len(rec.steps)-1].minor = true // recordDrift decides whether the journal has it
		}
	}
	rec.before = nil
}

// isMinor reports whether a step is one of many similar weight changes: because of
// the first verdicts of many real servers, or within a slow start, where only the
// first and the last step are logged at info level.
func (rec *Recorder) isMinor(f *facts.Collector, a reconcile.Applied, s table.Step) bool {
	if s.Op != table.EditReal {
		return false
	}
	if rec.startsMany() {
		return s.Real.Weight > 0
	}
	pair := s.Pair()
	return a.Before[pair.Service].Reals[pair.Real].Weight > 0 && f.Last.Reason(pair).Rising
}

// stepReason returns why a step was needed.
func (rec *Recorder) stepReason(f *facts.Collector, a reconcile.Applied, s table.Step) string {
	pair := s.Pair()
	_, held := a.Before[pair.Service].Reals[pair.Real]
	moved := s.Ordered && (held || s.Op == table.DeleteReal)
	r := f.Last.Reason(pair)
	switch {
	case !pair.Real.IsValid():
		return f.Last.Of(pair.Service).WhyEntry
	case s.OnlyShield && s.Real.Shielded:
		return "its sticky sessions stay while those of another real server leave"
	case s.OnlyShield:
		return "its sticky sessions need no shield any more"
	case moved && rec.run.Checks[pair] != "":
		return "all directors need the same hash table"
	case r.Rule > decide.Pooled, f.Reals[pair].DrainsItself():
		return r.Why
	case f.Verdict(pair) == checker.Unknown:
		return "no check result yet"
	}
	status, _ := f.Checker.Status(rec.run.Checks[pair])
	return strings.TrimSuffix(fmt.Sprintf("%s: %s; %s", f.Verdict(pair), status.Last.Reason, r.Why), "; ")
}

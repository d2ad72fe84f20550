package director

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// maxLoggedSteps is the number of steps or verdicts in one round above which
// the log has only a summary.
const maxLoggedSteps = 200

// repairs is the prefix of the reason for a step that reverts a change that
// ipvsd did not make.
const repairs = "repair: "

// recordApplied logs the changes of other programs and the steps, and keeps them for the journal.
func (rec *recorder) recordApplied(f findings, a applied) {
	maps.DeleteFunc(rec.drifted, func(_ table.Pair, at time.Time) bool { return a.began.Sub(at) >= driftLogInterval })
	repaired := map[table.Pair]string{}
	for _, d := range a.drift {
		repaired[d.Pair] = repairs + string(d.Kind)
		rec.recordDrift(d, a.began)
	}
	many := len(a.steps) > maxLoggedSteps
	if many {
		rec.log.Info("kernel steps", "count", len(a.steps), "first", a.steps[0].String())
	}
	rec.steps = slices.Grow(rec.steps, len(a.steps))
	for i, s := range a.steps {
		level, reason := slog.LevelInfo, ""
		if many || rec.isMinor(f, a, s) {
			level = slog.LevelDebug
		}
		if !many || rec.log.Enabled(context.Background(), level) { // computing so many reasons would take too long
			if reason = repaired[s.Pair()]; reason == "" {
				reason = rec.stepReason(f, a, s)
			}
			rec.log.Log(context.Background(), level, "kernel step", "step", s.String(), "reason", reason)
		}
		rec.recordStep(f, a, &a.steps[i], reason)
	}
}

// isMinor reports whether a step is one of many similar weight changes: because of
// the first verdicts of many real servers, or within a slow start, where only the
// first and the last step are logged at info level.
func (rec *recorder) isMinor(f findings, a applied, s table.Step) bool {
	if s.Op != table.EditReal {
		return false
	}
	if rec.startsMany() {
		return s.Real.Weight > 0
	}
	pair := s.Pair()
	return a.before[pair.Service].Reals[pair.Real].Weight > 0 &&
		assignment(f.want.Decisions, rec.run.virtuals[pair.Service], pair.Real).Rising
}

func (rec *recorder) stepReason(f findings, a applied, s table.Step) string {
	pair := s.Pair()
	if _, ok := rec.run.cfg.CheckServices[pair.Service]; ok && s.Op != table.DeleteReal {
		return "used by a health check with path vip"
	}
	_, held := a.before[pair.Service].Reals[pair.Real]
	if s.Ordered && rec.run.watches[pair] != "" && (held || s.Op == table.DeleteReal) {
		return "all directors need the same hash table"
	}
	if v, ok := rec.run.virtuals[pair.Service]; ok && s.Op == table.EditService && s.Service.Flags != v.Service.Flags {
		return "the clients of a suspended real server need another one"
	}
	switch s.Op {
	case table.AddService, table.EditService:
		return "in the configuration"
	case table.DeleteService:
		return "removed from the configuration"
	}
	if c, ok := f.causes[pair]; ok {
		return c.String()
	}
	if why, ok := f.adjusted[pair.Service][pair.Real]; ok {
		return why
	}
	if id, ok := rec.run.watches[pair]; ok {
		status, _ := f.check(id)
		if status.State == checker.Unknown {
			return "no verdict yet"
		}
		why := fmt.Sprintf("%s: %s", status.State, status.Last.Reason)
		if sh := assignment(f.want.Decisions, rec.run.virtuals[pair.Service], pair.Real); sh.Why != "" {
			why += "; " + sh.Why
		}
		return why
	}
	if v, ok := rec.run.virtuals[pair.Service]; ok && v.Fallback != nil && v.Fallback.Addr == pair.Real {
		if s.Op == table.AddReal {
			return "fallback: " + cmp.Or(f.want.Decisions[pair.Service].Why, "no real server is up")
		}
		return "fallback: a real server is up"
	}
	if s.Op == table.EditReal || s.Ordered {
		return "removed from the configuration, finishing its connections"
	}
	return "not in the configuration"
}

func failureText(failed []table.Failure) string {
	var texts []string
	for _, f := range failed {
		texts = append(texts, fmt.Sprintf("%s: %v", f.Step, f.Err))
	}
	return config.JoinNames(texts)
}

package liveness

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// Spend takes an additional run of their health checks from the budgets of real servers. It returns those that had enough
// left, or none if ctx ends first.
func (w *Watcher) Spend(ctx context.Context, reals map[table.Pair]config.Real) []table.Pair {
	if w.prober == nil {
		return slices.Collect(maps.Keys(reals))
	}
	granted := make(chan []table.Pair, 1)
	select {
	case w.answers <- answer{apply: func(_ answer, now time.Duration) { granted <- w.spend(reals, now) }}:
		return <-granted
	case <-ctx.Done():
		return nil
	}
}

func (w *Watcher) spend(reals map[table.Pair]config.Real, now time.Duration) (granted []table.Pair) {
	w.use(*w.input.Load()) // the real servers may be new
	for to, s := range w.unwatched {
		if s.attempts.count(now, ownWindow) == 0 {
			delete(w.unwatched, to)
		}
	}
	paid := map[checker.Spec]bool{} // the checker runs equal checks once
	for pair, r := range reals {
		all := true
		for _, c := range r.Checks() {
			if _, known := paid[c.Spec]; !known {
				s := w.payer(r, c.Spec)
				paid[c.Spec] = s == nil || s.pay(now)
			}
			all = all && paid[c.Spec]
		}
		if all {
			granted = append(granted, pair)
		}
	}
	return granted
}

// payer returns the server whose budget a check uses, or nil if the check makes no TCP connection.
func (w *Watcher) payer(r config.Real, spec checker.Spec) *server {
	to := spec.Target
	if mayConnect(spec) {
		to = r.Addr
	} else if !spec.Connects() || spec.Datagrams() {
		return nil
	}
	for _, s := range slices.Concat(w.byAddr[to], w.byAddr[r.Addr]) {
		if s.target.to == to {
			return s
		}
	}
	if w.unwatched[to] == nil {
		w.unwatched[to] = &server{checkRuns: runsPerWindow(spec.Interval), attempts: history{0}} // as in newServers
	}
	return w.unwatched[to]
}

// pay counts one connection, if the budget has it. The server is probably healthy, so that leaves fewer looks.
func (s *server) pay(now time.Duration) bool {
	if s.attemptsLeft(now) <= 0 {
		return false
	}
	s.attempts.add(now)
	s.needless.add(now)
	return true
}

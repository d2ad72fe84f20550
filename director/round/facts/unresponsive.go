package facts

import (
	"log/slog"

	"github.com/ipvsd/ipvsd/director/clients/passive"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/round/decide"
)

// unresponsiveEvents reports that the passive check has found a failure, or that it is over.
func (s *server) unresponsiveEvents(is decide.Observed) []event.Event {
	if is.Unresponsive.LacksVIP() != s.before.Unresponsive.LacksVIP() {
		return []event.Event{s.missingVIPEvent(is.Unresponsive)}
	}
	if is.IsUnresponsive() == s.before.IsUnresponsive() {
		return nil
	}
	name := s.run.Describe(s.pair)
	if failure := is.Unresponsive; is.IsUnresponsive() {
		return []event.Event{{
			Kind: event.Weight, Pair: s.pair, Time: failure.Since, After: "unresponsive", Cause: failure.Reason,
			Level: slog.LevelWarn, Message: "real server accepts no connections",
			Text: name + " accepts no connections, noticed by the passive health check: " + failure.Reason,
		}}
	}
	what := "accepts connections again"
	if last := s.status().Last; last.OK && last.Start.After(s.before.Unresponsive.Since) {
		what = "passes its health check"
	} else if s.run.Config.Director.OnlyChecks {
		what = "is no longer suspended, because passive health checks are off"
	}
	return []event.Event{{Kind: event.Weight, Pair: s.pair, Before: "unresponsive", Message: "real server " + what, Text: name + " " + what}}
}

// missingVIPEvent reports that a real server was found to lack the VIP, or that this finding has ended.
// Its end is no proof of a repair, because it also expires.
func (s *server) missingVIPEvent(failure passive.Failure) event.Event {
	name := s.run.Describe(s.pair)
	if !failure.LacksVIP() {
		const what = "is no longer assumed to lack the VIP"
		return event.Event{
			Kind: event.Weight, Pair: s.pair, Before: "unresponsive", Message: "real server " + what, Text: name + " " + what,
		}
	}
	return event.Event{
		Kind: event.Weight, Pair: s.pair, Time: failure.Since, After: "unresponsive", Cause: failure.Reason,
		Level: slog.LevelWarn, Message: "real server seems to lack the VIP",
		Text: name + " seems to lack the VIP: " + failure.Reason,
	}
}

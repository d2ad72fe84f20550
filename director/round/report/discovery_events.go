package report

import (
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/discovery"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/table"
)

// Sources records which sources fail or work again, and which lists have
// lost more than half of their real servers.
func (rec *Recorder) Sources(before, now discovery.Lists) {
	seen := map[string]bool{}
	for _, v := range rec.run.Config.Virtuals {
		if v.Discover == nil || seen[v.Discover.String()] {
			continue
		}
		source := v.Discover.String()
		seen[source] = true
		was, is := before.Of(v), now.Of(v)
		e := event.Event{Pair: table.Pair{Service: v.Service.ServiceKey}, Kind: event.Discovery, Attrs: []any{"source", source}}
		_, known := was.Held()
		if n, until := is.Held(); n > 0 && until.After(known) {
			held := e
			held.Level, held.Message = slog.LevelError, "more than half of the real servers vanished from their source at once, keeping them for now"
			held.Attrs = append(held.Attrs, "vanished", n, "of", len(is.Servers), "until", until)
			held.After = "held"
			held.Text = fmt.Sprintf("%s: %d of %d real servers vanished from %s at once; they stay until %s", v.Label(), n, len(is.Servers), source, until.Local().Format(time.TimeOnly))
			rec.Add(held)
		}
		switch {
		case was.Failed.IsZero() && !is.Failed.IsZero():
			e.Level, e.Message, e.After, e.Cause = slog.LevelWarn, "discovery source fails, its last list stays in use", "failed", is.Error
			e.Text = fmt.Sprintf("%s: %s fails: %s; its last list with %s stays in use",
				v.Label(), source, is.Error, table.Count(len(is.Servers), "real server"))
			rec.Add(e)
		case !was.Failed.IsZero() && is.Failed.IsZero():
			e.Level, e.Message, e.After = slog.LevelInfo, "discovery source works again", "works"
			e.Text = fmt.Sprintf("%s: %s works again", v.Label(), source)
			rec.Add(e)
		}
	}
}

// Refused logs the real servers that have become unusable.
func (rec *Recorder) Refused(before, refused []config.Refusal) {
	for _, r := range refused {
		if !slices.Contains(before, r) {
			attrs := []any{"service", rec.run.Where(r.Service)}
			if r.Addr.IsValid() { // otherwise the reason names the entry
				attrs = append(attrs, "real", config.RealText(r.Addr))
			}
			rec.log.Warn("discovered real server can't be used", append(attrs, "source", r.Origin.Source, "reason", r.Reason)...)
		}
	}
}

// Found records which real servers the sources have added, changed and removed.
func (rec *Recorder) Found(previous, next *config.Config) {
	before := map[table.ServiceKey][]config.Real{}
	for _, v := range previous.Virtuals {
		before[v.Service.ServiceKey] = v.Reals
	}
	var events []event.Event
	for _, v := range next.Virtuals {
		if v.Discover == nil {
			continue
		}
		old := map[netip.AddrPort]config.Real{}
		for _, r := range before[v.Service.ServiceKey] {
			old[r.Addr] = r
		}
		add := func(r config.Real, after, what string) {
			e := event.Event{Pair: table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}, Kind: event.Discovery, After: after, Cause: r.Origin.Source}
			e.Message, e.Text = "real server "+after, fmt.Sprintf("%s %s: %s", rec.run.Describe(e.Pair), what, r.Origin.Source)
			events = append(events, e)
		}
		for _, r := range v.Reals {
			was, ok := old[r.Addr]
			delete(old, r.Addr)
			switch {
			case !ok:
				add(r, "added", "was added by discovery")
			case was.Weight != r.Weight || was.Tier != r.Tier:
				add(r, "changed", fmt.Sprintf("has weight %d and tier %d now, set by discovery", r.Weight, r.Tier))
			}
		}
		for _, addr := range slices.SortedFunc(maps.Keys(old), netip.AddrPort.Compare) {
			add(old[addr], "removed", "is no longer listed by discovery")
		}
	}
	if len(events) > MaxLoggedSteps {
		rec.Add(event.Event{
			Level: slog.LevelInfo, Message: "real servers added, changed or removed by discovery", Attrs: []any{"count", len(events)},
			WholeRound: true, Kind: event.Discovery, Text: fmt.Sprintf("discovery added, changed or removed %d real servers", len(events)),
		})
		return
	}
	rec.Add(events...)
}

package serving

import (
	"fmt"
	"strings"

	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/round/report"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// Describe says whether the real servers of the targets get clients.
func Describe(targets []override.Target, s status.Status, v report.Snapshot, holders Holders) override.Serving {
	out := override.Serving{Done: true}
	all := override.PairsOf(targets)
	results := map[table.Pair]override.Result{}
	for i, r := range override.Results(&s, all) {
		results[all[i]] = r
	}
	for _, t := range targets {
		reserves := 0
		for _, p := range t.Pairs {
			r, u, on := results[p], holders.uses[p], strings.Join(holders.by[p], " and ")
			line := r.Label()
			switch {
			case r.State == status.StateDraining || r.State == status.StateDrained || r.State == status.StateDisabled:
				return override.Serving{Error: fmt.Sprintf("%s is %s: %s", line, r.State, r.Next)}
			case u == useUnseen:
				line += " gets no clients: no director is known to have the VIP"
			case u == useServing:
				line += " gets clients on " + on
			case u == useReserve:
				line += " gets no clients: " + whyReserve(v, p)
				reserves++
			case r.State == status.StateUp && v.Reals[p].IsReturning():
				line += " is " + r.Next
			case r.State == status.StateUp:
				line += " gets no clients on " + on + " yet"
			default:
				line += " gets no clients yet: " + r.Next
			}
			out.Lines, out.Done = append(out.Lines, line), out.Done && u >= useReserve
		}
		if reserves == len(t.Pairs) {
			return override.Serving{Error: t.Real + " is enabled, but gets no clients: " + whyReserve(v, t.Pairs[0])}
		}
	}
	return out
}

func whyReserve(v report.Snapshot, p table.Pair) string {
	if v.Virtuals[p.Service].Exclusive {
		return "it is not the writer"
	}
	return "it is a backup, or has weight 0"
}

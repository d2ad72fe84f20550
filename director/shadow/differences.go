package shadow

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// kept is how many ended differences stay in memory, and how many open ones a report lists. The log has all.
const kept = 100

// tables are ipvsd's table and the kernel's at one moment.
type tables struct{ ours, kernel table.State }

func serves(s table.State, p table.Pair) bool { return s[p.Service].Reals[p.Real].Weight > 0 }

// differences returns where the kernel differs from ipvsd's virtual services. A real server has one kind of difference at a time.
func (t tables) differences() map[table.Pair]status.Difference {
	found := map[table.Pair]status.Difference{}
	for _, d := range table.Drift(t.ours, t.kernel) {
		p, kind := d.Pair, status.DiffersSettings
		ours, theirs := t.ours[p.Service].Reals[p.Real].Weight, t.kernel[p.Service].Reals[p.Real].Weight
		switch {
		case ours == 0 && theirs > 0:
			kind = status.DiffersOut
		case ours > 0 && theirs == 0:
			kind = status.DiffersIn
		case ours != theirs:
			kind = status.DiffersWeight
		case d.Kind == table.RealMissing: // out on both sides; ipvsd keeps it at weight 0 by default
			continue
		case d.Kind == table.ServiceChanged && t.ours[p.Service].Service.AddsOnlyFallback(t.kernel[p.Service].Service):
			continue
		}
		x := status.Difference{Kind: kind, Virtual: p.Service.String(), Ipvsd: d.Before, Kernel: d.After}
		if p.Real.IsValid() {
			x.Real = p.Real.String()
		}
		found[p] = x
	}
	return found
}

// history has the differences since the start, in bounded memory.
type history struct {
	last   tables
	open   map[table.Pair]openDifference
	recent []status.Difference // the last that have ended, the oldest first
	totals map[string]status.DifferenceTotal
}

type openDifference struct {
	status.Difference
	ipvsdFirst, kernelFirst bool // which of the two began it, by putting the real server in or out
}

// update takes the tables of the moment now, and returns the differences that began and ended. explain fills in the
// name of the virtual service, and why ipvsd's table is as it is.
func (h *history) update(t tables, now time.Time, explain func(table.Pair, *status.Difference)) (began, ended []status.Difference) {
	if h.open == nil {
		h.open, h.totals, h.last = map[table.Pair]openDifference{}, map[string]status.DifferenceTotal{}, t
	}
	moved := func(p table.Pair) (ipvsd, kernel bool) {
		return serves(t.ours, p) != serves(h.last.ours, p), serves(t.kernel, p) != serves(h.last.kernel, p)
	}
	found := t.differences()
	for _, p := range slices.SortedFunc(maps.Keys(h.open), table.Pair.Compare) {
		o := h.open[p]
		if d := found[p]; d.Kind == o.Kind {
			o.Ipvsd, o.Kernel = d.Ipvsd, d.Kernel
			h.open[p] = o
			continue
		}
		ipvsd, kernel := moved(p)
		switch out := o.Kind == status.DiffersOut; {
		case !out && o.Kind != status.DiffersIn, ipvsd == kernel:
		case o.ipvsdFirst && kernel:
			o.Kind = map[bool]string{true: status.OutSooner, false: status.InSooner}[out]
		case o.kernelFirst && ipvsd:
			o.Kind = map[bool]string{true: status.InLater, false: status.OutLater}[out]
			explain(p, &o.Difference) // only now has ipvsd seen the cause
		}
		o.Seconds = now.Sub(o.Since).Seconds()
		h.totals[o.Kind] = add(h.totals[o.Kind], o.Seconds)
		ended = append(ended, o.Difference)
		delete(h.open, p)
	}
	for _, p := range slices.SortedFunc(maps.Keys(found), table.Pair.Compare) {
		if _, known := h.open[p]; !known {
			o := openDifference{Difference: found[p]}
			o.Since = now
			o.ipvsdFirst, o.kernelFirst = moved(p)
			explain(p, &o.Difference)
			h.open[p], began = o, append(began, o.Difference)
		}
	}
	if len(ended) > 0 {
		all := slices.Concat(h.recent, ended)
		h.recent = slices.Clone(all[max(len(all)-kept, 0):])
	}
	h.last = t
	return began, ended
}

func add(t status.DifferenceTotal, seconds float64) status.DifferenceTotal {
	return status.DifferenceTotal{Count: t.Count + 1, Seconds: t.Seconds + seconds, Longest: max(t.Longest, seconds)}
}

// report returns the history at the moment now.
func (h *history) report(now time.Time) status.Shadow {
	s := status.Shadow{Differing: len(h.open), Open: []status.Difference{}, Recent: append([]status.Difference{}, h.recent...)}
	s.Totals = map[string]status.DifferenceTotal{}
	maps.Copy(s.Totals, h.totals)
	for _, o := range h.open {
		o.Seconds = now.Sub(o.Since).Seconds()
		s.Open = append(s.Open, o.Difference)
	}
	slices.SortFunc(s.Open, func(a, b status.Difference) int {
		return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Virtual, b.Virtual), cmp.Compare(a.Real, b.Real))
	})
	s.Open = s.Open[:min(len(s.Open), kept)]
	for _, key := range h.last.kernel.Keys() {
		if _, ours := h.last.ours[key]; !ours {
			s.NotInFile = append(s.NotInFile, key.String())
		}
	}
	return s
}

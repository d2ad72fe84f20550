package api

import "github.com/ipvsd/ipvsd/director/status"

var differenceKinds = []string{
	status.DiffersIn, status.InLater, status.InSooner, status.DiffersOut, status.OutLater, status.OutSooner,
	status.DiffersSettings, status.DiffersWeight,
}

func (e *exposition) shadow(s *status.Shadow) {
	if s == nil {
		return
	}
	const count, seconds = "ipvsd_shadow_differences_total", "ipvsd_shadow_difference_seconds_total"
	e.single("ipvsd_shadow_open_differences", gauge,
		"Real servers and virtual services that differ from the IPVS table now.", uint64(s.Differing))
	e.family(count, counter, "Differences from the IPVS table that have ended, by kind.")
	for _, kind := range differenceKinds {
		e.sample(count, s.Totals[kind].Count, formatLabel("kind", kind))
	}
	e.family(seconds, counter, "Total duration of the differences that have ended, by kind.")
	for _, kind := range differenceKinds {
		e.ratio(seconds, s.Totals[kind].Seconds, formatLabel("kind", kind))
	}
}

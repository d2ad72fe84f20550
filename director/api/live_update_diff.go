package api

import (
	"reflect"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

// difference compares two polls. It returns the counters of the virtual services that
// aren't in update; update is nil if only counters changed. A change in a field that it
// doesn't know is treated as a status change, not as a counter change.
func difference(before, now *status.Status) (update *Update, counters []RealCounters) {
	counters = []RealCounters{}
	if !slices.EqualFunc(before.Virtuals, now.Virtuals, func(a, b status.Virtual) bool { return a.Name == b.Name }) {
		return &Update{Status: *now}, counters
	}
	changed := []status.Virtual{}
	for v := range now.Virtuals {
		if !reflect.DeepEqual(withoutReals(before.Virtuals[v]), withoutReals(now.Virtuals[v])) ||
			!slices.EqualFunc(before.Virtuals[v].Reals, now.Virtuals[v].Reals, sameExceptCounters) {
			changed = append(changed, now.Virtuals[v])
			continue
		}
		for r := range now.Virtuals[v].Reals {
			from, to := figure(v, r, &before.Virtuals[v].Reals[r]), figure(v, r, &now.Virtuals[v].Reals[r])
			if from != to {
				counters = append(counters, to)
			}
		}
	}
	if len(changed) > 0 || !reflect.DeepEqual(withoutServices(*before), withoutServices(*now)) {
		update = &Update{Partial: true, Status: *now}
		update.Virtuals = changed
	}
	return update, counters
}

// withoutServices returns st without its virtual services and without the
// values that change all the time.
func withoutServices(st status.Status) status.Status {
	st.Virtuals = nil
	st.Kernel.Synced = time.Time{}
	st.Addresses = slices.Clone(st.Addresses)
	for i := range st.Addresses {
		st.Addresses[i].Announced = 0
	}
	return st
}

// withoutReals returns v without its real servers and without the values that
// change all the time.
func withoutReals(v status.Virtual) status.Virtual {
	v.Reals, v.Counters = nil, status.Traffic{}
	if v.Discovery != nil {
		source := *v.Discovery
		source.Read = time.Time{}
		v.Discovery = &source
	}
	return v
}

// sameExceptCounters reports whether only counters of a real server changed
// between two polls.
func sameExceptCounters(a, b status.Real) bool {
	if !alikeResult(a.Check.Last, b.Check.Last) || !alikeResult(a.Check.LastFailure, b.Check.LastFailure) {
		return false
	}
	for _, r := range []*status.Real{&a, &b} {
		r.Active, r.Inactive, r.Counters = 0, 0, status.Traffic{}
		if r.SessionsUntil == nil { // the dashboard shows only those of a drain
			r.Sessions = 0
		}
		r.Check = withoutResults(r.Check)
		r.Checks = slices.Clone(r.Checks)
		for i := range r.Checks {
			r.Checks[i] = withoutResults(r.Checks[i])
		}
	}
	return reflect.DeepEqual(a, b)
}

// withoutResults returns c without the values that change with each result.
func withoutResults(c status.Check) status.Check {
	c.Good, c.Bad, c.Streak, c.Last, c.LastFailure = 0, 0, 0, nil, nil
	return c
}

// alikeResult compares the results of two checks. It ignores the response to a
// successful check, which may contain the time.
func alikeResult(a, b *status.CheckResult) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.OK == b.OK && a.Reason == b.Reason && (a.OK || a.Sample == b.Sample)
}

func figure(virtual, place int, r *status.Real) RealCounters {
	f := RealCounters{
		int64(virtual), int64(place), int64(r.Active), int64(r.Inactive), int64(r.Counters.Connections),
		int64(r.Check.Good), int64(r.Check.Bad), int64(r.Check.Streak),
	}
	if last := r.Check.Last; last != nil {
		f[8], f[9] = last.At.UnixMilli(), int64(last.Seconds*1e6)
	}
	return f
}

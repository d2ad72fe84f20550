package worker

import (
	"slices"
	"sync"
	"time"
)

// Duty names work that the process continues without, such as writing the journal. Its owner reports each result,
// and the status shows a failure until the next success.
type Duty string

// FailedDuty is a Duty whose last attempt has failed.
type FailedDuty struct {
	Duty   Duty
	Reason string    // of the last failure
	Since  time.Time // of the first one in a row

	object string
}

// failedDuties belongs to the process, like crashes. The oldest is first.
var failedDuties struct {
	sync.Mutex
	list []FailedDuty
}

// Report records the result of an attempt.
func (d Duty) Report(err error) { d.ReportFor("", err) }

// ReportFor is like Report, for one of several objects that fail independently.
func (d Duty) ReportFor(object string, err error) {
	all := &failedDuties
	all.Lock()
	defer all.Unlock()
	same := func(f FailedDuty) bool { return f.Duty == d && f.object == object }
	if err == nil {
		all.list = slices.DeleteFunc(all.list, same)
	} else if i := slices.IndexFunc(all.list, same); i >= 0 {
		all.list[i].Reason = err.Error()
	} else {
		all.list = append(all.list, FailedDuty{Duty: d, Reason: err.Error(), Since: time.Now(), object: object})
	}
}

// Forget ends the failures for all objects, because they no longer matter.
func (d Duty) Forget() {
	failedDuties.Lock()
	defer failedDuties.Unlock()
	failedDuties.list = slices.DeleteFunc(failedDuties.list, func(f FailedDuty) bool { return f.Duty == d })
}

// FailedDuties returns the oldest failure of each Duty that fails.
func FailedDuties() (list []FailedDuty) {
	failedDuties.Lock()
	defer failedDuties.Unlock()
	for _, f := range failedDuties.list {
		if !slices.ContainsFunc(list, func(older FailedDuty) bool { return older.Duty == f.Duty }) {
			list = append(list, f)
		}
	}
	return list
}

package farm

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

const (
	earlyWarning = 2 * time.Second  // a director may warn of an outage while the last clients are still served
	lateWarning  = 10 * time.Second // a director may warn so long after a disturbance
)

var errNoVerdict = errors.New("the property doesn't apply")

// report is what a running director tells an operator.
type report struct {
	status.Status
	log string
}

// virtualAt returns the name of the virtual service with a TCP address, or "".
func virtualAt(reports []report, target netip.AddrPort) string {
	for _, r := range reports {
		for _, v := range r.Virtuals {
			if v.Service == target.String()+"/tcp" {
				return v.Name
			}
		}
	}
	return ""
}

// judgeOutage wants a director that reports the outage of a virtual service in its status and in its log.
func judgeOutage(reports []report, virtual string, lastSuccess time.Time) error {
	explains := func(p status.Problem) bool {
		return p.Severity == status.Critical && (p.Virtual == "" || p.Virtual == virtual)
	}
	got := "no status is critical"
	for _, r := range reports {
		if !slices.ContainsFunc(r.Problems, explains) {
			continue
		}
		if r.warningSince(lastSuccess.Add(-earlyWarning)) != "" {
			return nil
		}
		got = "the log has no warning"
	}
	return fmt.Errorf("all connections have failed for %v, but %s", span, got)
}

// judgeRest wants no critical problem and no new warning in a farm that was last disturbed at a time, if it is healthy.
func judgeRest(reports []report, disturbed time.Time) error {
	if slices.ContainsFunc(reports, func(r report) bool { return r.hasFault(disturbed) }) {
		return errNoVerdict
	}
	for _, r := range reports {
		if len(r.Problems) > 0 {
			return fmt.Errorf("a healthy farm rests, but a status is critical: %s", r.Problems[0].Text)
		}
		if line := r.warningSince(disturbed.Add(lateWarning)); line != "" {
			return fmt.Errorf("a healthy farm rests, but a log has a warning: %s", line)
		}
	}
	return nil
}

// hasFault reports whether the farm has had a fault since a time that its clients need not notice.
func (r report) hasFault(since time.Time) bool {
	harmless := func(p status.Problem) bool { return p.Severity != status.Critical || sparesSomeClients(p) }
	if slices.ContainsFunc(slices.Concat(r.Problems, r.Notices), harmless) {
		return true
	}
	if r.Cluster != nil && len(r.Cluster.Notes) > 0 {
		return true
	}
	unhealthy := func(server status.Real) bool {
		if failure := server.Check.LastFailure; failure != nil && failure.At.After(since) {
			return true
		}
		return server.State != status.StateUp && server.State != status.StateUnchecked
	}
	return slices.ContainsFunc(r.Virtuals, func(v status.Virtual) bool {
		return len(v.Reals) == 0 || slices.ContainsFunc(v.Reals, unhealthy)
	})
}

// warningLine matches the formats text and json.
var warningLine = regexp.MustCompile(`time[=":]+([^ "]+)[ ",]+level[=":]+(?:WARN|ERROR).*`)

// warningSince returns the first warning or error after a time, or "".
func (r report) warningSince(since time.Time) string {
	for _, match := range warningLine.FindAllStringSubmatch(r.log, -1) {
		if at, err := time.Parse(time.RFC3339, match[1]); err == nil && at.After(since) {
			return match[0]
		}
	}
	return ""
}

package doctor

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/kernel/conntrack"
	"github.com/ipvsd/ipvsd/director/status"
)

// The intervals of the periodic check. It probes the network in the second round and
// then every hour, but not in the first round, when directors that start together are
// still electing the holders of the addresses.
const (
	firstRound      = 5 * time.Second  // after the table is programmed: the first health checks are more urgent
	interval        = 10 * time.Minute // plus or minus 10 percent
	networkInterval = 6                // in rounds
	repairInterval  = 10 * time.Second // while the status shows a finding as a problem, so that it ends soon after the repair
)

// PeriodicCheck runs the checks in the daemon every ten minutes. It exports the number
// of findings as ipvsd_doctor_findings and logs new and resolved findings. It fixes
// nothing.
type PeriodicCheck struct {
	log    *slog.Logger
	gather func(ctx context.Context, wire bool) Facts
	gauge  *prometheus.GaugeVec
	status atomic.Pointer[status.Doctor]
	wake   worker.Signal
	asked  chan chan struct{} // Run closes each after a round
	byRole atomic.Bool        // the last round would have had another result in another role

	tracking conntrack.Drops
	woken    time.Time // by ExcuseSilence

	// Only Run uses the fields below.
	last            map[findingKey]bool // without notes
	networkFindings []Finding           // from the last round that probed the network
	skipped         []string            // those of networkChecks that could not run in that round
}

// networkChecks are the checks that send requests to other machines.
var networkChecks = []string{arpCheck, skewCheck}

// outageChecks are the checks whose findings are problems in the status: clients fail, or will
// after a failover, and the status has no other line that says so.
var outageChecks = []string{
	"forwarding", "snat", "firewall", "backup-only", "subnet-route", "client-route", "ftp", "memory", udpSourceCheck,
	gatewayCheck, sourcePortsCheck,
}

// findingKey identifies a finding across rounds.
type findingKey struct{ check, object string }

// NewPeriodicCheck returns a PeriodicCheck and registers its metric. gather is a function
// such as Sources.Gather.
func NewPeriodicCheck(log *slog.Logger, metrics prometheus.Registerer, gather func(ctx context.Context, wire bool) Facts) *PeriodicCheck {
	r := &PeriodicCheck{log: log, gather: gather, last: map[findingKey]bool{}, skipped: networkChecks, gauge: prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "ipvsd_doctor_findings",
		Help: "Problems that ipvsd doctor finds on this host, by check; the severity note is informational. Updated every ten minutes.",
	}, []string{"check", "severity"})}
	r.wake = worker.NewSignal()
	r.asked = make(chan chan struct{})
	metrics.MustRegister(r.gauge)
	return r
}

// Status returns the result of the last round, or nil before the first.
func (r *PeriodicCheck) Status() *status.Doctor { return r.status.Load() }

// Wake makes Run check the host again at once. It never blocks.
func (r *PeriodicCheck) Wake() { r.wake.Set() }

// NotifyRole makes Run check the host again if a finding depends on this director's role. It leaves hooks and other programs
// some time to follow the change, and never blocks.
func (r *PeriodicCheck) NotifyRole() {
	time.AfterFunc(firstRound, func() {
		if r.byRole.Load() {
			r.Wake()
		}
	})
}

// Recheck checks the host again and waits for the result. It probes the network only if the last probe found something.
func (r *PeriodicCheck) Recheck(ctx context.Context) error {
	done := make(chan struct{})
	select {
	case r.asked <- done:
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Run checks the host until ctx ends, then returns nil. It starts soon after programmed
// is closed, because the director has set its sysctls by then.
func (r *PeriodicCheck) Run(ctx context.Context, programmed <-chan struct{}) error {
	r.tracking.Lately() // drops count from this reading on
	select {
	case <-programmed:
	case <-ctx.Done():
		return nil
	}
	next := time.After(firstRound)
	for n := 0; ; {
		var again <-chan time.Time
		if s := r.Status(); s != nil && s.Error != "" {
			again = time.After(repairInterval)
		}
		select {
		case <-again:
			r.round(ctx, false)
			continue
		case <-r.wake:
			r.round(ctx, false)
			continue
		case done := <-r.asked:
			r.round(ctx, Count(r.networkFindings) > 0)
			close(done)
			continue
		case <-next:
		case <-ctx.Done():
			return nil
		}
		r.round(ctx, n%networkInterval == 1)
		n, next = n+1, time.After(interval*9/10+rand.N(interval/5))
	}
}

func (r *PeriodicCheck) round(ctx context.Context, wire bool) {
	facts := r.gather(ctx, wire)
	findings := Diagnose(facts)
	r.byRole.Store(len(facts.fixedGateways()) > 0)
	if wire {
		r.networkFindings = slices.DeleteFunc(slices.Clone(findings), func(f Finding) bool { return !slices.Contains(networkChecks, f.Check) })
		r.skipped = slices.DeleteFunc(slices.Clone(facts.Blind), func(check string) bool { return !slices.Contains(networkChecks, check) })
	} else {
		findings = append(findings, r.networkFindings...) // not evaluated again: the holders of the addresses may have changed since the probe
		facts.Blind = append(facts.Blind, r.skipped...)
	}
	type row struct {
		check    string
		severity Severity
	}
	counts := map[row]int{}
	now := map[findingKey]bool{}
	for _, f := range findings {
		counts[row{f.Check, f.Severity}]++
		if f.Severity == Note {
			continue
		}
		key := findingKey{f.Check, f.Object}
		now[key] = true
		if !r.last[key] {
			r.log.Warn("doctor found a problem", "check", f.Check, "object", f.Object, "reason", f.Reason, "cure", f.Fix)
		}
	}
	for key := range r.last {
		if !now[key] {
			r.log.Info("doctor problem solved", "check", key.check, "object", key.object)
		}
	}
	r.last = now
	for _, c := range Checks() {
		count := counts[row{c.Name, c.Severity}]
		if count == 0 && slices.Contains(facts.Blind, c.Name) {
			r.gauge.DeleteLabelValues(c.Name, string(c.Severity)) // 0 would mean that no problem was found
			continue
		}
		r.gauge.WithLabelValues(c.Name, string(c.Severity)).Set(float64(count))
	}
	result := &status.Doctor{Findings: Count(findings), Checked: time.Now()}
	if list := outages(findings, r.tracking.Lately()); len(list) > 0 {
		result.Error, result.Cure, result.Outages = list[0].Reason, list[0].Cure, list
	}
	r.status.Store(result)
}

func outages(findings []Finding, trackingDrops bool) (list []status.Outage) {
	for _, f := range findings {
		dropsConnections := f.Check == trackingCheck && trackingDrops // the finding begins at 90 %
		if slices.Contains(outageChecks, f.Check) || dropsConnections {
			list = append(list, status.Outage{Check: f.Check, Object: f.Object, Reason: f.Object + ": " + f.Reason, Cure: f.Fix})
		}
	}
	return list
}

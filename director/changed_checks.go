package director

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// Limits of runChecks.
const (
	rehearsalLimit = 15 * time.Second // `ipvsd apply --all` gives a director 20 s to check a file
	triedAtOnce    = checker.DefaultCommands
)

// TriedCheck is a check of a file that doesn't count yet.
type TriedCheck struct {
	Pair    table.Pair
	Virtual string // its name
	Spec    checker.Spec
	Result  checker.Result
}

var notTried = checker.Result{Void: true, Reason: "not tried, because the other checks took too long"}

// Verdict counts a real server as down if it asks for no clients.
func (c TriedCheck) Verdict() checker.State {
	switch r := c.Result; {
	case r.Void:
		return checker.Unknown
	case !r.OK || r.HasWeight && r.Percent == 0:
		return checker.Down
	}
	return checker.Up
}

// decisive returns for each real server the first check that fails, or else one without a verdict, or else any.
func decisive(checks []TriedCheck) map[table.Pair]TriedCheck {
	results := map[table.Pair]TriedCheck{}
	for _, c := range checks {
		if known, ok := results[c.Pair]; !ok || known.Verdict() != checker.Down && c.Verdict() != checker.Up {
			results[c.Pair] = c
		}
	}
	return results
}

// fingerprint stands for all that a check's result depends on. Unlike the Spec, it shows no password to `ipvsd plan`.
type fingerprint struct {
	Settings [sha256.Size]byte
	Target   netip.Addr
}

type fingerprints map[table.Pair][]fingerprint

// fingerprinter computes the hash only once for real servers that share their settings.
type fingerprinter map[checker.Spec][sha256.Size]byte

func (known fingerprinter) of(s checker.Spec) fingerprint {
	target := s.Target.Addr()
	s.Target, s.Interval, s.Mark = netip.AddrPortFrom(netip.Addr{}, s.Target.Port()), 0, 0
	if _, ok := known[s]; !ok {
		known[s] = sha256.Sum256(fmt.Appendf(nil, "%+v %d %q %q", s, s.Target.Port(), string(s.Password), string(s.Secret)))
	}
	return fingerprint{known[s], target}
}

func fingerprintsOf(cfg *config.Config) fingerprints {
	all, known := fingerprints{}, fingerprinter{}
	for _, v := range cfg.Virtuals {
		for _, r := range v.Reals {
			pair := table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}
			for _, c := range r.Checks() {
				all[pair] = append(all[pair], known.of(c.Spec))
			}
		}
	}
	return all
}

// changedChecks returns the checks that the real servers in before don't have yet. In a virtual service with such a
// check, it also returns those of new real servers, which could take the clients.
func changedChecks(before fingerprints, cfg *config.Config) (changed []TriedCheck) {
	known := fingerprinter{}
	for _, v := range cfg.Virtuals {
		var present, added []TriedCheck
		for _, r := range v.Reals {
			pair := table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}
			for _, c := range r.Checks() {
				check := TriedCheck{Pair: pair, Virtual: v.Name, Spec: c.Spec}
				if old, ok := before[pair]; !ok {
					added = append(added, check)
				} else if !slices.Contains(old, known.of(c.Spec)) {
					present = append(present, check)
				}
			}
		}
		if len(present) > 0 {
			changed = append(append(changed, present...), added...)
		}
	}
	return changed
}

// runChecks sets the results. Equal checks share one run, because a real server may limit the director's connections.
func runChecks(ctx context.Context, checks []TriedCheck, path checker.PathCheck) {
	ctx, cancel := context.WithTimeout(ctx, rehearsalLimit)
	defer cancel()
	results := map[checker.Spec]*checker.Result{}
	var rows [][]checker.Spec // the checks of a row run one after the other
	rowOf := map[string]int{}
	for _, c := range checks {
		if results[c.Spec] != nil {
			continue
		}
		results[c.Spec] = new(notTried)
		if i, ok := rowOf[c.Spec.Queue]; ok && c.Spec.Queue != "" {
			rows[i] = append(rows[i], c.Spec)
		} else {
			rowOf[c.Spec.Queue], rows = len(rows), append(rows, []checker.Spec{c.Spec})
		}
	}
	slots := make(chan struct{}, triedAtOnce)
	var runs sync.WaitGroup
	for _, row := range rows {
		slots <- struct{}{}
		runs.Go(func() {
			defer func() { <-slots }()
			for _, spec := range row {
				*results[spec] = runCheck(ctx, spec, path)
			}
		})
	}
	runs.Wait()
	for i, c := range checks {
		checks[i].Result = *results[c.Spec]
	}
}

// runCheck counts a check as failed that ctx ends after it has had most of the time.
func runCheck(ctx context.Context, spec checker.Spec, path checker.PathCheck) checker.Result {
	if ctx.Err() != nil {
		return notTried
	}
	began := time.Now()
	r := checker.OnceVia(ctx, spec, path, io.Discard)
	switch took := time.Since(began); {
	case r.OK || ctx.Err() == nil:
		return r
	case took < rehearsalLimit/2:
		return notTried
	default:
		return checker.Result{Reason: fmt.Sprintf("no result within %v", took.Round(time.Second))}
	}
}

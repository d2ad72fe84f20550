package shadow

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	lookInterval = 200 * time.Millisecond // the kernel has no events for changes of its table
	idleShare    = 20                     // with a large table, the pause is this many times as long as a comparison
	settle       = 20 * time.Millisecond  // a round of the director may change its table in several batches
)

// Director is a director that programs a Table. Its status has the differences from the kernel's table.
type Director struct {
	*director.Director
	Table      *Table
	HasIPVS    func() bool
	ReadKernel func(context.Context) (table.State, error)
	Log        *slog.Logger

	mu      sync.Mutex
	history history
	since   time.Time // of the first comparison
	err     string    // of the last one
}

// Status returns the status of the director, with the differences.
func (d *Director) Status(ctx context.Context) status.Status {
	s := d.Director.Status(ctx)
	s.Active, s.Shadow = false, new(d.Report())
	s.Diagnose(time.Now())
	for i, p := range s.Problems {
		switch p.Code {
		case "not_serving":
			s.Problems[i].Cure = "ipvsd would refuse new clients; a shadow affects none"
		case "file_refused":
			s.Problems[i].Cure = "correct the configuration file and send SIGHUP to the shadow"
		}
	}
	return s
}

// Active is false, because no client depends on this director.
func (d *Director) Active() bool { return false }

// Report returns the differences so far.
func (d *Director) Report() status.Shadow {
	d.mu.Lock()
	defer d.mu.Unlock()
	s := d.history.report(time.Now())
	s.Since, s.Error = d.since, d.err
	return s
}

// Compare compares the two tables until ctx ends. It begins when the kernel has a table, and each real server has had its first verdict.
func (d *Director) Compare(ctx context.Context) error {
	canCompare := func() bool { return d.HasIPVS() && d.Ready() }
	for !canCompare() && worker.Sleep(ctx, lookInterval) {
	}
	for worker.Sleep(ctx, settle) {
		began := time.Now()
		d.compare(ctx)
		worker.Sleep(ctx, idleShare*time.Since(began))
		select {
		case <-ctx.Done():
		case <-d.Table.changed:
		case <-time.After(time.Until(began.Add(lookInterval - settle))):
		}
	}
	return nil
}

func (d *Director) compare(ctx context.Context) {
	kernel, err := d.ReadKernel(ctx)
	if ctx.Err() != nil {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		if d.err != err.Error() {
			d.Log.Error("cannot read the IPVS table, nothing is compared", "err", err)
		}
		d.err = err.Error()
		return
	}
	now := time.Now()
	if d.err = ""; d.since.IsZero() {
		d.since = now
		d.Log.Info("comparing with the IPVS table in the kernel")
	}
	virtuals := sync.OnceValue(func() map[string]status.Virtual {
		byService := map[string]status.Virtual{}
		for _, v := range d.Director.Status(ctx).Virtuals {
			byService[v.Service] = v
		}
		return byService
	})
	began, ended := d.history.update(tables{d.Table.current(), kernel}, now, func(p table.Pair, x *status.Difference) {
		if v, ok := virtuals()[p.Service.String()]; ok {
			x.Virtual, x.Why = v.Name, why(v, x.Real)
		}
	})
	for _, x := range ended {
		lasted := time.Duration(x.Seconds * float64(time.Second)).Round(10 * time.Millisecond)
		d.Log.Info("difference ended", append(attributes(x), "lasted", lasted.String())...)
	}
	for _, x := range began {
		d.Log.Warn("difference began", attributes(x)...)
	}
}

func attributes(x status.Difference) []any {
	return []any{"kind", x.Kind, "virtual", x.Virtual, "real", x.Real, "ipvsd", x.Ipvsd, "kernel", x.Kernel, "why", x.Why}
}

// why says why ipvsd's table has what it has for a real server of v, or for v itself if real is "".
func why(v status.Virtual, real string) string {
	i := slices.IndexFunc(v.Reals, func(r status.Real) bool { return r.Address == real })
	switch {
	case real == "":
		return "as configured"
	case i < 0:
		return "this real server is not in the configuration, or it is the fallback and not needed"
	}
	r := v.Reals[i]
	text := r.State
	for _, reason := range []string{r.Reason, r.WeightReason} {
		if reason != "" {
			text += ": " + reason
		}
	}
	return text
}

package reload

import (
	"context"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/reload/gate"
)

// A refused file that may become good is tried again, less and less often.
const (
	waitLimit    = time.Hour
	shortestWait = time.Second
	longestWait  = 30 * time.Second

	firstVerdicts = time.Minute // after a start, it is known by then whether the accepted file serves
	electionTime  = 2 * time.Second
)

// wait is a refused file that may load by itself.
type wait struct {
	text    []byte
	stakes  []string // see gate.Verdict. It is not enough that they are down anyway: an outage must not let a mistake in
	until   time.Time
	ends    func(context.Context) error // see gate.Wait
	atStart bool                        // it also loads after that time, if the director has started with a file that serves nothing
	load    func(context.Context)
}

// await has the goroutine of Run load the file when it would serve, unless a file was changed or read meanwhile.
func (r *Reloader) await(ctx context.Context, w wait) {
	farm := r.o.Farm
	cfg, _, err := config.LoadText(r.o.File, w.text, r.running)
	if farm == nil || err != nil {
		return
	}
	onDisk, running := r.watch.content(), r.running
	request := func(ctx context.Context) {
		if r.watch.content() == onDisk {
			r.repeated = w
			w.load(ctx)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, waitLimit)
	done := make(chan struct{})
	r.stopWaiting = func() { cancel(); <-done }
	go func() {
		defer close(done)
		if w.untilGood(ctx, farm, cfg, running, r.o.Farm.Troubles) {
			select {
			case r.requests <- request:
			case <-ctx.Done():
			}
		}
	}()
}

// untilGood reports whether cfg has become good in time.
func (w wait) untilGood(ctx context.Context, farm Farm, cfg, running *config.Config, troubles func() map[string]string) bool {
	if w.ends != nil {
		ctx, cancel := context.WithDeadline(ctx, w.until)
		defer cancel()
		return w.ends(ctx) == nil // the load judges it
	}
	outage := func() bool { return servesNothing(running, troubles()) }
	serves := func(needs []string) bool {
		v, err := farm.Judge(ctx, cfg, gate.Question{Needs: needs})
		return err == nil && v.Err() == nil
	}
	for began := time.Now(); worker.Sleep(ctx, min(max(time.Since(began)/30, shortestWait), longestWait)); {
		switch {
		case time.Now().Before(w.until):
			if serves(w.stakes) {
				return true
			}
		case w.atStart && outage():
			if serves(withServices(w.stakes, cfg)) && worker.Sleep(ctx, recoveryTime(running)) && outage() {
				return true
			}
		case !w.atStart || time.Since(began) > firstVerdicts:
			return false
		}
	}
	return false
}

// recoveryTime returns how long a director needs to serve again. After a power cut, the servers of both files may return together.
func recoveryTime(cfg *config.Config) time.Duration {
	longest := electionTime
	for i := range cfg.Virtuals {
		for _, r := range cfg.Virtuals[i].Reals {
			longest = max(longest, time.Duration(max(r.Rise, 1))*r.Check.Interval+r.Check.Timeout)
		}
	}
	return longest
}

// withServices adds the virtual services of a file to stakes that have none.
func withServices(stakes []string, cfg *config.Config) []string {
	all := slices.Clone(stakes)
	for i := range cfg.Virtuals {
		key := cfg.Virtuals[i].Service.ServiceKey.String()
		if slices.Contains(stakes, key) {
			return stakes
		}
		all = append(all, key)
	}
	return all
}

// servesNothing reports whether each virtual service is known to be in trouble, or each VIP of a file without any.
func servesNothing(cfg *config.Config, troubles map[string]string) bool {
	if len(cfg.Virtuals) == 0 {
		return !slices.ContainsFunc(cfg.VIPs, func(v config.VIP) bool { return troubles[v.Address.Addr().String()] == "" })
	}
	return !slices.ContainsFunc(cfg.Virtuals, func(v config.Virtual) bool {
		return troubles[v.Service.ServiceKey.String()] == "" && troubles[v.FirstVIP().String()] == ""
	})
}

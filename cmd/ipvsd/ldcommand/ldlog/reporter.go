package ldlog

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/notify"
	"github.com/ipvsd/ipvsd/director/table"
)

// Reporter is a table.Kernel that logs and mails each change of the table, and writes the results of checks to the
// monitor files.
type Reporter struct {
	table.Kernel
	Mailer *notify.Mailer // the caller runs it

	log     *Log
	version string
	settled chan struct{}

	mu       sync.Mutex
	cfg      *config.Config
	phase    config.Phase // in which the configuration came into use, or Stopping
	virtuals map[table.ServiceKey]*config.Virtual
	reals    map[checker.ID]*realServer
	awaited  int // number of new real servers
}

type realServer struct {
	table.Pair
	weight uint32 // in the configuration
	isNew  bool   // it was not in the kernel's table, and has had no line yet
	reason string // of its last check

	suspended bool // see Suspension
	unlogged  bool // it has weight 0 because it was suspended, and no line says so

	placeholder bool // the table has it only for the order of a hash, until its first check; that gets no line
}

// NewReporter returns a Reporter for the changes that are made through it. Use must be called first.
func NewReporter(kernel table.Kernel, log *Log, own *slog.Logger, version string) *Reporter {
	mailer := notify.NewMailer(own, func(table.ServiceKey) bool { return true })
	return &Reporter{Kernel: kernel, Mailer: mailer, log: log, version: version, settled: make(chan struct{})}
}

// Use must be called before the director applies a configuration.
func (r *Reporter) Use(ctx context.Context, cfg *config.Config, phase config.Phase) {
	have, _ := r.ReadState(ctx) // the director reports an error
	r.log.Use(cfg.Ldirectord)
	r.mu.Lock()
	defer r.mu.Unlock()
	before := r.reals
	r.cfg, r.phase, r.awaited = cfg, phase, 0
	r.virtuals, r.reals = map[table.ServiceKey]*config.Virtual{}, map[checker.ID]*realServer{}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		key := v.Service.ServiceKey
		r.virtuals[key] = v
		if _, ok := have[key]; ok {
			r.log.Printf("Changed virtual server: %s", virtualName(key))
		}
		for _, real := range v.Reals {
			pair := table.Pair{Service: key, Real: real.Addr}
			s := before[config.CheckID(pair)]
			if s == nil {
				_, present := have[key].Reals[real.Addr]
				s = &realServer{Pair: pair, isNew: !present && real.Check.Type != checker.Off}
			}
			s.weight, r.reals[config.CheckID(pair)] = real.Weight, s
			if s.isNew {
				r.awaited++
			}
		}
	}
	r.noteSettled()
	r.configureMail()
}

func (r *Reporter) configureMail() {
	email := r.cfg.Email
	if !slices.Contains(email.Only, config.Running) {
		email.Repeat = 0
	}
	name, _ := os.Hostname() // only for the text
	r.Mailer.Set(notify.MailSettings{
		Email: email, Director: name, Version: r.version, Sendmail: r.cfg.Ldirectord.Sendmail,
		PlainFallback: true, // ldirectord never uses STARTTLS
	})
	r.Mailer.SetRecipients(func(key table.ServiceKey, real netip.AddrPort) []string {
		pair := table.Pair{Service: key, Real: real}
		realIsGone := real.IsValid() && r.reals[config.CheckID(pair)] == nil && !r.isFallback(pair)
		if realIsGone || r.virtuals[key] == nil {
			return nil
		}
		return r.virtuals[key].Email
	})
}

// Settled returns a channel that is closed when each real server of the start is in the table or has failed a check.
func (r *Reporter) Settled() <-chan struct{} { return r.settled }

func (r *Reporter) noteSettled() {
	select {
	case <-r.settled:
	default:
		if r.awaited == 0 {
			close(r.settled)
		}
	}
}

// Stopping says that the following changes belong to the stop of the director.
func (r *Reporter) Stopping() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.phase = config.Stopping
}

// Do carries out the steps and reports those that succeeded.
func (r *Reporter) Do(ctx context.Context, steps []table.Step) []error {
	var before table.State
	if slices.ContainsFunc(steps, func(s table.Step) bool { return s.Op == table.DeleteService }) {
		before, _ = r.ReadState(ctx) // after an error, the lines about their real servers are missing
	}
	errs := r.Kernel.Do(ctx, steps)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, s := range steps {
		switch key := s.Service.ServiceKey; {
		case errs[i] != nil, s.Op == table.EditService: // Use has logged a change
		case s.OnlyShield:
		case s.Op == table.AddService:
			r.log.Printf("Added virtual server: %s", virtualName(key))
		case s.Op == table.DeleteService:
			r.serviceDeleted(key, before[key])
		default:
			r.realChanged(s)
		}
	}
	return errs
}

func (r *Reporter) serviceDeleted(key table.ServiceKey, before table.Entry) {
	if r.phase != config.Stopping {
		r.log.Printf("Purged virtual server (start): %s", virtualName(key))
		return
	}
	for _, addr := range before.Addrs() {
		if pair := (table.Pair{Service: key, Real: addr}); before.Reals[addr].Weight > 0 && !r.isFallback(pair) {
			r.report(pair, notify.Removed, r.phase, "Purged real server (stop): "+pairName(pair))
		}
	}
	r.log.Printf("Purged virtual server (stop): %s", virtualName(key))
}

func (r *Reporter) realChanged(step table.Step) {
	pair, weight := step.Pair(), step.Real.Weight
	real := r.reals[config.CheckID(pair)]
	if real != nil && r.trackPlaceholder(real, step) {
		return
	}
	switch deleted := step.Op == table.DeleteReal; {
	case real == nil && r.isFallback(pair) && deleted:
		r.report(pair, notify.Removed, config.Running, "Deleted fallback server: "+pairName(pair))
	case real == nil && r.isFallback(pair) && weight > 0:
		r.report(pair, notify.Up, config.Running, fmt.Sprintf("Added fallback server: %s (Weight set to %d)", pairName(pair), weight))
	case real == nil && deleted:
		r.report(pair, notify.Removed, r.phase, "Purged real server (start): "+pairName(pair))
	case real == nil && weight > 0: // by `ipvsd real add`
		r.inService(&realServer{Pair: pair}, step)
	case real == nil: // it will be deleted next
	case deleted:
		r.outOfService(real, false)
	case real.suspended && step.Op == table.AddReal: // it has passed a check, and gets its weight when the suspension ends
		step.Real.Weight = real.weight
		r.inService(real, step)
		real.unlogged = true
	case real.suspended || real.unlogged:
		real.unlogged = real.suspended
	case weight > 0 || real.weight == 0:
		r.inService(real, step)
	case step.Op == table.EditReal && r.virtuals[pair.Service].Quiescent:
		r.outOfService(real, true)
	}
}

// trackPlaceholder reports whether a step adds or deletes a placeholder.
func (r *Reporter) trackPlaceholder(real *realServer, step table.Step) bool {
	v, was := r.virtuals[real.Service], real.placeholder
	addsIdle := step.Op == table.AddReal && step.Real.Weight == 0 && real.weight > 0
	real.placeholder = addsIdle && v.Service.Hashes() && !v.Quiescent
	return real.placeholder || was && step.Op == table.DeleteReal
}

// HasPlaceholders reports whether a hash may still refuse clients, because one of its real servers awaits a check.
func (r *Reporter) HasPlaceholders() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, real := range r.reals {
		if real.placeholder {
			return true
		}
	}
	return false
}

// Suspension is director.Options.OnSuspension. ldirectord has no suspension, so such a weight of 0 is reported
// only when another rule keeps it.
func (r *Reporter) Suspension(pair table.Pair, suspended bool, weight uint32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	real := r.reals[config.CheckID(pair)]
	if real == nil {
		return
	}
	real.suspended = suspended
	if real.unlogged && weight == 0 && r.virtuals[pair.Service].Quiescent {
		r.outOfService(real, true)
	}
}

func (r *Reporter) inService(real *realServer, step table.Step) {
	verb := "Restored"
	if step.Op == table.AddReal || real.isNew {
		verb = "Added"
	}
	r.reportReal(real, notify.Up, fmt.Sprintf("%s real server: %s (Weight set to %d)", verb, pairName(real.Pair), step.Real.Weight))
}

func (r *Reporter) outOfService(real *realServer, quiescent bool) {
	real.unlogged = false
	text := "Deleted real server: " + pairName(real.Pair)
	if quiescent {
		text = "Quiescent real server: " + pairName(real.Pair) + " (Weight set to 0)"
	}
	r.reportReal(real, notify.Down, text)
}

func (r *Reporter) reportReal(real *realServer, state notify.State, text string) {
	if !real.isNew {
		r.report(real.Pair, state, config.Running, text)
		return
	}
	r.report(real.Pair, state, r.phase, text)
	real.isNew = false
	r.awaited--
	r.noteSettled()
}

// report logs a line about a real server or a fallback, and mails it.
func (r *Reporter) report(pair table.Pair, state notify.State, phase config.Phase, text string) {
	r.log.Printf("%s", text)
	v := r.virtuals[pair.Service]
	if v == nil || len(v.Email) == 0 || len(r.cfg.Email.Only) == 0 {
		return
	}
	prefix := ""
	if name := r.cfg.Ldirectord.ServiceNames[pair.Service]; name != "" {
		prefix = "[" + name + "] "
	}
	c := notify.Change{
		To: v.Email, Service: pair.Service, Name: v.Name, Comment: v.Comment, Real: pair.Real, State: state, Since: time.Now(),
		Muted:   !slices.Contains(r.cfg.Email.Only, phase),
		Subject: prefix + text, Reminder: prefix + "Inaccessible real server: " + pairName(pair),
	}
	if real := r.reals[config.CheckID(pair)]; real != nil && state != notify.Removed {
		c.Reason = real.reason
	}
	r.Mailer.Enqueue(c)
}

func (r *Reporter) isFallback(p table.Pair) bool {
	v := r.virtuals[p.Service]
	return v != nil && v.Fallback != nil && v.Fallback.Addr == p.Real
}

// escaped are the characters that a monitor file has as %xx.
var escaped = regexp.MustCompile(`[%|\x00-\x1f\x7f]`)

// Observe receives the result of each check.
func (r *Reporter) Observe(id checker.ID, result checker.Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	real := r.reals[id]
	if real == nil || result.Void {
		return
	}
	real.reason = result.Reason
	real.placeholder = real.placeholder && !result.OK // one that an operator has drained keeps weight 0
	if real.isNew && !result.OK {
		r.outOfService(real, r.virtuals[real.Service].Quiescent) // the table doesn't change, but monitoring needs the log line
	}
	m, ok := r.cfg.Ldirectord.Monitors[real.Pair]
	if !ok {
		return
	}
	state, reason := "up", "-"
	if !result.OK {
		state = "down"
	}
	if !result.OK && result.Reason != "" {
		reason = escaped.ReplaceAllStringFunc(result.Reason, func(c string) string { return fmt.Sprintf("%%%02x", c) })
	}
	r.log.add(file(m.File), fmt.Sprintf("[%s] [%d] %s [%s] %s", time.Now().Format(time.ANSIC), os.Getpid(), m.ID, state, reason))
}

func virtualName(key table.ServiceKey) string {
	if key.Protocol == 0 {
		return strconv.FormatUint(uint64(key.FWMark), 10)
	}
	return key.Addr.String()
}

func pairName(p table.Pair) string { return p.Real.String() + " (" + virtualName(p.Service) + ")" }

// ServiceID returns the name that ldirectord gives a virtual service in the titles of its processes.
func ServiceID(key table.ServiceKey) string {
	switch {
	case key.Protocol != 0:
		return key.Protocol.String() + ":" + virtualName(key)
	case key.Family == table.IPv6:
		return "fwm6:" + virtualName(key)
	}
	return "fwm:" + virtualName(key)
}

package config

import (
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// warnUnused warns about settings that have no effect because of other settings. It accepts a key with its default
// value, as in reference.toml.
func warnUnused(r *diagnostics, raw *rawFile, cfg *Config) {
	if r.refuses() {
		return // invalid values would cause false warnings
	}
	if r.markPorts {
		return // an ldirectord.cf: its conversion adds settings, and has notes of its own
	}
	var defaults rawFile
	defaults.begin(nil)
	onlyDefault := raw.get("webhook").has("timeout") && cfg.Webhook == defaults.Webhook
	if raw.has("webhook") && !cfg.Webhook.Enabled() && !onlyDefault {
		r.warnf(raw.lineOf("webhook"), "[webhook] has no url and no url_file, so nothing is sent")
	}
	r.warnUnusedEmail(raw.get("email"), cfg, defaults.Email)
	hasHooks := cfg.Hooks != Hooks{RetryPolicy: cfg.Hooks.RetryPolicy} ||
		slices.ContainsFunc(cfg.Virtuals, func(v Virtual) bool { return v.Hooks != VirtualHooks{} })
	r.warnUnusedRetries(raw.get("hooks"), cfg.Hooks.RetryPolicy, hasHooks)
	if c := cfg.Cluster; c != nil {
		if hooks := raw.get("cluster").get("hooks"); c.Hooks.Required { // it uses retry_interval even with retries = 0
			r.unusedIf(c.Hooks.Active == "", hooks, "required", "without an \"active\" hook")
		} else {
			r.warnUnusedRetries(hooks, c.Hooks.RetryPolicy, c.Hooks != RoleHooks{RetryPolicy: c.Hooks.RetryPolicy})
		}
		sync := raw.get("cluster").get("sync")
		r.unusedIf(!c.Sync.Enabled && c.Sync.ID != 1, sync, "id", "with enabled = false")
		r.unusedIf(!c.Sync.Enabled, sync, "interface", "with enabled = false")
		r.unusedIf(!c.Sync.Enabled && c.Sync.Multicast, sync, "multicast", "with enabled = false")
	}
	for _, f := range checker.Fields() {
		if raw.get("check").has(f.Key) {
			r.unusedIf(!cfg.mayUseCheckKey(f.Key), raw.get("check"), f.Key, "because no check has a type that uses it")
		}
	}
	for i := range cfg.Virtuals {
		r.warnUnusedByScheduler(&cfg.Virtuals[i])
	}
}

// unusedIf warns about a key if it is unused and the table has it.
func (r *diagnostics) unusedIf(unused bool, t *position, key, why string) {
	if unused && t.has(key) {
		r.warnf(t.lineOf(key), "%s: has no effect %s", key, why)
	}
}

func (r *diagnostics) warnUnusedEmail(t *position, cfg *Config, defaults Email) {
	e := cfg.Email
	hasRecipients := len(e.To) > 0 || slices.ContainsFunc(cfg.Virtuals, func(v Virtual) bool { return len(v.Email) > 0 })
	prepared := e.From != "" || e.SMTP != defaults.SMTP || e.Login != "" || e.Repeat > 0
	if t != nil && !hasRecipients && (prepared || len(t.keys) == 0) {
		r.warnf(t.line, "[email] has no recipient in \"to\", so no mail is sent")
	}
	r.unusedIf(e.RoleChanges && len(e.To) == 0, t, "role_changes", `without recipients in "to"`)
	r.unusedIf(e.Repeat > 0 && !slices.Contains(e.Only, Running), t, "repeat", `unless the list "only" contains "running"`)
}

func (r *diagnostics) warnUnusedRetries(t *position, p RetryPolicy, hasProgram bool) {
	if p != defaultRetryPolicy && !hasProgram {
		r.warnf(t.line, "the timeout and retry settings have no effect, because there is no hook that uses them")
	}
	r.unusedIf(p.Retries == 0 && p.RetryInterval != defaultRetryPolicy.RetryInterval, t, "retry_interval", "with retries = 0")
}

// mayUseCheckKey reports whether a check uses a key of [check], or may do so later: a check of type on or off ignores
// its keys, so that they can stay in the file.
func (c *Config) mayUseCheckKey(key string) bool {
	uses := func(s checker.Spec) bool { return !s.Type.Checked() || s.Uses(key) }
	return slices.ContainsFunc(c.Virtuals, func(v Virtual) bool {
		shared := slices.ContainsFunc(v.checks, func(c check) bool { return uses(c.spec) })
		return shared || slices.ContainsFunc(v.Reals, func(r Real) bool { return r.AnyCheck(uses) })
	})
}

// warnUnusedByScheduler warns about flags and weights that the kernel's scheduler doesn't read.
func (r *diagnostics) warnUnusedByScheduler(v *Virtual) {
	name := v.Service.Scheduler
	unread := table.Sched1 | table.Sched2 | table.Sched3
	if name == "sh" || name == "mh" {
		unread = table.Sched3
	}
	if v.Service.Flags&unread != 0 && slices.Contains(schedulers, name) {
		r.warnf(v.Line, "scheduler_flags: one of the flags has no effect with scheduler = %q", name)
	}
	if name != "rr" && name != "lc" && name != "dh" {
		return
	}
	weights := make(map[int]uint32) // by tier
	for _, real := range v.Reals {
		if real.Weight == 0 {
			continue
		}
		if other := weights[real.Tier]; other != 0 && other != real.Weight {
			r.warnf(real.Line, `weight: scheduler = %q treats all weights above 0 alike; "wrr" and "wlc" use them`, name)
			return
		}
		weights[real.Tier] = real.Weight
	}
}

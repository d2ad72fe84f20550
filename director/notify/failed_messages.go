package notify

import (
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

// failedMessage is the last message to a list of recipients, if it was not delivered.
type failedMessage struct {
	to     []string
	about  object // one of its changes
	reason string
	since  time.Time
	final  bool // it is not tried again
}

// isFollowedBy reports whether l is a later message to the same recipients, or a retry for some of them.
func (f failedMessage) isFollowedBy(l digest) bool {
	return slices.Equal(f.to, l.to) || slices.ContainsFunc(l.changes, func(w queuedChange) bool { return w.id() == f.about })
}

// recordResult replaces the last result for the recipients of l. A delivery to others says nothing about them.
func (p *outbox) recordResult(l digest, err error, final bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	replaced := func(f failedMessage) bool { return f.isFollowedBy(l) }
	if err == nil {
		p.failed = slices.DeleteFunc(p.failed, replaced)
		return
	}
	i := slices.IndexFunc(p.failed, replaced)
	if i < 0 {
		i = len(p.failed)
		p.failed = append(p.failed, failedMessage{to: l.to, since: time.Now()})
	}
	f := &p.failed[i]
	f.about = l.changes[0].id()
	f.reason, f.final = err.Error(), final
}

// forgetDiscarded ends the failures whose retries were discarded, for example because another director is active now.
func (p *outbox) forgetDiscarded() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.queue) == 0 {
		p.failed = slices.DeleteFunc(p.failed, func(f failedMessage) bool { return !f.final })
	}
}

// forgetFailures is called when the transport has other settings than those that failed.
func (p *outbox) forgetFailures() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failed = nil
}

// Failures returns the oldest failure that no delivery to the same recipients has followed, if there is one.
func (p *outbox) Failures() []status.Failure {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.failed) == 0 {
		return nil
	}
	return []status.Failure{{Code: "notification_failed", About: p.name, Reason: p.failed[0].reason, Since: p.failed[0].since}}
}

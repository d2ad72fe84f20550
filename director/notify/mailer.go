package notify

import (
	"context"
	"errors"
	"log/slog"
	"reflect"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	batchDelay  = 5 * time.Second
	sendTimeout = 30 * time.Second
	pauseMin    = 10 * time.Second
	pauseMax    = 10 * time.Minute
)

// MailSettings are the mail server, the sender and the sending options.
type MailSettings struct {
	config.Email
	Password func() (string, error) // reads PasswordFile; called for each message
	Director string                 // name of this director
	Version  string
	Sendmail bool // use the program sendmail if the mail server accepts no connection

	PlainFallback bool // send plain text if STARTTLS fails, unless a login or StartTLS requires encryption
}

func (s MailSettings) mayFallBack() bool {
	return s.PlainFallback && s.Login == "" && s.StartTLS == config.AutoTLS
}

// Mailer sends mail when real servers and virtual services go down or come back, and
// when the director's role changes. Callers add changes and never block. Messages follow
// RFC 5322, 2047 and 3834; delivery follows RFC 5321 with 3207 and 4954.
type Mailer struct {
	*outbox
	settings atomic.Pointer[MailSettings]
	deliver  func(context.Context, MailSettings, message) error // replaced in tests
	fellBack bool                                               // the last message needed PlainFallback; only for Run
}

// NewMailer returns a Mailer with an empty queue. Before each delivery, decide
// reports whether this director is responsible for a virtual service; it must not call
// the Mailer. Changes of other services are discarded, because another director reports
// them.
func NewMailer(log *slog.Logger, decide func(table.ServiceKey) bool) *Mailer {
	p := &Mailer{deliver: deliver}
	p.outbox = newOutbox(transport{"mail", batchDelay, pauseMin, pauseMax, p.sendMail}, log, decide)
	p.outages = map[object]*outage{}
	p.settings.Store(new(MailSettings))
	return p
}

// Set replaces the settings. They also apply to queued changes.
func (p *Mailer) Set(s MailSettings) {
	defer p.job().Recover()
	if before := p.settings.Swap(&s); !reflect.DeepEqual(before.Email, s.Email) {
		p.resetFailures(s.To)
	}
	p.reconfigure(s.Repeat)
}

func (p *Mailer) sendMail(ctx context.Context, l digest) ([]any, error) {
	l.settings = *p.settings.Load()
	m := l.message(time.Now())
	err := p.deliverInTime(ctx, l.settings, m)
	fallBack := l.settings.mayFallBack() && errors.As(err, new(startTLSError))
	if fallBack {
		if !p.fellBack {
			p.log.Warn("STARTTLS failed, sending mail in plain text", "server", l.settings.SMTP, "err", err)
		}
		l.settings.StartTLS = config.NeverTLS
		err = p.deliverInTime(ctx, l.settings, m)
	}
	p.fellBack = fallBack
	return []any{"to", strings.Join(m.to, ", "), "subject", m.subject}, err
}

// deliverInTime gives each connection its own time limit, because a broken TLS handshake may hang.
func (p *Mailer) deliverInTime(ctx context.Context, s MailSettings, m message) error {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	return p.deliver(ctx, s, m)
}

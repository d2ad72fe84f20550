package notify

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// Webhook posts the changes that a Mailer sends as mail to a URL. The URL is a secret, and so is its host.
type Webhook struct {
	box      *outbox
	client   *http.Client
	settings atomic.Pointer[webhookSettings]
}

type webhookSettings struct {
	config.Webhook
	director string
}

// NewWebhook returns a Webhook that is off. decide is as in NewMailer.
func NewWebhook(log *slog.Logger, decide func(table.ServiceKey) bool) *Webhook {
	base := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10}
	w := &Webhook{client: &http.Client{
		Transport:     &checker.Transport{Base: base},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
	// Slack accepts one message a second.
	t := transport{name: "webhook", batchDelay: time.Second, pauseMin: 2 * time.Second, pauseMax: time.Minute, transmit: w.post}
	w.box = newOutbox(t, log, decide)
	w.box.ready = time.Now().Add(batchDelay) // until the first election has ended, no director is responsible
	w.settings.Store(new(webhookSettings))
	return w
}

// Set replaces the settings and the name of this director. They also apply to queued changes.
func (w *Webhook) Set(s config.Webhook, director string) {
	defer w.box.job().Recover()
	if before := w.settings.Swap(&webhookSettings{s, director}); before.Webhook != s {
		w.box.resetFailures(nil)
	}
	if !s.Enabled() {
		w.box.SetRecipients(func(table.ServiceKey, netip.AddrPort) []string { return nil })
	}
	w.box.reconfigure(0)
}

// Enqueue adds changes to the queue, whatever their settings for mail are. It never blocks.
func (w *Webhook) Enqueue(changes ...Change) {
	defer w.box.job().Recover()
	if !w.settings.Load().Enabled() {
		return
	}
	for _, c := range changes {
		c.To, c.Muted = []string{"webhook"}, false
		w.box.Enqueue(c)
	}
}

// Run posts queued changes until ctx ends, then tries once more.
func (w *Webhook) Run(ctx context.Context) error { return w.box.Run(ctx) }

// Failures returns the failure of the last request, if it has failed.
func (w *Webhook) Failures() []status.Failure { return w.box.Failures() }

func (w *Webhook) post(ctx context.Context, l digest) ([]any, error) {
	s := w.settings.Load()
	l.sort()
	attrs := []any{"subject", l.subject()}
	address, err := s.Address()
	if err != nil {
		return attrs, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(l.json(s.director)))
	if err != nil {
		return attrs, permanentError{errors.New("the URL is not valid")}
	}
	req.Header.Set("Content-Type", "application/json")
	req.Header.Set("User-Agent", "ipvsd")
	resp, err := w.client.Do(req)
	if err != nil {
		return attrs, withoutURL(err, s.Timeout)
	}
	_ = resp.Body.Close() // it may repeat the URL
	code := resp.StatusCode
	err = fmt.Errorf("the server answers %d %s", code, http.StatusText(code))
	switch {
	case code/100 == 2:
		return attrs, nil
	case code >= 500, code == http.StatusTooManyRequests, code == http.StatusRequestTimeout:
		return attrs, err
	}
	return attrs, permanentError{fmt.Errorf("%w; check the URL in [webhook]", err)}
}

// withoutURL returns the cause of a failed request in other words, because most errors contain a part of the URL.
func withoutURL(err error, timeout time.Duration) error {
	if _, ok := errors.AsType[*net.DNSError](err); ok {
		return errors.New("the host name can't be resolved")
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return errors.New("the server's certificate has expired, is for a different name, or is from a CA that this machine doesn't trust")
	}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return errno
	}
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no answer within %v", timeout)
	case errors.Is(err, context.Canceled):
		return errors.New("the director is stopping")
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return errors.New("the server closed the connection without an answer")
	}
	return errors.New("no valid answer from the server or the proxy; check the port, and http or https")
}

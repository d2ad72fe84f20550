package notify

import (
	"crypto/tls"
	"log/slog"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

func TestPlainFallback(t *testing.T) {
	good, withoutKey := certificate(t), certificate(t)
	withoutKey.PrivateKey = nil
	auto := config.Email{StartTLS: config.AutoTLS}
	allowed := MailSettings{Email: auto, PlainFallback: true}
	withLogin, always := allowed, allowed
	withLogin.Login = "ipvsd"
	always.StartTLS = config.AlwaysTLS
	for _, c := range []struct {
		name           string
		settings       MailSettings
		reply          string
		cert           *tls.Certificate
		sent, warnings int
	}{
		{"STARTTLS works", allowed, "220 ready", good, 2, 0},
		{"the handshake fails", allowed, "220 ready", withoutKey, 2, 1},
		{"refused for now", allowed, "454 no TLS", good, 2, 1},
		{"refused for good", allowed, "554 no TLS", good, 2, 1},
		{"a TOML file", MailSettings{Email: auto}, "454 no TLS", good, 0, 0},
		{"with a login", withLogin, "454 no TLS", good, 0, 0},
		{"TLS is required", always, "454 no TLS", good, 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			server := &standIn{offers: []string{"STARTTLS"}, replies: map[string]string{"STARTTLS": c.reply}, cert: c.cert}
			c.settings.SMTP = server.start(t)
			var out logged
			p := NewMailer(slog.New(slog.NewTextHandler(&out, nil)), nil)
			p.Set(c.settings)
			down := change(web, "", Down)
			var err error
			for range 2 {
				_, err = p.sendMail(t.Context(), digest{to: down.To, changes: []queuedChange{{Change: down}}})
			}
			if got := strings.Count(server.heard(), "DATA"); got != c.sent {
				t.Errorf("%d messages arrived, want %d; last error: %v", got, c.sent, err)
			}
			if got := strings.Count(out.String(), "level=WARN"); got != c.warnings {
				t.Errorf("%d warnings, want %d", got, c.warnings)
			}
		})
	}
}

package shadow

import (
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
)

func TestNoWebhook(t *testing.T) {
	cfg, err := Harmless(&config.Config{Webhook: config.Webhook{URL: "https://chat.example.org/hooks/x"}, Virtuals: []config.Virtual{{}}})
	if err != nil || cfg.Webhook.Enabled() {
		t.Errorf("a shadow would post what the real director posts (%v)", err)
	}
}

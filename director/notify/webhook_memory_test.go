package notify

import (
	"log/slog"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

// The webhook isn't notified when a server leaves the configuration, so it must not store outages.
func TestWebhookKeepsNoOutages(t *testing.T) {
	w := NewWebhook(slog.New(slog.DiscardHandler), func(table.ServiceKey) bool { return true })
	w.Set(webhookAt(t, "https://chat.example.org/hooks/x", time.Second), "lb1")
	w.Enqueue(serverDown(1))
	if got := len(w.box.queue); got != 1 {
		t.Errorf("got %d queued changes, want 1", got)
	}
	if got := len(w.box.outages); got != 0 {
		t.Errorf("got %d outages, want 0", got)
	}
}

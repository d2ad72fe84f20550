package notify

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

// A message that causes a panic holds up no later one, and is not lost.
func TestPanicInOneMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewMailer(slog.New(slog.DiscardHandler), always)
		worker.ReportCrashesTo(p.log)
		mended := time.Now().Add(5 * time.Minute)
		sent := make(chan string, 2)
		p.deliver = func(_ context.Context, _ MailSettings, m message) error {
			text := body(t, m)
			if strings.Contains(text, "10.0.0.7") && time.Now().Before(mended) {
				panic("planted")
			}
			sent <- text
			return nil
		}
		go p.job().Run(t.Context(), p.Run)
		p.Enqueue(change(web, "10.0.0.7", Down))
		time.Sleep(time.Minute)
		p.Enqueue(change(web, "10.0.0.8", Down))
		for _, want := range []string{"10.0.0.8", "10.0.0.7"} {
			if got := <-sent; !strings.Contains(got, want) {
				t.Errorf("got %q, want a message about %s", got, want)
			}
		}
	})
}

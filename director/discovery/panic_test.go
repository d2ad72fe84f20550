package discovery

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
)

// crashing is a source that panics in place of an error.
type crashing struct{ answers }

func (c *crashing) Find(ctx context.Context) ([]Server, time.Duration, error) {
	found, next, err := c.answers.Find(ctx)
	if err != nil {
		panic(err)
	}
	return found, next, nil
}

func crashingWatcher(lists ...string) *Watcher {
	w := New("", slog.New(slog.DiscardHandler))
	worker.ReportCrashesTo(w.log)
	s := &crashing{answers{lists: lists}}
	w.newSource = func(config.Discover, []Found) source { return s }
	return w
}

func TestPanicKeepsList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, cfg := crashingWatcher("1 2", "error", "1 2 3"), configOf(t, web)
		w.Set(cfg)
		go w.Run(t.Context())
		for second, want := range []int{2, 2, 3} {
			synctest.Wait()
			if got := len(w.Lists().Of(cfg.Virtuals[0]).Servers); got != want {
				t.Errorf("after %d s: got %d servers, want %d", second, got, want)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestPanicInNewSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, failures := crashingWatcher("error").Try(t.Context(), configOf(t, web).Virtuals)
		if got, want := strings.Join(failures, "\n"), "panic in discovery"; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

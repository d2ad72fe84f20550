package api

import (
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestRequestsWaitForTheirTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &fakeSource{block: make(chan struct{})}
		p := newHandlers(source, NewMetrics(""), quiet())
		var all sync.WaitGroup
		for range 50 {
			for _, path := range []string{"/metrics", "/api/v1/status"} {
				all.Go(func() {
					if got := answerOf(t, p, path).Code; got != http.StatusOK {
						t.Errorf("%s: got status %d, want 200", path, got)
					}
				})
			}
		}
		time.Sleep(time.Second)
		close(source.block)
		all.Wait()
	})
}

func TestSlowClientsHaveAllTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newHandlers(&fakeSource{ready: true, active: true}, NewMetrics(""), quiet())
		for range maxStatuses {
			p.slots <- struct{}{}
		}
		for _, path := range healthPaths {
			if got := answerOf(t, p, path).Code; got != http.StatusOK {
				t.Errorf("%s: got status %d, want 200", path, got)
			}
		}
		began := time.Now()
		if got := answerOf(t, p, "/metrics").Code; got != http.StatusServiceUnavailable {
			t.Errorf("got status %d, want 503", got)
		}
		if got := time.Since(began); got != turnTimeout {
			t.Errorf("the request waited for %v, want %v", got, turnTimeout)
		}
	})
}

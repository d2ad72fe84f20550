package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

// crashing is a source and a journal that panic until they are mended.
type crashing struct {
	fakeSource
	pastJournal
	mended atomic.Bool
}

func (c *crashing) Status(context.Context) status.Status {
	time.Sleep(time.Millisecond)
	c.Since(0, 0)
	return plainStatus()
}

func (c *crashing) Since(uint64, int) []event.Event {
	if !c.mended.Load() {
		panic("planted")
	}
	return nil
}

// expectCrash checks at the end of the test that this job, and no other, is reported.
func expectCrash(t *testing.T, want worker.SideJob) {
	worker.ReportCrashesTo(quiet())
	t.Cleanup(func() {
		var got []worker.SideJob
		for _, c := range worker.Crashes() {
			got = append(got, c.Job)
		}
		if !slices.Equal(got, []worker.SideJob{want}) {
			t.Errorf("crashed: got %v, want %s", got, want)
		}
	})
}

// answerOf returns what a client receives within 5 s.
func answerOf(t *testing.T, p *handlers, path string) *httptest.ResponseRecorder {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	rec := httptest.NewRecorder()
	newHTTP(p.public(), maxConns, quiet()).Handler.ServeHTTP(rec, httptest.NewRequestWithContext(ctx, "GET", path, nil))
	return rec
}

func TestPanicInSharedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		expectCrash(t, apiJob)
		source := new(crashing)
		p := newHandlers(source, NewMetrics(""), quiet())
		for _, want := range []int{http.StatusInternalServerError, http.StatusOK} {
			var all sync.WaitGroup
			for range maxStatuses {
				all.Go(func() {
					if got := answerOf(t, p, "/api/v1/status").Code; got != want {
						t.Errorf("got status %d, want %d", got, want)
					}
				})
			}
			all.Wait()
			source.mended.Store(true)
		}
	})
}

func TestPanicInFeed(t *testing.T) {
	for _, where := range []string{"poll", "subscribe"} {
		synctest.Test(t, func(t *testing.T) {
			expectCrash(t, dashboardJob)
			source := new(crashing)
			p := newHandlers(source, NewMetrics(""), quiet())
			if where == "subscribe" {
				p.feed.journal = source
			}
			go p.feed.run(t.Context())
			began := time.Now()
			answerOf(t, p, "/api/v1/events")
			if got := time.Since(began); got >= time.Second {
				t.Errorf("%s: the client was released after %v, want at once", where, got)
			}
			source.mended.Store(true)
			if got := answerOf(t, p, "/api/v1/events").Body.String(); !strings.Contains(got, "event: status") {
				t.Errorf("%s: the next client got %q, want a status", where, got)
			}
		})
	}
}

func TestPanicInCollector(t *testing.T) {
	expectCrash(t, metricsJob)
	m := NewMetrics("")
	scraping := false
	m.Registerer().MustRegister(prometheus.CollectorFunc(func(chan<- prometheus.Metric) {
		if scraping {
			panic("planted")
		}
	}))
	scraping = true
	if got, _ := mustScrape(t, m, testStatus(), ""); !strings.Contains(got, "ipvsd_build_info") {
		t.Errorf("got %q, want the metrics of the other collectors", got)
	}
}

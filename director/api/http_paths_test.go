package api

import (
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

func TestPages(t *testing.T) {
	waiting := testStatus()
	waiting.Kernel.Programmed = false
	for range 10 {
		waiting.Virtuals[0].Reals = append(waiting.Virtuals[0].Reals, status.Real{Address: "10.0.0.1:80", State: status.StateUnknown})
	}
	well := &fakeSource{ready: true, active: true, status: testStatus()}
	tests := []struct {
		name, method, path string
		source             *fakeSource
		code               int
		body               string
	}{
		{"unknown path", "GET", "/nothing", well, 404, "404 page not found\n"},
		{"below the index", "GET", "/metrics/", well, 404, "404 page not found\n"},
		{"healthy", "GET", "/healthz", well, 200, "ok\n"},
		{"healthy, HEAD", "HEAD", "/healthz", well, 200, "ok\n"},
		{"a loop hangs", "GET", "/healthz", &fakeSource{hung: []string{"director", "checker"}}, 503, "hangs: director, checker\n"},
		{"ready", "GET", "/readyz", well, 200, "ready\n"},
		{
			"not ready", "GET", "/readyz", &fakeSource{status: waiting}, 503,
			"not ready: the IPVS table isn't set up yet; " +
				strings.Repeat("no check result yet for 10.0.0.1:80 of web; ", 5) + "and for 6 more real servers\n",
		},
		{
			"not ready for an error", "GET", "/readyz", &fakeSource{status: status.Status{Kernel: status.Kernel{Error: "no module ip_vs"}}}, 503,
			"not ready: the IPVS table isn't set up: no module ip_vs\n",
		},
		{"ready meanwhile", "GET", "/readyz", &fakeSource{status: status.Status{Kernel: status.Kernel{Programmed: true}}}, 503, "not ready: ready now; ask again\n"},
		{"active", "GET", "/active", well, 200, "active\n"},
		{"standby", "GET", "/active", &fakeSource{}, 503, "standby\n"},
		{"POST", "POST", "/api/v1/status", well, 405, "read-only; use the ipvsd command (control socket) for changes\n"},
		{"DELETE of an unknown path", "DELETE", "/nothing", well, 405, "read-only; use the ipvsd command (control socket) for changes\n"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			rec := httptest.NewRecorder()
			newHandlers(tt.source, NewMetrics("1.2.3"), quiet()).public().ServeHTTP(rec, httptest.NewRequest(tt.method, tt.path, nil))
			if rec.Code != tt.code {
				t.Errorf("status %d, want %d", rec.Code, tt.code)
			}
			if diff := cmp.Diff(tt.body, rec.Body.String()); diff != "" {
				t.Errorf("body (-want +got):\n%s", diff)
			}
			if rec.Code == 405 && rec.Header().Get("Allow") != "GET, HEAD" {
				t.Errorf("Allow is %q", rec.Header().Get("Allow"))
			}
		})
	}
}

func TestStatusJSON(t *testing.T) {
	want := testStatus()
	want.Virtuals[1].Name = "plain"
	p := newHandlers(&fakeSource{status: want}, NewMetrics(""), quiet()).public()
	rec := httptest.NewRecorder()
	p.ServeHTTP(rec, httptest.NewRequest("GET", "/api/v1/status", nil))
	if ct := rec.Header().Get("Content-Type"); ct != "application/json" {
		t.Errorf("content type %q", ct)
	}
	var got status.Status
	if err := json.Unmarshal(rec.Body.Bytes(), &got); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("status (-want +got):\n%s", diff)
	}

	req := httptest.NewRequest("GET", "/api/v1/status", nil)
	req.Header.Set("Accept-Encoding", "br, gzip;q=0.5")
	packed := httptest.NewRecorder()
	p.ServeHTTP(packed, req)
	z, err := gzip.NewReader(packed.Body)
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(z)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(rec.Body.String(), string(text)); diff != "" {
		t.Errorf("gzip differs (-plain +gzip):\n%s", diff)
	}
}

// Lists are never null: scripts iterate over them.
func TestStatusJSONEmpty(t *testing.T) {
	rec := httptest.NewRecorder()
	source := &fakeSource{status: status.Status{Virtuals: []status.Virtual{{Name: "web"}}}}
	newHandlers(source, NewMetrics(""), quiet()).public().ServeHTTP(rec, httptest.NewRequest("GET", "/api/v1/status", nil))
	for _, want := range []string{`"reals":[]`, `"addresses":[]`, `"drifts":{}`, `"reloads":{}`} {
		if !strings.Contains(rec.Body.String(), want) {
			t.Errorf("no %s in %s", want, rec.Body)
		}
	}
}

func TestAcceptsGzip(t *testing.T) {
	for header, want := range map[string]bool{
		"": false, "gzip": true, "deflate, gzip": true, "GZIP ; q=1.0": true, "gzip;q=0": false, "gzip; q=0.000": false, "gzip;q=0.001": true, "br": false, "xgzip": false,
	} {
		if got := acceptsGzip(header); got != want {
			t.Errorf("acceptsGzip(%q) = %v", header, got)
		}
	}
}

// slowSource takes a second for a Status, and numbers them in PID.
type slowSource struct {
	fakeSource
	begun, atOnce, most atomic.Int32
}

func (s *slowSource) Status(context.Context) status.Status {
	st := status.Status{PID: int(s.begun.Add(1)), Started: time.Now()}
	s.most.Store(max(s.most.Load(), s.atOnce.Add(1)))
	time.Sleep(time.Second)
	s.atOnce.Add(-1)
	return st
}

// Many requests at once cost two reads, one after the other, and each gets one
// that began after it asked.
func TestReadsAreShared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &slowSource{}
		r := newStatusReader(source)
		var all sync.WaitGroup
		for range 3 {
			for range 100 {
				all.Go(func() {
					asked := time.Now()
					if st := r.status(t.Context()); st.Started.Before(asked) {
						t.Errorf("got a status that was begun %s before it was asked for", asked.Sub(st.Started))
					}
				})
			}
			time.Sleep(100 * time.Millisecond)
		}
		all.Wait()
		if source.most.Load() != 1 || source.begun.Load() != 2 {
			t.Errorf("%d reads, %d at once; want 2, 1 at once", source.begun.Load(), source.most.Load())
		}
		if st := r.status(t.Context()); st.PID != 3 {
			t.Errorf("a later request got read %d, want a new one", st.PID)
		}
	})
}

// A client that goes away ends no read.
func TestReadsWithoutTheFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newStatusReader(&slowSource{})
		gone, leave := context.WithCancel(t.Context())
		var all sync.WaitGroup
		ask := func(ctx context.Context, want int) {
			all.Go(func() {
				if st := r.status(ctx); st.PID != want {
					t.Errorf("got read %d, want %d", st.PID, want)
				}
			})
			synctest.Wait()
		}
		ask(t.Context(), 1)
		all.Go(func() { r.status(gone) }) // reads for those who come now, though it leaves
		synctest.Wait()
		ask(t.Context(), 2)
		ask(gone, 2)
		leave()
		all.Wait()
	})
}

func TestAbortedScrapeKeepsHistograms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := &fakeSource{status: testStatus(), block: make(chan struct{})}
		metrics := NewMetrics("1.2.3")
		virtual := source.status.Virtuals[0].Name
		metrics.ObserveCheck(virtual, 0.1)
		var log strings.Builder
		p := newHandlers(source, metrics, slog.New(slog.NewTextHandler(&log, nil)))
		gone, leave := context.WithCancel(t.Context())
		var all sync.WaitGroup
		for _, ctx := range []context.Context{t.Context(), t.Context(), gone} {
			all.Go(func() {
				p.serveMetrics(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil))
			})
			synctest.Wait()
		}
		leave()
		synctest.Wait()
		close(source.block)
		all.Wait()
		if _, kept := metrics.durations.snapshot()[virtual]; !kept {
			t.Errorf("the histogram of %s is gone", virtual)
		}
		if log.Len() > 0 {
			t.Errorf("the log has %s", &log)
		}
	})
}

// pastJournal has so many entries: odd ones are verdicts of web, even ones drifts.
type pastJournal []event.Event

func pastOf(n int) pastJournal {
	var out pastJournal
	for i := range n {
		e := event.Event{Seq: uint64(i + 1), Time: testTime, Kind: event.Drift, Text: fmt.Sprintf("number %d.", i+1)}
		if i%2 == 0 {
			e.Kind, e.Virtual, e.Real = event.Verdict, "web", "192.168.0.101:80"
		}
		out = append(out, e)
	}
	return out
}

func (p pastJournal) Since(seq uint64, limit int) []event.Event {
	return event.Select(p, event.Query{After: seq, Limit: limit})
}

func (p pastJournal) Last() uint64 { return uint64(len(p)) }

func (p pastJournal) Wake() <-chan struct{} { return nil }

func TestJournal(t *testing.T) {
	for _, tt := range []struct {
		query string
		want  []uint64 // the first three and the last
		n     int
	}{
		{"", []uint64{1501, 1502, 1503, 2500}, 1000},
		{"?limit=4", []uint64{2497, 2498, 2499, 2500}, 4},
		{"?after=0", []uint64{1, 2, 3, 1000}, 1000},
		{"?after=2000", []uint64{2001, 2002, 2003, 2500}, 500},
		{"?after=2496", []uint64{2497, 2498, 2499, 2500}, 4},
		{"?after=10&limit=4", []uint64{11, 12, 13, 14}, 4},
		{"?kind=drift&limit=4", []uint64{2494, 2496, 2498, 2500}, 4},
		{"?kind=drift,verdict&limit=4", []uint64{2497, 2498, 2499, 2500}, 4},
		{"?kind=drift&kind=verdict&limit=4", []uint64{2497, 2498, 2499, 2500}, 4},
		{"?virtual=web&limit=4", []uint64{2493, 2495, 2497, 2499}, 4},
		{"?real=192.168.0.101&limit=4", []uint64{2493, 2495, 2497, 2499}, 4},
		{"?real=192.168.0.102", nil, 0},
		{"?after=2500", nil, 0},
	} {
		t.Run(tt.query, func(t *testing.T) {
			p := newHandlers(&fakeSource{}, NewMetrics(""), quiet())
			p.feed.journal = pastOf(2500)
			rec := httptest.NewRecorder()
			p.public().ServeHTTP(rec, httptest.NewRequest("GET", "/api/v1/journal"+tt.query, nil))
			var page JournalPage
			if err := json.Unmarshal(rec.Body.Bytes(), &page); err != nil || rec.Code != 200 || page.Entries == nil {
				t.Fatalf("status %d, %v\n%s", rec.Code, err, rec.Body)
			}
			var got []uint64
			for i, e := range page.Entries {
				if i < 3 || i == len(page.Entries)-1 {
					got = append(got, e.Seq)
				}
			}
			if diff := cmp.Diff(tt.want, got); diff != "" || len(page.Entries) != tt.n || page.Last != 2500 {
				t.Errorf("%d entries, last %d (-want +got):\n%s", len(page.Entries), page.Last, diff)
			}
		})
	}
}

func TestJournalRefuses(t *testing.T) {
	for query, want := range map[string]string{
		"?after=x":    "after=x: must be the sequence number of an event\n",
		"?after=-1":   "after=-1: must be the sequence number of an event\n",
		"?limit=0":    "limit=0: must be a number from 1 to 1000\n",
		"?limit=1001": "limit=1001: must be a number from 1 to 1000\n",
		"?kind=drifts": "kind=drifts: must be one of verdict, weight, virtual, operator, reload, role, failover, " +
			"member, address, sync, drift, kernel, daemon, discovery, clients\n",
		"?reals=a": "unknown parameter \"reals\"; valid parameters are after, limit, real, virtual, kind and search\n",
	} {
		rec := httptest.NewRecorder()
		newHandlers(&fakeSource{}, NewMetrics(""), quiet()).public().ServeHTTP(rec, httptest.NewRequest("GET", "/api/v1/journal"+query, nil))
		if rec.Code != 400 || rec.Body.String() != want {
			t.Errorf("%s: status %d, %q; want %q", query, rec.Code, rec.Body, want)
		}
	}
}

// TestClientJournal reads more than one answer holds.
func TestClientJournal(t *testing.T) {
	_, socket := startWith(t, &fakeSource{}, pastOf(2500))
	c := NewClient(socket)
	list, err := c.Journal(t.Context())
	if err != nil || len(list) != 2500 || list[0].Seq != 1 || list[2499].Seq != 2500 {
		t.Errorf("%d entries, %v", len(list), err)
	}
	gone := NewClient(t.TempDir() + "/none.sock")
	if _, err := gone.Journal(t.Context()); err == nil || !strings.Contains(err.Error(), ErrNoDaemon.Error()) {
		t.Errorf("without a director: %v", err)
	}
}

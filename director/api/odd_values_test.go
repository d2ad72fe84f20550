package api

import (
	"net/http"
	"strings"
	"testing"
	"time"
)

func TestCheckDurationWithInvalidName(t *testing.T) {
	m, st := NewMetrics(""), testStatus()
	st.Virtuals[0].Name = "caf\xe9"
	m.ObserveCheck(st.Virtuals[0].Name, 1)
	const want = "ipvsd_check_duration_seconds_count{virtual=\"caf\ufffd\"} 1"
	if got, _ := mustScrape(t, m, st, ""); !strings.Contains(got, want) {
		t.Errorf("got %s\nwant %s", got, want)
	}
}

func TestStatusThatJSONRefuses(t *testing.T) {
	expectCrash(t, apiJob)
	st := testStatus()
	st.Started = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)
	defer func() {
		if got := recover(); got != http.ErrAbortHandler {
			t.Errorf("got %v, want an aborted answer", got)
		}
	}()
	answerOf(t, newHandlers(&fakeSource{status: st}, NewMetrics(""), quiet()), "/api/v1/status")
}

package api

import (
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ipvsd/ipvsd/cluster/worker"
)

const (
	apiJob       worker.SideJob = "api"
	dashboardJob worker.SideJob = "dashboard"
	metricsJob   worker.SideJob = "metrics"
)

// jobOf returns the side job that answers a request.
func jobOf(r *http.Request) worker.SideJob {
	switch path := r.URL.Path; {
	case path == "/metrics":
		return metricsJob
	case path == "/", path == "/api/v1/events", path == "/api/v1/history", strings.HasPrefix(path, "/dashboard/"):
		return dashboardJob
	}
	return apiJob
}

// guardRequests reports a panic of next, and fails that request.
func guardRequests(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := jobOf(r).Do(func() { next.ServeHTTP(w, r) })
		if err == nil {
			return
		}
		if hasBegun := w.Header().Get("Content-Type") != ""; hasBegun {
			panic(http.ErrAbortHandler) // net/http closes the connection, so that a partial answer doesn't look complete
		}
		http.Error(w, err.Error(), http.StatusInternalServerError)
	})
}

// guardedRegistry reports the panics of collectors, which Gather calls in goroutines of its own.
type guardedRegistry struct{ *prometheus.Registry }

func (r guardedRegistry) MustRegister(collectors ...prometheus.Collector) {
	for _, c := range collectors {
		r.Registry.MustRegister(guardedCollector{c})
	}
}

type guardedCollector struct{ prometheus.Collector }

func (c guardedCollector) Collect(out chan<- prometheus.Metric) {
	defer metricsJob.Recover()
	c.Collector.Collect(out)
}

package api

import (
	"maps"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ipvsd/ipvsd/director/status"
)

var (
	checkDuration = prometheus.NewDesc("ipvsd_check_duration_seconds",
		"Duration of the health checks of a virtual service's real servers, including failed checks and timeouts.", []string{"virtual"}, nil)
	durationBounds = [...]float64{.001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}
)

// checkDurations has a histogram for each virtual service. A prometheus.HistogramVec needs about 1 KB for each.
type checkDurations struct {
	mu sync.Mutex
	of map[string]*histogram
}

type histogram struct {
	counts [len(durationBounds) + 1]uint64 // not cumulative; the last is for all above the bounds
	sum    float64
}

func (d *checkDurations) observe(virtual string, seconds float64) {
	bucket, _ := slices.BinarySearch(durationBounds[:], seconds)
	d.mu.Lock()
	defer d.mu.Unlock()
	h := d.of[virtual]
	if h == nil {
		h = &histogram{}
		d.of[virtual] = h
	}
	h.counts[bucket]++
	h.sum += seconds
}

// keep deletes the histograms of all other virtual services.
func (d *checkDurations) keep(virtuals []status.Virtual) {
	names := make(map[string]bool, len(virtuals))
	for i := range virtuals {
		names[virtuals[i].Name] = true
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.of, func(name string, _ *histogram) bool { return !names[name] })
}

func (*checkDurations) Describe(out chan<- *prometheus.Desc) { out <- checkDuration }

// snapshot returns a copy, so that the checks don't wait for a scrape.
func (d *checkDurations) snapshot() map[string]histogram {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := make(map[string]histogram, len(d.of))
	for virtual, h := range d.of {
		now[virtual] = *h
	}
	return now
}

func (d *checkDurations) Collect(out chan<- prometheus.Metric) {
	for virtual, h := range d.snapshot() {
		var count uint64
		buckets := make(map[float64]uint64, len(durationBounds))
		for i, bound := range durationBounds {
			count += h.counts[i]
			buckets[bound] = count
		}
		m, err := prometheus.NewConstHistogram(checkDuration, count+h.counts[len(durationBounds)], h.sum, buckets, labelValue(virtual))
		if err != nil {
			m = prometheus.NewInvalidMetric(checkDuration, err)
		}
		out <- m
	}
}

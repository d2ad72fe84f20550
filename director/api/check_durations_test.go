package api

import (
	"math/rand/v2"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

func TestCheckDurationsAreThoseOfTheLibrary(t *testing.T) {
	ours := &checkDurations{of: map[string]*histogram{}}
	theirs := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "h", Buckets: durationBounds[:]})
	r := rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		seconds := durationBounds[r.IntN(len(durationBounds))] * []float64{0, 0.9, 1, 1.1}[r.IntN(4)]
		ours.observe("web", seconds)
		theirs.Observe(seconds)
	}
	collected := make(chan prometheus.Metric, 1)
	ours.Collect(collected)
	var got, want dto.Metric
	if err := (<-collected).Write(&got); err != nil || theirs.Write(&want) != nil {
		t.Fatal(err)
	}
	got.Histogram.CreatedTimestamp, want.Histogram.CreatedTimestamp = nil, nil // no format of ours shows it
	if got.Histogram.String() != want.Histogram.String() {
		t.Errorf("got  %v\nwant %v", got.Histogram, want.Histogram)
	}
}

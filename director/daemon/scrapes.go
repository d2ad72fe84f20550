package daemon

import (
	"os"
	"runtime/debug"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// ScrapeTuner is a collector without metrics. At the first scrape, it gives the garbage collector more headroom if
// [TuneCollector] has left it little. A scrape allocates about half as much as the heap holds, and would otherwise wait for
// several collections.
type ScrapeTuner struct{ once sync.Once }

// Describe implements [prometheus.Collector].
func (*ScrapeTuner) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (s *ScrapeTuner) Collect(chan<- prometheus.Metric) { s.once.Do(tuneForScrapes) }

func tuneForScrapes() {
	const least = 30
	if os.Getenv("GOGC") != "" {
		return
	}
	if before := debug.SetGCPercent(least); before > least {
		debug.SetGCPercent(before)
	}
}

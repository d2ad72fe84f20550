package facts

import (
	"maps"

	"github.com/ipvsd/ipvsd/director/table"
)

// maxFormerReals limits for how many real servers the failures are remembered after they have left the configuration.
// They may come back, but discovery can list new addresses without end.
const maxFormerReals = 20_000

// countFailure counts that a real server which worked has fallen or was suspended. An operator who
// takes a server out, or an agent that does, may stop it, so that is no failure.
func (f *Collector) countFailure(p table.Pair) {
	if r := f.Reals[p]; r.IsReturning() || r.IsOverridden() || r.Percent() == 0 {
		return
	}
	f.Failures[p]++
	if len(f.Failures) > len(f.Checks)+maxFormerReals {
		maps.DeleteFunc(f.Failures, func(p table.Pair, _ uint64) bool { return f.Checks[p] == "" })
	}
}

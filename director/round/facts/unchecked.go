package facts

import (
	"maps"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

// unchecked returns the real servers that begin to serve without a verdict. After a reboot, a file that all checks need
// can be missing, and it is better to serve unchecked than not at all.
//
// The first server that serves ends the wait of its virtual service. So when one has had two void checks, all that have
// had one begin with it.
func (f *Collector) unchecked(run Running, states map[checker.ID]checker.State) map[table.Pair]bool {
	void, due := map[table.Pair]bool{}, map[table.ServiceKey]bool{}
	for c := range run.servers {
		if states[c.id] != checker.Unknown {
			continue
		}
		pair := c.key()
		if !f.Last.Of(pair.Service).Waiting {
			continue
		}
		if status, _ := f.Checker.Status(c.id); status.Void > 0 {
			void[pair] = true
			due[pair.Service] = due[pair.Service] || status.Void > 1
		}
	}
	maps.DeleteFunc(void, func(pair table.Pair, _ bool) bool { return !due[pair.Service] })
	return void
}

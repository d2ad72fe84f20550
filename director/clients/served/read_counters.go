package served

import (
	"context"
	"maps"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

const wholeInterval = time.Minute // between two readings of all counters, which show the real servers that have come and gone

// readCounters adds the counters to a round. It leaves out the virtual services that rest.
func (w *Watcher) readCounters(ctx context.Context, r *round, tcp bool, udp []table.ServiceKey) (err error) {
	keys := udp
	if tcp {
		for _, s := range r.services {
			if w.judge.connected[s.Key] || r.hasClients(s) || r.scans(s) > 0 {
				keys = append(keys, s.Key)
			}
		}
		many := 2*len(keys) > len(r.services) // a virtual service alone costs twice as much
		r.allCounters = many || w.judge.hasWork() || r.arrivals.partial
	}
	r.allCounters = r.allCounters || r.now.Sub(w.judge.allRead) >= wholeInterval
	if r.allCounters {
		r.have, err = w.Kernel.Read(ctx)
	} else if len(keys) > 0 {
		r.have, err = w.Kernel.Read(ctx, keys...)
	}
	return err
}

// keepCounters stores the counters of a round for the next one.
func (j *judge) keepCounters(r round) {
	if r.allCounters {
		j.allRead = r.now
	}
	if r.allCounters || j.counters == nil {
		j.counters = maps.Clone(r.have.Reals)
		j.connected = map[table.ServiceKey]bool{}
	} else {
		maps.Copy(j.counters, r.have.Reals)
	}
	for key := range r.have.State {
		delete(j.connected, key)
	}
	for pair, c := range r.have.Reals {
		if c.Active+c.Inactive > 0 {
			j.connected[pair.Service] = true
		}
	}
}

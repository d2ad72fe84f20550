package cluster

import (
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
)

// witnessSilence is how long no witness may answer before the status reports it.
const witnessSilence = 8 * time.Second

// witnessWait measures for how long the witnesses have been asked without an answer.
type witnessWait struct {
	from, last time.Duration // times of requests: the one that began the wait, and the newest; 0: none
	length     time.Duration // without stalls of this process, in which no witness was asked
	since      time.Time     // from, as the status reports it; zero: not reported yet
}

func (w *witnessWait) asked(now time.Duration) {
	if w.last == 0 {
		w.from = now
	} else {
		w.length += min(now-w.last, witnessEvery)
	}
	w.last = now
}

func (w *witnessWait) answered() { *w = witnessWait{from: w.last, last: w.last} }

// silence describes the witnesses if a takeover needs one and all are silent.
func (w *witnesses) silence(o *Options) SilentWitnesses {
	needed := o.Core.Quorum == core.Witness && o.Core.Directors > 1 && len(o.Groups) > 0
	if !needed || w.wait.length < witnessSilence {
		return SilentWitnesses{}
	}
	if w.wait.since.IsZero() {
		w.wait.since = w.wallTime(w.wait.from)
	}
	var addresses []string
	for _, silent := range w.list {
		addresses = append(addresses, silent.addr.String())
	}
	return SilentWitnesses{Addresses: strings.Join(addresses, ", "), Configured: len(o.Witnesses) > 0, Since: w.wait.since}
}

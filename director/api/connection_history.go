package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
)

// maxSamples covers ten minutes, including both ends. For 10,000 real servers,
// the samples take 6 MB.
const maxSamples = 61

// samples holds the connection counts of each real server over the last ten
// minutes. Only the goroutine of broadcaster.run adds samples; any goroutine
// may read them.
type samples struct {
	next time.Time // time of the next sample

	mu      sync.Mutex
	taken   int                   // number of samples so far; sample i is at index i%maxSamples
	times   [maxSamples]time.Time // of the samples
	series  map[realID]*series    // also of real servers that have disappeared since
	present []presentVirtual      // the real servers in the latest sample, in order
}

// realID identifies a real server in a status.
type realID struct{ virtual, address string }

type presentVirtual struct {
	name  string
	reals []*series
}

// series has the active and inactive connections of a real server in each sample, plus
// one. 0 means that the real server did not exist or that the kernel could not be read.
type series struct {
	address string
	counts  [maxSamples][2]uint32
}

// due returns the time until the next sample; 0 means now.
func (s *samples) due(now time.Time) time.Duration { return max(0, s.next.Sub(now)) }

// sample adds a sample if one is due. It calls ask only in that case.
func (s *samples) sample(at time.Time, ask func() status.ConnectionCounts) {
	if s.due(at) > 0 {
		return
	}
	counts := ask()
	s.next = at.Add(sampleEvery)
	s.mu.Lock()
	defer s.mu.Unlock()
	place := s.taken % maxSamples
	s.taken++
	s.times[place], s.present = at, make([]presentVirtual, len(counts.Virtuals))
	maps.DeleteFunc(s.series, func(_ realID, r *series) bool {
		r.counts[place] = [2]uint32{}
		return r.counts == [maxSamples][2]uint32{}
	})
	if s.series == nil {
		s.series = make(map[realID]*series)
	}
	for i, v := range counts.Virtuals {
		s.present[i] = presentVirtual{v.Name, make([]*series, len(v.Reals))}
		for j, r := range v.Reals {
			id := realID{v.Name, r.Address}
			if s.series[id] == nil {
				s.series[id] = &series{address: r.Address}
			}
			s.present[i].reals[j] = s.series[id]
			if counts.Err == nil {
				s.series[id].counts[place] = [2]uint32{r.Active + 1, r.Inactive + 1}
			}
		}
	}
}

// historyPage is the response of /api/v1/history; docs/api.md describes it.
type historyPage struct {
	Interval float64          `json:"interval_seconds"`
	Times    []time.Time      `json:"times"`
	Virtuals []virtualHistory `json:"virtuals"`
}

type virtualHistory struct {
	Name  string        `json:"name"`
	Reals []realHistory `json:"reals"`
}

type realHistory struct {
	Address  string          `json:"address"`
	Active   json.RawMessage `json:"active"` // a list of *uint32 would need a million pointers for 10,000 real servers
	Inactive json.RawMessage `json:"inactive"`
}

func (p *handlers) history(w http.ResponseWriter, r *http.Request) { p.writeJSON(w, r, p.feed.page()) }

func (s *samples) page() historyPage {
	s.mu.Lock()
	defer s.mu.Unlock()
	page := historyPage{Interval: sampleEvery.Seconds(), Times: []time.Time{}, Virtuals: make([]virtualHistory, len(s.present))}
	oldest := max(0, s.taken-maxSamples)
	for i := oldest; i < s.taken; i++ {
		page.Times = append(page.Times, s.times[i%maxSamples])
	}
	list := func(r *series, kind int) json.RawMessage {
		text := []byte{'['}
		for i := oldest; i < s.taken; i++ {
			if i > oldest {
				text = append(text, ',')
			}
			if n := r.counts[i%maxSamples][kind]; n == 0 {
				text = append(text, "null"...)
			} else {
				text = strconv.AppendUint(text, uint64(n-1), 10)
			}
		}
		return append(text, ']')
	}
	for i, v := range s.present {
		page.Virtuals[i] = virtualHistory{v.name, make([]realHistory, len(v.reals))}
		for j, r := range v.reals {
			page.Virtuals[i].Reals[j] = realHistory{r.address, list(r, 0), list(r, 1)}
		}
	}
	return page
}

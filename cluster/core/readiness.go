package core

import (
	"hash/fnv"
	"math"
	"slices"
)

// Readiness is the answer to AskReadiness. It says that a director would take the group if the holder dropped it, and how well
// it would serve. Directors send it to each other in JSON.
type Readiness struct {
	Group     string `json:"-"`
	Director  string `json:"director"`
	Priority  uint16 `json:"priority"`
	Damped    bool   `json:"damped,omitempty"`
	Witnesses uint8  `json:"witnesses,omitempty"`
	Reach     uint8  `json:"reach,omitempty"` // how many witnesses answer

	// An Ability is too long for an Ethernet frame, so the receiver must know the names of the services.
	Keys     uint64 `json:"keys"`             // the hash of their keys
	Levels   []byte `json:"levels,omitempty"` // pairs: a number of consecutive services, and their level with its flags
	SomeDown bool   `json:"some_down,omitempty"`
	Failed   bool   `json:"failed,omitempty"`
	Penalty  int    `json:"penalty,omitempty"`
}

const (
	levelMask    = 0x0f
	levelSettled = 0x10
	levelUntried = 0x20

	maxLevels = 600 // bytes of Readiness.Levels
)

func (r *Readiness) setAbility(a Ability) {
	r.Keys = hashKeys(a.Services)
	r.Failed = a.Failed != ""
	r.Penalty = a.Penalty
	for _, s := range a.Services {
		r.SomeDown = r.SomeDown || s.SomeDown
		level := byte(s.Level)
		if s.Settled {
			level |= levelSettled
		}
		if s.Untried {
			level |= levelUntried
		}
		if n := len(r.Levels); n > 0 && r.Levels[n-1] == level && r.Levels[n-2] < math.MaxUint8 {
			r.Levels[n-2]++
		} else {
			r.Levels = append(r.Levels, 1, level)
		}
	}
	if len(r.Levels) > maxLevels {
		r.Levels = nil
	}
}

// ability returns the ability of the sender. Its services are unknown unless one of the templates has the same ones.
func (r Readiness) ability(templates ...Ability) Ability {
	a := Ability{Degraded: r.Penalty > 0, Penalty: r.Penalty}
	if r.Failed {
		a.Failed = "clients failed after the last failover to it"
	}
	var levels []byte
	for rest := r.Levels; len(rest) >= 2; rest = rest[2:] {
		levels = append(levels, slices.Repeat(rest[1:2], int(rest[0]))...)
	}
	same := slices.IndexFunc(templates, func(t Ability) bool { return len(t.Services) == len(levels) && hashKeys(t.Services) == r.Keys })
	if same < 0 {
		return a
	}
	for i, s := range templates[same].Services {
		a.Services = append(a.Services, Service{
			Key: s.Key, Name: s.Name, Gateway: s.Gateway, Reals: s.Reals, SomeDown: r.SomeDown,
			Level:   Level(levels[i] & levelMask),
			Settled: levels[i]&levelSettled != 0,
			Untried: levels[i]&levelUntried != 0,
		})
	}
	return a
}

func hashKeys(services []Service) uint64 {
	h := fnv.New64a()
	for _, s := range services {
		h.Write([]byte(s.Key + "\n"))
	}
	return h.Sum64()
}

// sender returns a peer whose advert says the same as r.
func (r Readiness) sender() *peer {
	s := GroupState{ID: ID(r.Group), Flags: Eligible, Priority: r.Priority}
	if r.Damped {
		s.Flags |= Damped
	}
	return &peer{name: r.Director, adv: &Advert{Witnesses: r.Witnesses, Reach: r.Reach, Groups: []GroupState{s}}}
}

package discovery

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// Removal is a real server that a source no longer lists. It may serve until a listed one is up.
type Removal struct {
	Addr netip.AddrPort `json:"address"`
	At   time.Time      `json:"at"`
}

// removalsUntil returns List.Removed for the list that follows l. It forgets those that are older than grace.
func (l List) removalsUntil(next List, now time.Time, grace time.Duration) []Removal {
	listed := make(map[netip.AddrPort]bool, len(next.Servers))
	for _, s := range next.Servers {
		listed[s.Addr] = true
	}
	removed := slices.Clone(l.Removed)
	for _, s := range l.Servers {
		if !listed[s.Addr] {
			removed = append(removed, Removal{s.Addr, cmp.Or(s.Vanished, now)})
		}
	}
	return slices.DeleteFunc(removed, func(r Removal) bool { return listed[r.Addr] || now.Sub(r.At) >= grace })
}

// Removals returns when discovery removed real servers from the virtual services of a configuration; see List.Removed.
func (l Lists) Removals(cfg *config.Config) map[table.Pair]time.Time {
	removals := map[table.Pair]time.Time{}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		if v.Discover == nil {
			continue
		}
		for _, r := range l.Of(*v).Removed {
			removals[table.Pair{Service: v.Service.ServiceKey, Real: withPort(r.Addr, v.Service)}] = r.At
		}
	}
	return removals
}

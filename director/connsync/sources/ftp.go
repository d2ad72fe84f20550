package sources

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/conntrack"
)

// loginMemory is longer than the time between two records of a connection that is in use.
const loginMemory = 30 * time.Second

// ftpLogins finds the control connections that may have announced a data connection. An announcement with the VIP shifts
// their sequence numbers, but the kernel sends no record for that.
type ftpLogins struct {
	ports []netip.AddrPort // of the control connections

	mu            sync.Mutex
	recent, older map[[2]netip.Addr][]conntrack.Flow // by client and VIP
	began         time.Time                          // of recent
}

// of notes a control connection. For any other, it returns the recent ones between the same addresses.
func (l *ftpLogins) of(f conntrack.Flow) []conntrack.Flow {
	if len(l.ports) == 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.began) > loginMemory {
		l.older, l.recent, l.began = l.recent, map[[2]netip.Addr][]conntrack.Flow{}, time.Now()
	}
	key := [2]netip.Addr{f.From.Addr(), f.To.Addr()}
	if !slices.Contains(l.ports, f.To) {
		return slices.Concat(l.older[key], l.recent[key])
	}
	const most = 16 // for one client; each costs a request for each of its other connections
	if list := l.recent[key]; !slices.Contains(list, f) {
		l.recent[key] = append(list[max(len(list)-most+1, 0):], f)
	}
	return nil
}

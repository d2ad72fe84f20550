package served

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// The limits for reading the kernel's table. What is read within them is a sample of it.
const (
	maxLines    = 4096
	maxReadTime = 20 * time.Millisecond
	readPause   = 200 // times the duration of the last reading, unless clients seem to fail
)

// flow identifies a connection.
type flow struct{ from, to netip.AddrPort }

// connection is an entry of the kernel's table.
type connection struct {
	real  netip.AddrPort
	state string
	left  int // seconds until it expires
}

// lookup is what the kernel's table has about the clients that have arrived.
type lookup struct {
	found map[flow]connection // nil: the table was not read
	whole bool                // the clients that were not found are not in the table
}

// findConnections looks for the clients in the kernel's table.
// It skips entries that have had no packet for longer than age: they are from an earlier use of the client's port.
func findConnections(list conns.Entries, a arrivals, t table.Timeouts, age time.Duration) (lookup, error) {
	lifetime := map[string]int{ // in seconds; the kernel has no setting for the other states
		"ESTABLISHED": int(t.TCP), "FIN_WAIT": int(t.TCPFin), "TIME_WAIT": 120, "SYN_RECV": 60, "CLOSE_WAIT": 60, "LAST_ACK": 30, "CLOSE": 10,
	}
	wanted := map[flow]bool{}
	for to, clients := range a.clients {
		for _, from := range clients {
			wanted[flow{from, to}] = true
		}
	}
	l, n := lookup{found: map[flow]connection{}}, 0
	for e, err := range list {
		if len(l.found) == len(wanted) {
			break
		}
		if n++; n > maxLines || errors.Is(err, context.DeadlineExceeded) {
			return l, nil
		} else if err != nil {
			return lookup{}, fmt.Errorf("read the connection table: %w", err)
		}
		if f := (flow{e.Client, e.Virtual}); e.Protocol == table.TCP && wanted[f] && lifetime[e.State]-e.Left <= int(age.Seconds())+2 {
			l.found[f] = connection{e.Real, e.State, e.Left}
		}
	}
	l.whole = true
	return l, nil
}

package handover

import (
	"context"
	"errors"
	"os"

	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// Linux implements System. Send may run beside the other methods, which only the goroutine of Run may use.
type Linux struct {
	Kernel table.Kernel // has the timeout of TCP connections

	// Interfaces returns the interfaces that get virtual addresses, and so need filters even
	// if they have no address now. It may be nil.
	Interfaces func() []string

	// Publish carries records in the kernel's format to the other directors.
	Publish func(records []byte)

	// blocking is whether the last call of BlockResets had addresses. Only then may the next one delete a qdisc, because
	// a new process doesn't know yet whether it serves.
	blocking bool

	// keepQdiscs is set while clients may be served: deleting a qdisc drops all that the interface sends or has queued.
	keepQdiscs bool
}

// Send sends the selected connections to the other directors.
func (l *Linux) Send(ctx context.Context, pick *records.Filter) (n int, err error) {
	list := conns.List
	if pick.HalfOpen {
		list = conns.ListOrigins
	}
	for e, err := range list(ctx) {
		if errors.Is(err, os.ErrNotExist) {
			break // the module ip_vs isn't loaded, so there are no connections
		} else if err != nil {
			return n, err
		}
		if record := pick.Append(nil, e); record != nil {
			l.Publish(record) // at once, or it might overtake the kernel's report of the next state
			n++
		}
	}
	return n, nil
}

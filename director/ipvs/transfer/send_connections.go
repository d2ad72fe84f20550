package transfer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/ipvsd/ipvsd/director/internal/connsync/records"
	"github.com/ipvsd/ipvsd/director/internal/connsync/relay"
	"github.com/ipvsd/ipvsd/director/internal/kernel/conns"
	"github.com/ipvsd/ipvsd/director/ipvs/syncd"
	"github.com/ipvsd/ipvsd/director/table"
)

// Filter selects connections and finds their services.
type Filter struct{ selection records.Filter }

// NewFilter returns a filter for the connections to vips. It also selects all
// connections of services with a firewall mark, because these have no address.
func NewFilter(services []Service, vips []netip.Addr) *Filter {
	var list []records.Service
	for _, s := range services {
		list = append(list, records.Service(s))
	}
	return &Filter{*records.NewFilter(list, vips)}
}

// Linux implements System. Send and SendTable may run beside the other methods, which only the goroutine of Run may use.
type Linux struct {
	Kernel table.Kernel // has the timeout of TCP connections

	// Interfaces returns the interfaces that get virtual addresses, and so need filters even
	// if they have no address now. It may be nil.
	Interfaces func() []string

	// Publish carries records in the kernel's format to the other directors. nil: multicast does.
	Publish func(records []byte)

	// blocking is whether the last call of BlockResets had addresses. Only then may the next one delete a qdisc, because
	// a new process doesn't know yet whether it serves.
	blocking bool

	// keepQdiscs is set while clients may be served: deleting a qdisc drops all that the interface sends or has queued.
	keepQdiscs bool
}

// Send sends the selected connections to the other directors.
func (l *Linux) Send(ctx context.Context, d syncd.Daemon, pick *Filter) (n int, err error) {
	publish, done, err := l.open(d)
	if err != nil {
		return 0, err
	}
	defer done()
	list := conns.List
	if pick.selection.HalfOpen {
		list = conns.ListOrigins
	}
	for e, err := range list(ctx) {
		if errors.Is(err, os.ErrNotExist) {
			break // the module ip_vs isn't loaded, so there are no connections
		} else if err != nil {
			return n, err
		}
		if record := pick.selection.Append(nil, e); record != nil {
			publish(record) // at once, or it might overtake the kernel's report of the next state
			n++
		}
	}
	return n, nil
}

// open returns the way to the other directors.
func (l *Linux) open(d syncd.Daemon) (publish func(records []byte), done func(), err error) {
	if l.Publish != nil {
		return l.Publish, func() {}, nil
	}
	link, err := net.InterfaceByName(d.Interface)
	if err != nil {
		return nil, nil, fmt.Errorf("send connections on %s: %v", d.Interface, err)
	}
	if link.Flags&net.FlagRunning == 0 { // the kernel would accept the packets and drop them
		return nil, nil, fmt.Errorf("send connections on %s: it has no carrier", d.Interface)
	}
	m, err := relay.OpenMulticast(link.Index, d.SyncID)
	return m.Send, m.Close, err
}

// SendTable passes all connections and templates for the addresses vips to send. others are the remaining virtual
// addresses. The caller must also pass on what the kernel reports meanwhile.
func (l *Linux) SendTable(ctx context.Context, vips, others []netip.Addr, send func(records []byte) error) error {
	return records.ReadTable(ctx, l.Kernel, vips, others, send)
}

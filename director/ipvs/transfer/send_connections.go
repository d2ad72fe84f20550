package transfer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/internal/conns"
	"github.com/ipvsd/ipvsd/director/internal/relay"
	"github.com/ipvsd/ipvsd/director/ipvs/syncd"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// Linux implements System. Send and SendTable may run beside the other methods, which only the goroutine of Run may use.
type Linux struct {
	Kernel table.Kernel // has the timeout of TCP connections

	// Interfaces returns the interfaces that get virtual addresses, and so need filters even
	// if they have no address now. It may be nil.
	Interfaces func() []string

	// Publish carries records in the kernel's format to the other directors. nil: multicast does.
	Publish func(records []byte)

	made map[int]bool // interfaces on which this process created the qdisc clsact
}

// Send sends the selected connections to the other directors.
func (l *Linux) Send(ctx context.Context, d syncd.Daemon, pick *Filter) (n int, err error) {
	publish, done, err := l.open(d)
	if err != nil {
		return 0, err
	}
	defer done()
	list := conns.List
	if pick.halfOpen {
		list = conns.ListOrigins
	}
	for e, err := range list(ctx) {
		if errors.Is(err, os.ErrNotExist) {
			break // the module ip_vs isn't loaded, so there are no connections
		} else if err != nil {
			return n, err
		}
		if record := pick.appendRecord(nil, e); record != nil {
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
	for conns.ReadPressure(host.ProcSys) != conns.Normal { // a flood would fill the other director's memory, too
		if !worker.Sleep(ctx, time.Second) {
			return ctx.Err()
		}
	}
	have, readErr := l.Kernel.Read(ctx) // it has the real servers that have left the file, too
	timeouts, timeoutsErr := l.Kernel.Timeouts(ctx)
	if err := errors.Join(readErr, timeoutsErr); err != nil {
		return err
	}
	var services []Service
	longest := max(timeouts.TCP, timeouts.TCPFin, timeouts.UDP)
	for _, key := range slices.SortedFunc(maps.Keys(have.State), table.ServiceKey.Compare) {
		e := have.State[key]
		services = append(services, Service{key, slices.Collect(maps.Values(e.Reals)), e.Service.Timeout})
		longest = max(longest, e.Service.Timeout)
	}
	pick := NewFilter(services, vips)
	pick.others = others
	// After that time, each entry has expired or has been reported by the kernel.
	reading, cancel := context.WithTimeout(ctx, time.Duration(longest)*time.Second)
	defer cancel()
	for page, err := range conns.Whole(reading) {
		if err != nil && reading.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			return err
		}
		var records []byte
		for _, e := range page {
			records = pick.appendRecord(records, e)
		}
		if err := send(records); err != nil {
			return err
		}
	}
	return nil
}

package passive

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/kernel/counters"
	"github.com/ipvsd/ipvsd/director/kernel/sockopt"
	"github.com/ipvsd/ipvsd/director/table"
)

// traffic finds the servers whose clients seem to fail. Tests replace it.
type traffic interface {
	suspects(_ *servers, now time.Time) (_ []*server, pause time.Duration) // until the next call
	nextHop(netip.Addr) netip.Addr
	solicit(context.Context, netip.Addr) // may run in any goroutine
	close()
}

const (
	// The pause between two reads of the counts is at least so many times as long as a read: 0.6 % of a core.
	pausePerRead = 166

	readsPerPacket = 2               // see load.update
	idleReadPause  = 2 * time.Second // connections also end without a packet

	// From so many new connections a second on, a sample of the packets has resets of a dead server.
	manyConnections = 1000
	sampleTime      = 10 * time.Millisecond
	samplePause     = 250 * time.Millisecond
)

// kernelTraffic is the traffic of IPVS.
type kernelTraffic struct {
	log    *slog.Logger
	logged string // the last error

	counts             counters.Table
	options            sockopt.IPVS
	readsLeft          int // until the counts have shown all that the last packet did
	lastRead, nextRead time.Time
	procCost           readCost
	optionsCost        readCost // counts double, so that they get half the budget of /proc
	resets             resets
	meter              counters.Meter
	nextSample         time.Time
}

func (k *kernelTraffic) suspects(all *servers, now time.Time) (list []*server, pause time.Duration) {
	if k.readsLeft < readsPerPacket && k.hasForwarded(now) {
		k.readsLeft = readsPerPacket
	}
	listens := k.listens(now)
	k.warn(k.resets.watch(listens && all.natIPv4, listens && all.natIPv6))
	if k.readsLeft == 0 {
		if now.Sub(k.lastRead) >= idleReadPause {
			k.lowerCounts(all, now)
		}
		return nil, longPause
	}
	if !now.Before(k.nextRead) {
		k.readsLeft--
		list = k.readCounts(all, now)
	}
	for _, from := range k.receiveResets(all, now) {
		for _, s := range slices.Concat(all.byAddr[from], all.byAddr[netip.AddrPortFrom(from.Addr(), 0)]) {
			hasClients := !s.down
			if s.failure != nil {
				hasClients = s.failure.Outdated
			}
			if hasClients { // otherwise it has refused one of the director's own connections
				s.load.refuse()
				list = append(list, s)
			}
		}
	}
	return list, min(max(k.nextRead.Sub(now), shortPause), longPause)
}

// listens reports whether the sockets for resets stay open. They make each packet dearer. So on a busy director they do that
// only while there are new connections, and too few of them for samples.
func (k *kernelTraffic) listens(now time.Time) bool {
	someConnect := now.Sub(k.meter.LastConnection) < time.Second
	return !k.meter.Busy() || someConnect && k.meter.Connections < manyConnections
}

// receiveResets returns the senders of the resets since its last call, or of a sample.
func (k *kernelTraffic) receiveResets(all *servers, now time.Time) []netip.AddrPort {
	nat := all.natIPv4 || all.natIPv6
	sampling := nat && k.meter.Busy() && k.meter.Connections >= manyConnections
	if sampling && !now.Before(k.nextSample) {
		k.nextSample = now.Add(samplePause)
		k.warn(k.resets.watch(all.natIPv4, all.natIPv6))
		defer k.resets.close()
		time.Sleep(sampleTime)
	}
	return k.resets.receive()
}

// hasForwarded reports whether IPVS has had a packet since the last call. The totals of each processor don't lag like
// those of netlink. They cost the same with any number of real servers, and stand still on a standby.
func (k *kernelTraffic) hasForwarded(now time.Time) bool {
	before := k.meter.Total
	k.warn(k.meter.Read(now))
	return k.meter.Total != before
}

// lowerCounts notes the connections that have expired. Those that a standby gets from the active director are no reason
// for a suspicion.
func (k *kernelTraffic) lowerCounts(all *servers, now time.Time) {
	k.lastRead = now
	for _, s := range all.all {
		if s.load.active > 0 {
			k.readCounts(all, now)
			return
		}
	}
}

// readCounts updates the load of all servers, and returns the suspicious ones.
func (k *kernelTraffic) readCounts(all *servers, now time.Time) (list []*server) {
	began := time.Now()
	k.lastRead = now
	cheaper := k.optionsCost.usual() < k.procCost.usual() // they need a system call for each virtual service
	if cheaper && !all.hasIPv6 && k.sumFromOptions(all) == nil {
		k.optionsCost.add(2 * time.Since(began))
		k.nextRead = now.Add(pausePerRead * min(k.optionsCost.usual(), k.procCost.usual()))
	} else if err := k.sumFromProc(all); err == nil {
		k.procCost.add(time.Since(began))
		k.nextRead = now.Add(pausePerRead * k.procCost.usual())
	} else {
		k.warn(err)
		return nil
	}
	for _, s := range all.all {
		if s.load.update(s.load.sum) {
			list = append(list, s)
		}
		s.load.sum = counts{}
	}
	return list
}

// readCost has the durations of the latest reads.
type readCost []time.Duration

func (c *readCost) add(d time.Duration) { *c = append((*c)[max(len(*c)-3, 0):], d) }

// usual returns the duration without interruptions, or zero while it is unknown.
func (c readCost) usual() time.Duration {
	if len(c) < 2 { // the first read is often interrupted, because the daemon is starting
		return 0
	}
	return slices.Min(c)
}

func (k *kernelTraffic) sumFromOptions(all *servers) error {
	k.options.Open()
	for i := range all.cfg.Virtuals {
		v := &all.cfg.Virtuals[i]
		if v.Service.Protocol != table.TCP && v.Service.FWMark == 0 {
			continue
		}
		list, err := k.options.Reals(v.Service.ServiceKey, len(v.Reals))
		if err != nil {
			return err
		}
		for i := range list {
			all.addConnections(list[i].Addr, list[i].Active, list[i].Inactive)
		}
	}
	return nil
}

func (k *kernelTraffic) sumFromProc(all *servers) error {
	for _, s := range all.all {
		s.load.sum = counts{} // sumFromOptions may have begun
	}
	listed, err := k.counts.Read()
	for c := range listed {
		if c.TCP {
			all.addConnections(c.Addr, c.Active, c.Inactive)
		}
	}
	return err
}

func (k *kernelTraffic) warn(err error) {
	if err != nil && !os.IsNotExist(err) && err.Error() != k.logged { // a kernel without IPVS is reported elsewhere
		k.logged = err.Error()
		k.log.Warn("passive health check cannot read the traffic, a dead real server may be noticed only by its next check", "err", err)
	}
}

func (k *kernelTraffic) close() {
	k.meter.Close()
	k.counts.Close()
	k.options.Close()
	k.resets.close()
}

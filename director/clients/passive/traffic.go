package passive

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

// traffic finds the servers whose clients seem to fail. Tests replace it.
type traffic interface {
	suspects(_ *servers, now time.Time) (_ []*server, pause time.Duration) // until the next call
	nextHop(netip.Addr) netip.Addr
	solicit(context.Context, netip.Addr) // may run in any goroutine
	close()
}

const (
	// The pause between two reads of the counts is at least this many times as long as a read. That is 0.6 % of a CPU.
	pausePerRead = 166

	readsPerPacket = 2               // connStats.update needs two reads to find a connection that stays open
	idleReadPause  = 2 * time.Second // connections also end without a packet

	// With at least manyConnections new connections a second, a short sample of the packets has resets of a dead server.
	manyConnections = 1000
	sampleTime      = 10 * time.Millisecond
	samplePause     = 250 * time.Millisecond
)

// kernelTraffic finds suspects in the connection counts of IPVS, and in the resets of real servers.
type kernelTraffic struct {
	log    *slog.Logger
	logged string // the last error

	counters           counterReader
	totals             totals
	readsLeft          int // until the counts have shown every effect of the last packet
	lastRead, nextRead time.Time
	procCost           readCost
	optionsCost        readCost // these durations are doubled, so socket options get half the CPU time of /proc

	resets     resets
	nextSample time.Time
}

func newKernelTraffic(log *slog.Logger) *kernelTraffic {
	return &kernelTraffic{log: log, counters: &kernelCounters{}, resets: resets{listen: packet.Listen}}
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
		allPorts := netip.AddrPortFrom(from.Addr(), 0)
		for _, s := range slices.Concat(all.byAddr[from], all.byAddr[allPorts]) {
			if s.getsClients() { // otherwise the server has refused one of the director's own connections
				s.conns.addRefusal()
				list = append(list, s)
			}
		}
	}
	return list, min(max(k.nextRead.Sub(now), shortPause), longPause)
}

// getsClients reports whether the director may be sending new connections to the server.
func (s *server) getsClients() bool {
	if s.failure != nil {
		return s.failure.Outdated
	}
	return !s.down
}

// listens reports whether the sockets for resets stay open. An open socket costs CPU time for each packet. So a busy
// director keeps them open only while it has new connections, but too few for sampling.
func (k *kernelTraffic) listens(now time.Time) bool {
	if !k.totals.busy {
		return true
	}
	hasNewConnections := now.Sub(k.totals.lastConnection) < time.Second
	return hasNewConnections && k.totals.connectionRate < manyConnections
}

// receiveResets returns the senders of the resets since its last call, or of those in a sample.
func (k *kernelTraffic) receiveResets(all *servers, now time.Time) []netip.AddrPort {
	nat := all.natIPv4 || all.natIPv6
	sampling := nat && k.totals.busy && k.totals.connectionRate >= manyConnections
	if sampling && !now.Before(k.nextSample) {
		k.nextSample = now.Add(samplePause)
		k.warn(k.resets.watch(all.natIPv4, all.natIPv6))
		defer k.resets.close()
		time.Sleep(sampleTime)
	}
	return k.resets.receive()
}

// hasForwarded reports whether IPVS has forwarded a packet since the last call. The totals of each CPU don't lag like
// those of netlink. Reading them costs the same with any number of real servers, and they don't change on a standby.
func (k *kernelTraffic) hasForwarded(now time.Time) bool {
	before := k.totals.forwarded
	var err error
	k.totals, err = k.counters.readTotals(now)
	k.warn(err)
	return k.totals.forwarded != before
}

// lowerCounts reads the counts on an idle director, to notice the connections that have expired. It suspects no server,
// because the connections of a standby come from the active director.
func (k *kernelTraffic) lowerCounts(all *servers, now time.Time) {
	k.lastRead = now
	for _, s := range all.all {
		if s.conns.active > 0 {
			k.readCounts(all, now)
			return
		}
	}
}

// readCounts updates the connStats of all servers, and returns the suspicious ones.
func (k *kernelTraffic) readCounts(all *servers, now time.Time) (list []*server) {
	began := time.Now()
	k.lastRead = now
	optionsAreCheaper := k.optionsCost.usual() < k.procCost.usual() // socket options need a system call for each virtual service
	if optionsAreCheaper && !all.hasIPv6 && k.sumFromOptions(all) == nil {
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
		if s.conns.update(s.conns.sum) {
			list = append(list, s)
		}
		s.conns.sum = counts{}
	}
	return list
}

// readCost holds the durations of the latest reads.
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
	for i := range all.cfg.Virtuals {
		v := &all.cfg.Virtuals[i]
		if !v.HasProtocol(table.TCP) && !v.HandMarked() {
			continue
		}
		list, err := k.counters.readOptions(v.Service.ServiceKey, len(v.Reals))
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
		s.conns.sum = counts{} // sumFromOptions may have failed halfway
	}
	listed, err := k.counters.readProc()
	for c := range listed {
		if c.TCP {
			all.addConnections(c.Addr, c.Active, c.Inactive)
		}
	}
	return err
}

func (k *kernelTraffic) warn(err error) {
	if err == nil || os.IsNotExist(err) { // a kernel without IPVS is reported elsewhere
		return
	}
	if err.Error() != k.logged {
		k.logged = err.Error()
		k.log.Warn("passive health check cannot read the traffic, a dead real server may be noticed only by its next check", "err", err)
	}
}

func (k *kernelTraffic) close() {
	k.counters.close()
	k.resets.close()
}

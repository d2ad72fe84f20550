// Package resets tells the other directors which connections the real servers with nat have reset.
//
// The kernel reports a connection only at a packet of its client, and none follows a reset. So the copy would stay open
// until tcp_timeout, and count for the scheduler and for upper_threshold after a failover.
// When in doubt, this package sends nothing: ending the copy of a living connection would break it in a failover.
package resets

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/connsync/mirror"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/packet"
)

const (
	minPause     = 250 * time.Millisecond
	restFactor   = 30 // the pause is at least so many times as long as the work
	retryPause   = 10 * time.Second
	socketBuffer = 4 << 20 // bytes; the kernel drops the resets that don't fit
	maxPackets   = 10_000  // in one round
	connsPerLock = 64

	duty = worker.Duty("server_resets")
)

// Sync is the rest of connection sync.
type Sync interface {
	NextGeneration() mirror.Generation
	Flush(ctx context.Context) // waits until the mirror has all that the kernel has reported

	// End publishes the end of the connections that were open when a generation began, or have begun since.
	End(list []records.Conn, since mirror.Generation)
}

// socket is a packet.Socket.
type socket interface {
	Receive(limit int, take func([]byte, *unix.SockaddrLinklayer)) (more bool)
}

// Reporter reads the resets. One goroutine calls Follow, and one calls Run.
type Reporter struct {
	sync    Sync
	cfg     *config.Config // the last one of Follow
	servers atomic.Pointer[servers]
	changed worker.Signal
}

// New returns a Reporter that has no real servers yet.
func New(sync Sync) *Reporter {
	r := &Reporter{sync: sync, changed: worker.NewSignal()}
	r.servers.Store(&servers{})
	return r
}

// Follow takes the configuration, or nil while this director has no connections for others.
func (r *Reporter) Follow(cfg *config.Config) {
	if cfg == r.cfg {
		return
	}
	var s servers
	if r.cfg = cfg; cfg != nil {
		s = serversOf(cfg)
	}
	r.servers.Store(&s)
	r.changed.Set()
}

// Run has a socket for each IP version of the real servers with nat, until ctx ends. A reload keeps it open.
func (r *Reporter) Run(ctx context.Context) {
	families := func() []table.Family { return r.servers.Load().families() }
	worker.ForEach(ctx, r.changed, families, r.listen)
}

func (r *Reporter) listen(ctx context.Context, family table.Family) {
	defer duty.ReportFor(family.String(), nil)
	version := uint16(unix.ETH_P_IP)
	if family == table.IPv6 {
		version = unix.ETH_P_IPV6
	}
	for ok := true; ok; ok = worker.Sleep(ctx, retryPause) {
		since := r.sync.NextGeneration()
		s, err := packet.Listen(version, filter(version), socketBuffer)
		if duty.ReportFor(family.String(), err); err == nil {
			defer packet.Close(s)
			r.read(ctx, s, since)
			return
		}
	}
}

// filter leaves out the refusal of a SYN, whose sequence number is 0.
func filter(version uint16) packet.Filter {
	return slices.Concat(
		packet.LoadTCPFlags(version), packet.Require(bpf.JumpBitsSet, packet.RST),
		packet.Filter{packet.LoadSeq}, packet.Require(bpf.JumpNotEqual, 0),
		packet.FromOtherMachines,
	)
}

// read handles the resets in rounds. No reset in the socket is older than since.
func (r *Reporter) read(ctx context.Context, s socket, since mirror.Generation) {
	for pause := minPause; worker.Sleep(ctx, pause); {
		began, next := time.Now(), r.sync.NextGeneration()
		list, more := r.receive(s)
		work := time.Since(began)
		if len(list) > 0 {
			r.sync.Flush(ctx) // it may have the first record of the connection, or that of its successor
		}
		if ctx.Err() != nil { // the flush may be incomplete
			return
		}
		began = time.Now()
		for part := range slices.Chunk(list, connsPerLock) {
			r.sync.End(part, since)
		}
		work += time.Since(began)
		if !more {
			since = next
		}
		pause = max(minPause, restFactor*work)
	}
}

// receive returns the connections that may have ended, and whether resets are left in the socket.
func (r *Reporter) receive(s socket) (list []records.Conn, more bool) {
	known := *r.servers.Load()
	more = s.Receive(maxPackets, func(b []byte, _ *unix.SockaddrLinklayer) {
		if reset, ok := packet.Parse(b); ok {
			list = known.appendConns(list, reset)
		}
	})
	return list, more
}

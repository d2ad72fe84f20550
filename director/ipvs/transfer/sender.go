package transfer

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/ipvs/syncd"
)

const (
	repeatInterval = 30 * time.Millisecond // everything is sent twice, because a datagram may be lost

	// The limits for a large table. After sendTimeout, a message might revive a connection that has ended on the
	// next director. After searchTime, that director is about to reset the connections that it doesn't know.
	sendTimeout = time.Second
	searchTime  = resetHoldTime - 500*time.Millisecond
)

// sender sends connections in a goroutine of its own, because the kernel may need seconds to list them.
type sender struct {
	log *slog.Logger
	sys System

	cancel context.CancelFunc
	done   chan job // has what the last goroutine left undone, when it has ended; nil: none was started
}

// job says which connections are to be sent.
type job struct {
	groups []string
	synced bool     // also those from other directors; see Filter.ownOnly
	ready  []func() // are called when the connections have been sent once, or can't be
}

// send starts to send the connections of a group. If the list is still being read, it starts again for all
// these groups: the part that was read lacks the latest connections.
func (s *sender) send(settings Settings, group string, synced bool, ready func()) {
	if settings.Sync == (syncd.Want{}) {
		ready()
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), searchTime) // stop ends it
	before, done := s.done, make(chan job, 1)
	if before != nil {
		s.cancel()
	}
	s.cancel, s.done = cancel, done
	go func() {
		defer cancel()
		var j job
		if before != nil {
			j = <-before
		}
		if !slices.Contains(j.groups, group) {
			j.groups = append(j.groups, group)
		}
		j.synced, j.ready = j.synced || synced, append(j.ready, ready)
		done <- s.run(ctx, settings, j)
	}()
}

// stop lets the goroutine finish, for at most sendTimeout. The sender can't be used afterwards.
func (s *sender) stop() {
	if s.done != nil {
		defer time.AfterFunc(sendTimeout, s.cancel).Stop()
		<-s.done
	}
}

// run sends the connections twice, and returns what is left to do if it is canceled.
func (s *sender) run(ctx context.Context, settings Settings, j job) job {
	var vips []netip.Addr
	for _, name := range j.groups {
		vips = append(vips, settings.Groups[name]...)
	}
	pick := NewFilter(settings.Services, vips)
	pick.halfOpenFrom = time.Now().Add(sendTimeout)
	log := s.log.With("group", strings.Join(j.groups, ","))
	for first := true; ctx.Err() == nil; first = false {
		began := time.Now()
		pick.ownOnly = !j.synced
		n, err := s.sys.Send(ctx, settings.Sync.Daemon(syncd.Master), pick)
		switch {
		case errors.Is(err, context.Canceled):
			return j
		case err != nil:
			log.Warn("recent connections not completely sent to the next director", "sent", n, "err", err)
		default:
			log.Info("recent connections sent to the next director", "connections", n, "took", time.Since(began).Round(time.Microsecond))
		}
		for _, ready := range j.ready {
			ready()
		}
		if !first || time.Now().After(pick.halfOpenFrom) {
			return job{}
		}
		j.synced, j.ready = false, nil
		worker.Sleep(ctx, repeatInterval)
	}
	return j
}

package ipvs

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	moby "github.com/moby/ipvs"

	"github.com/ipvsd/ipvsd/director/table"
)

// maxAbandoned is the number of calls that may hang in moby/ipvs before all
// further calls are refused.
const maxAbandoned = 3

// handle is the part of moby/ipvs's Handle that this package uses.
type handle interface {
	NewService(*moby.Service) error
	UpdateService(*moby.Service) error
	DelService(*moby.Service) error
	Close()
}

func openMoby() (handle, error) { return moby.New("") }

// services performs steps on virtual services through moby/ipvs. A moby handle
// is one socket, and two goroutines that use it read each other's responses, so
// do must not be called concurrently. If a response is lost, moby waits
// forever. In that case the handle is closed, which usually ends the wait, and
// the next call opens a new one.
type services struct {
	open    func() (handle, error)
	timeout time.Duration // of one call

	h         handle
	abandoned atomic.Int32 // goroutines that still hang in moby/ipvs
}

func (s *services) ensure() error {
	if n := s.abandoned.Load(); n >= maxAbandoned {
		return fmt.Errorf("%w: %d calls never returned; restart this process", table.ErrTimeout, n)
	}
	if s.h != nil {
		return nil
	}
	h, err := s.open()
	if err != nil {
		return fmt.Errorf("open moby/ipvs: %w", err)
	}
	s.h = h
	return nil
}

func (s *services) close() {
	if s.h != nil {
		s.h.Close()
		s.h = nil
	}
}

// do performs steps on services and stores each error in the slot of its step. It
// calls moby/ipvs in another goroutine, because only closing the handle can end a call.
func (s *services) do(ctx context.Context, steps []table.Step, errs []error) {
	if err := s.ensure(); err != nil {
		fill(errs, err)
		return
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	results := make(chan error, len(steps))
	s.abandoned.Add(1)
	go func(h handle) {
		defer s.abandoned.Add(-1)
		for i := 0; i < len(steps) && ctx.Err() == nil; i++ {
			results <- perform(h, steps[i])
		}
	}(s.h)
	timer := time.NewTimer(s.timeout)
	defer timer.Stop()
	for i := range errs {
		var err error
		select {
		case errs[i] = <-results:
			timer.Reset(s.timeout)
			continue
		case <-timer.C:
			err = fmt.Errorf("%w within %v", table.ErrTimeout, s.timeout)
		case <-ctx.Done():
			err = ctx.Err()
		}
		// The step in progress may or may not have been performed; the later ones were
		// not.
		fill(errs[i:], err)
		stop() // before the handle is closed
		s.close()
		return
	}
}

func perform(h handle, st table.Step) error {
	if err := st.Validate(); err != nil {
		return err
	}
	switch st.Op {
	case table.AddService:
		return h.NewService(mobyService(st.Service))
	case table.EditService:
		return h.UpdateService(mobyService(st.Service))
	case table.DeleteService:
		return h.DelService(mobyService(st.Service))
	}
	return errors.ErrUnsupported
}

// mobyService converts the service for moby/ipvs: the netmask is in network
// byte order for IPv4 and a length for IPv6, and persistence is a flag.
func mobyService(s table.Service) *moby.Service {
	s = s.Normal()
	m := &moby.Service{
		AddressFamily: addressFamily(s.Family),
		Protocol:      uint16(s.Protocol),
		FWMark:        s.FWMark,
		SchedName:     s.Scheduler,
		Flags:         uint32(s.Flags),
		Timeout:       s.Timeout,
		Netmask:       netmask(s.Family, s.PrefixLen),
		PEName:        s.PE,
	}
	if s.Protocol != 0 {
		m.Address = net.IP(s.Addr.Addr().AsSlice())
		m.Port = s.Addr.Port()
	}
	if s.Timeout != 0 {
		m.Flags |= flagPersistent
	}
	return m
}

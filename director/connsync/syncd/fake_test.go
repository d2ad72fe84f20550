package syncd_test

import (
	"context"
	"net/netip"
	"slices"
	"sync"

	"github.com/ipvsd/ipvsd/director/connsync/syncd"
)

// fakeKernel is an in-memory syncd.Kernel. All methods may be called from any
// goroutine.
type fakeKernel struct {
	mu      sync.Mutex
	have    syncd.Have
	fail    func(syncd.Step) error
	readErr error
	took    []string
	reads   int
	wake    func()
}

// Read returns the state of the kernel.
func (f *fakeKernel) Read() (syncd.Have, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.reads++
	have := f.have
	have.Running = slices.Clone(have.Running)
	return have, f.readErr
}

// Do performs one step.
func (f *fakeKernel) Do(s syncd.Step) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.fail != nil {
		if err := f.fail(s); err != nil {
			return err
		}
	}
	h := &f.have
	i := slices.IndexFunc(h.Running, func(d syncd.Daemon) bool { return d.Role == s.Daemon.Role })
	switch {
	case s.Op == syncd.ClearBackupOnly:
		h.BackupOnly = false
	case s.Op == syncd.Stop && i < 0:
		return syncd.ErrNotRunning
	case s.Op == syncd.Stop:
		h.Running = slices.Delete(h.Running, i, i+1)
	case i >= 0:
		return syncd.ErrExist
	case s.Daemon.Role == syncd.Master:
		h.Running = slices.Insert(h.Running, 0, s.Daemon)
		h.Source = h.Addrs[0]
	default:
		h.Running = append(h.Running, s.Daemon)
	}
	f.took = append(f.took, s.String())
	return nil
}

// Watch calls wake for each event.
func (f *fakeKernel) Watch(ctx context.Context, wake func()) error {
	f.mu.Lock()
	f.wake = wake
	f.mu.Unlock()
	wake()
	<-ctx.Done()
	return nil
}

// change makes a change as another program would, and sends the event for it.
func (f *fakeKernel) change(do func()) {
	f.mu.Lock()
	do()
	wake := f.wake
	f.mu.Unlock()
	if wake != nil {
		wake()
	}
}

// SetAddrs replaces the addresses of the machine.
func (f *fakeKernel) SetAddrs(addrs ...string) {
	f.change(func() {
		f.have.Addrs = nil
		for _, a := range addrs {
			f.have.Addrs = append(f.have.Addrs, netip.MustParseAddr(a))
		}
	})
}

// SetDown sets lo down.
func (f *fakeKernel) SetDown() { f.change(func() { f.have.Down = true }) }

// SetBackupOnly sets the sysctl backup_only. The kernel sends no event for it.
func (f *fakeKernel) SetBackupOnly(on bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.have.BackupOnly = on
}

// Fail makes Do call fn first and return its error, and makes Read return
// readErr. nil disables either.
func (f *fakeKernel) Fail(fn func(syncd.Step) error, readErr error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.fail, f.readErr = fn, readErr
}

// Took returns the steps that were performed since the last call.
func (f *fakeKernel) Took() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	t := f.took
	f.took = nil
	return t
}

// Reads returns the number of reads.
func (f *fakeKernel) Reads() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reads
}

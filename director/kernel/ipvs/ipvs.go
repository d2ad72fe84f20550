// Package ipvs reads and changes the kernel's IPVS table on Linux. It never decides what the table should contain.
//
// Virtual services are changed through github.com/moby/ipvs. Reads and changes of real servers use our own generic
// netlink code (include/uapi/linux/ip_vs.h, net/netfilter/ipvs/ip_vs_ctl.c), because moby/ipvs reads weights as 16
// bits and counters as 32 bits, and lacks the persistence engine, tunnels and batches.
//   - errors.go: what the kernel's error numbers mean, and which package to install without IPVS; the texts of the
//     errors are in table/kernel_interface.go
//   - load_module.go: loads the module ip_vs, and checks the rights of this process
//   - ipvs.go: how long the kernel may take to answer; timeouts.go: how long the kernel keeps idle connections
//   - change_services.go: changes virtual services, and gives up calls that hang; change_real_servers.go: changes real
//     servers, and how many in one message
//   - read_table.go: reads the table, and again if it changes meanwhile
//   - netlink_socket.go, netlink_attributes.go, decode_answer.go: the messages to and from the kernel
package ipvs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/sirupsen/logrus"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

// responseTimeout is the maximum time for one response of the kernel. The kernel
// responds within microseconds, so the timeout only ends calls whose response is
// lost.
const responseTimeout = 5 * time.Second

// Table is the IPVS table of the network namespace in which it is opened. All
// methods may be called from any goroutine. Reads have their own socket, so a
// metrics scrape neither waits for steps nor delays them. Concurrent reads wait for
// each other, and so do concurrent calls of Do.
//
// The zero value opens itself when it is first needed: for a change, or for a read if
// the module ip_vs is loaded. A director without virtual services thus works on a
// kernel without IPVS.
type Table struct {
	opening sync.Mutex
	opened  bool

	reading sync.Mutex // guards reader
	reader  reader

	doing    sync.Mutex // guards the following fields
	reals    netlinkSocket
	services services
}

// At its first use, moby/ipvs looks up the ID of the IPVS family, and keeps it for ever.
// mobyFamily is that ID, so that we notice when the module was loaded again.
var (
	mobyOnce   sync.Once
	mobyFamily int
)

// Open returns an open table; see [Table.Open].
func Open(ctx context.Context) (*Table, error) {
	t := &Table{}
	if err := t.Open(ctx); err != nil {
		return nil, err
	}
	return t, nil
}

// Open connects to the kernel's IPVS, unless the table is open. It loads the module
// if it is missing and this process may load it, and checks that this process may
// change the table. The error is table.ErrNoIPVS or table.ErrPermission with a remedy
// in its text, or table.ErrReloaded.
func (t *Table) Open(ctx context.Context) error {
	_, err := t.open(ctx, true)
	return err
}

// open returns false if the table isn't open because the module isn't loaded and load
// is false.
func (t *Table) open(ctx context.Context, load bool) (bool, error) {
	t.opening.Lock()
	defer t.opening.Unlock()
	if t.opened {
		return true, nil
	}
	if !load && !Loaded() {
		return false, nil
	}
	if err := t.connect(ctx); err != nil {
		return false, errors.Join(err, t.Close())
	}
	t.opened = true
	return true, nil
}

func (t *Table) connect(ctx context.Context) error {
	t.reader.timeout = responseTimeout
	t.reals.timeout = responseTimeout
	if err := t.reader.ensureModule(ctx); err != nil {
		return err
	}
	if err := t.reader.checkPermission(ctx); err != nil {
		return err
	}
	mobyOnce.Do(func() {
		mobyFamily = int(t.reader.family)
		// moby/ipvs runs modprobe although the module is loaded, and logs if that fails, as it does in a sandbox.
		logrus.SetOutput(io.Discard)
	})
	if mobyFamily != int(t.reader.family) {
		return fmt.Errorf("open IPVS: %w", table.ErrReloaded)
	}
	t.services = services{open: openMoby, timeout: responseTimeout}
	t.reader.options.Open()
	if err := errors.Join(t.reals.ensure(ctx), t.services.ensure()); err != nil {
		return fmt.Errorf("open IPVS: %w", err)
	}
	return nil
}

// Close waits for running calls and closes the sockets. It doesn't change the
// kernel's table.
func (t *Table) Close() error {
	t.reading.Lock()
	defer t.reading.Unlock()
	t.doing.Lock()
	defer t.doing.Unlock()
	t.services.close()
	t.reader.options.Close()
	return errors.Join(t.reader.close(), t.reals.close())
}

// Read returns the whole table, or only the given services. Services that don't
// exist are missing from the result. As with ReadState, the result must not be
// changed. It is empty if the kernel has no IPVS.
func (t *Table) Read(ctx context.Context, only ...table.ServiceKey) (have table.Have, err error) {
	err = t.read(ctx, "read the IPVS table", func(r *reader) (err error) {
		if len(only) == 0 {
			have, err = r.whole(ctx, newHave(len(r.keys), r.reals))
		} else {
			have, err = r.named(ctx, only)
		}
		return err
	})
	return have, err
}

// ReadState returns the whole table without counters, for the director's loop,
// which compares it with the wanted state every few seconds.
//
// The result must not be changed: it shares unchanged parts, usually
// everything, with later results.
func (t *Table) ReadState(ctx context.Context) (table.State, error) {
	var have table.Have
	err := t.read(ctx, "read the IPVS table", func(r *reader) (err error) {
		have, err = r.whole(ctx, table.Have{State: make(table.State, len(r.keys))})
		return err
	})
	return have.State, err
}

// ReadCounts returns the whole table with the connection counts of the real servers.
func (t *Table) ReadCounts(ctx context.Context) (have table.Have, err error) {
	err = t.read(ctx, "read the IPVS table", func(r *reader) (err error) {
		have, err = r.whole(ctx, table.Have{State: make(table.State, len(r.keys)), Reals: make(map[table.Pair]table.Counters, r.reals)})
		return err
	})
	return have, err
}

// read calls f with an open reader, or does nothing if the kernel has no IPVS. It
// calls f again if the ID of the IPVS family has changed: the kernel responds with
// ENOENT to a message for a family that no longer exists. No request of a reader has
// ENOENT as a regular response.
func (t *Table) read(ctx context.Context, what string, f func(*reader) error) error {
	if ok, err := t.open(ctx, false); !ok {
		return err
	}
	t.reading.Lock()
	defer t.reading.Unlock()
	r := &t.reader
	once := func() error {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.ensure(ctx); err != nil {
			return err
		}
		return f(r)
	}
	err := once()
	if errors.Is(err, unix.ENOENT) {
		_ = r.close()
		err = once()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", what, withRemedy(mapErrno(err), nil))
	}
	return nil
}

// Do performs the steps in order and returns one error slot for each. After a
// failed step it continues with the next one. It stops when ctx ends or when
// the kernel doesn't respond.
func (t *Table) Do(ctx context.Context, steps []table.Step) []error {
	errs := make([]error, len(steps))
	if len(steps) == 0 {
		return errs
	}
	if err := t.Open(ctx); err != nil {
		fill(errs, err)
	} else {
		t.do(ctx, steps, errs)
	}
	for i, err := range errs {
		if err != nil {
			errs[i] = fmt.Errorf("%s: %w", steps[i], err)
		}
	}
	return errs
}

// do passes consecutive steps on services to moby/ipvs, and consecutive steps
// on real servers to our netlink code.
func (t *Table) do(ctx context.Context, steps []table.Step, errs []error) {
	t.doing.Lock()
	defer t.doing.Unlock()
	for len(steps) > 0 {
		n, service := 1, onService(steps[0].Op)
		for n < len(steps) && onService(steps[n].Op) == service {
			n++
		}
		if err := ctx.Err(); err != nil {
			fill(errs, err)
			return
		}
		if service {
			t.services.do(ctx, steps[:n], errs[:n])
			for _, s := range steps[:n] {
				if s.Op == table.AddService {
					t.reader.added.Store(s.Service.ServiceKey, nil)
				}
			}
		} else {
			t.reals.changeReals(ctx, steps[:n], errs[:n])
		}
		t.explain(ctx, steps[:n], errs[:n])
		steps, errs = steps[n:], errs[n:]
	}
}

func onService(op table.Op) bool {
	return op == table.AddService || op == table.EditService || op == table.DeleteService
}

// fill sets err for every step that has no error yet.
func fill(errs []error, err error) {
	for i := range errs {
		if errs[i] == nil {
			errs[i] = err
		}
	}
}

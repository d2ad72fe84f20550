package ipvs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
)

// errno returns the error in an error or end message, or nil for success.
func errno(body []byte) error {
	if n := int32(num32(body)); n != 0 { // older kernels send an end message without an error number
		return unix.Errno(-n)
	}
	return nil
}

// mapErrno converts the kernel's error numbers to the errors of package table.
// It doesn't convert ENOENT, whose meaning depends on the request.
func mapErrno(err error) error {
	var n unix.Errno
	if !errors.As(err, &n) {
		return err
	}
	switch n {
	case unix.EEXIST:
		return table.ErrExist
	case unix.ESRCH:
		return table.ErrNoService
	case unix.EPERM:
		return fmt.Errorf("%w: changing IPVS needs root or CAP_NET_ADMIN", table.ErrPermission)
	case unix.EINVAL, unix.ERANGE, unix.EAFNOSUPPORT:
		return fmt.Errorf("%w for the kernel (%v)", table.ErrInvalid, n)
	case unix.ENOBUFS:
		return fmt.Errorf("%w: %v", table.ErrTimeout, n)
	}
	return err
}

// explain converts the errors of steps to those of package table. ENOENT has
// three possible causes: the netlink family no longer exists, or the scheduler
// or the real server doesn't. To distinguish them, explain looks up the family
// again, once for all steps.
func (t *Table) explain(ctx context.Context, steps []table.Step, errs []error) {
	gone := sync.OnceValue(func() error { return t.sameModule(ctx) })
	for i, err := range errs {
		switch s := steps[i].Service; {
		case !errors.Is(err, unix.ENOENT):
			errs[i] = mapErrno(err)
		case gone() != nil:
			errs[i] = gone()
		case !onService(steps[i].Op):
			errs[i] = table.ErrNoReal
		case s.PE != "":
			errs[i] = fmt.Errorf("%w: %s or %s", table.ErrScheduler, s.Scheduler, s.PE)
		default:
			errs[i] = fmt.Errorf("%w: %s", table.ErrScheduler, s.Scheduler)
		}
	}
}

// sameModule checks that the kernel's IPVS is the one that Open found: moby/ipvs
// keeps the family ID until the process ends.
func (t *Table) sameModule(ctx context.Context) error {
	l := netlinkSocket{timeout: responseTimeout}
	if err := l.ensure(ctx); err != nil {
		return withRemedy(err, nil)
	}
	if int(l.family) != mobyFamily {
		return errors.Join(table.ErrReloaded, l.close())
	}
	return l.close()
}

// withRemedy adds a remedy for the operator and modprobe's error to ErrNoIPVS.
func withRemedy(err, modprobe error) error {
	if !errors.Is(err, table.ErrNoIPVS) {
		return err
	}
	if errors.Is(modprobe, os.ErrNotExist) {
		return fmt.Errorf("%w, and modprobe is not installed; in a container, run on the host: modprobe ip_vs", table.ErrNoIPVS)
	}
	said := ""
	if modprobe != nil {
		said = fmt.Sprintf(" (it said: %v)", modprobe)
	}
	if os.Geteuid() != 0 {
		return fmt.Errorf("%w: as root, run modprobe ip_vs%s", table.ErrNoIPVS, said)
	}
	return fmt.Errorf("%w: run modprobe ip_vs%s; if this kernel comes without the module, "+
		"install one that has it (Debian: package linux-image-%s) and boot it; "+
		"in a container, load it on the host", table.ErrNoIPVS, said, runtime.GOARCH)
}

package ipvs

import (
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// The generic netlink controller (include/uapi/linux/genetlink.h).
const (
	ctrlGetFamily = 3
	ctrlID        = 1
	ctrlName      = 2
)

// resolve asks the kernel for the ID of the IPVS netlink family. The ID changes
// when the module is reloaded. The error is table.ErrNoIPVS if there is no such
// family.
func (l *netlinkSocket) resolve(ctx context.Context) (uint16, error) {
	at := l.begin(unix.GENL_ID_CTRL, ctrlGetFamily, 0)
	l.attr(ctrlName, append([]byte(familyName), 0)...)
	l.end(at)
	var id []byte
	err := l.ask(ctx, func(body []byte) (err error) {
		id, err = nested(body, ctrlID)
		return err
	})
	switch {
	case errors.Is(err, unix.ENOENT):
		return 0, table.ErrNoIPVS
	case err != nil:
		return 0, fmt.Errorf("find IPVS in the kernel: %w", err)
	}
	return num16(id), nil
}

// ensureModule loads the module if it is missing, and opens the socket. The order matters: most
// kernels load the module themselves when they are asked for the family, with a small hash table.
func (l *netlinkSocket) ensureModule(ctx context.Context) error {
	var failed error
	if !Loaded() {
		failed = host.LoadModule(ctx, "ip_vs")
	}
	err := l.ensure(ctx)
	if !errors.Is(err, table.ErrNoIPVS) {
		return err
	}
	return withRemedy(err, failed)
}

// checkPermission checks the permission of this process with a harmless request that the
// kernel answers only if the process may change the table.
func (l *netlinkSocket) checkPermission(ctx context.Context) error {
	l.end(l.begin(l.family, cmdGetInfo, 0))
	err := l.ask(ctx, func([]byte) error { return nil })
	if errors.Is(err, unix.EPERM) {
		return fmt.Errorf("%w: use of IPVS needs root or the capability CAP_NET_ADMIN "+
			"(systemd: AmbientCapabilities=CAP_NET_ADMIN)", table.ErrPermission)
	}
	return err
}

// Loaded reports whether the kernel has IPVS now. It loads no module, and needs no privileges.
func Loaded() bool {
	_, err := os.Stat("/proc/thread-self/net/ip_vs")
	return err == nil
}

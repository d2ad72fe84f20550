package syncd

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/internal/connsync/udpsockets"
	"github.com/ipvsd/ipvsd/director/internal/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// Generic netlink commands and attributes (include/uapi/linux/ip_vs.h).
const (
	familyName    = "IPVS"
	familyVersion = 1

	cmdNewDaemon = 9
	cmdDelDaemon = 10
	cmdGetDaemon = 11

	attrDaemon = 3

	daemonState     = 1
	daemonInterface = 2
	daemonSyncID    = 3
	daemonMaxLen    = 4
	daemonGroup     = 5
	daemonGroup6    = 6
	daemonPort      = 7
	daemonTTL       = 8
)

const backupOnly host.Sysctl = "net/ipv4/vs/backup_only"

// The kernel binds the socket of a master to the address of its interface, and looks for
// that address only in the default VRF (bind_mcastif_addr). nonlocalBind skips the test.
const nonlocalBind host.Sysctl = "net/ipv4/ip_nonlocal_bind"

var errInVRF = errors.New("the kernel starts a master sync daemon on an interface in a VRF only while net.ipv4.ip_nonlocal_bind is 1")

// Linux is the real kernel. Each request uses its own socket, because requests
// are rare, and looks up the netlink family again, so that it also works after
// the module was reloaded.
type Linux struct{}

// Read returns the daemons and the interface that want names. The error may be
// table.ErrNoIPVS or table.ErrPermission.
func (Linux) Read(want Want) (have Have, err error) {
	msgs, err := request(cmdGetDaemon, unix.NLM_F_DUMP, nil)
	if err != nil {
		return Have{}, fmt.Errorf("read sync daemons: %w", err)
	}
	for _, m := range msgs {
		d, err := decode(m)
		if err != nil {
			return Have{}, fmt.Errorf("read sync daemons: %w", err)
		}
		have.Running = append(have.Running, Running{Daemon: d})
	}
	inspectSockets(have.Running)
	if want.Interface != "" {
		if have.Link, err = readLink(want.Interface); err != nil {
			return Have{}, fmt.Errorf("read interface %s: %w", want.Interface, err)
		}
	}
	v, err := backupOnly.Get(host.ProcSys)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return Have{}, err
	}
	have.BackupOnly = v != "" && v != "0"
	have.pressure = conns.ReadPressure(host.ProcSys)
	return have, nil
}

// Do performs one step.
func (Linux) Do(s Step) (err error) {
	cmd := uint8(cmdNewDaemon)
	switch s.Op {
	case ClearBackupOnly:
		return backupOnly.Set(host.ProcSys, "0")
	case Stop:
		cmd = cmdDelDaemon
	case startInVRF:
		if err := nonlocalBind.Set(host.ProcSys, "1"); err != nil {
			return fmt.Errorf("%v: %w", errInVRF, err)
		}
		defer func() { err = errors.Join(err, nonlocalBind.Set(host.ProcSys, "0")) }() // errInVRF showed that it was 0
	}
	_, err = request(cmd, unix.NLM_F_ACK, encode(s.Daemon))
	switch {
	case errors.Is(err, unix.ESRCH) && s.Op == Stop:
		return ErrNotRunning
	case errors.Is(err, unix.EEXIST):
		return ErrExist
	case errors.Is(err, unix.EADDRNOTAVAIL):
		return errInVRF
	case errors.Is(err, unix.ENODEV):
		return fmt.Errorf("there is no interface %s", s.Daemon.Interface)
	case errors.Is(err, unix.EINVAL):
		return fmt.Errorf("%w for the kernel (%v); connection sync can't run while a virtual service has real servers "+
			"of the other IP version", table.ErrInvalid, err)
	}
	return err
}

// request sends one command and returns the bodies of the response messages.
func request(cmd uint8, flags int, daemon *nl.RtAttr) ([][]byte, error) {
	family, err := netlink.GenlFamilyGet(familyName)
	if errors.Is(err, unix.ENOENT) {
		return nil, fmt.Errorf("%w: run modprobe ip_vs", table.ErrNoIPVS)
	}
	if err != nil {
		return nil, fmt.Errorf("find IPVS in the kernel: %w", err)
	}
	req := nl.NewNetlinkRequest(int(family.ID), flags)
	req.AddData(&nl.Genlmsg{Command: cmd, Version: familyVersion})
	if daemon != nil {
		req.AddData(daemon)
	}
	var msgs [][]byte
	if cmd == cmdDelDaemon {
		err = executeStop(req)
	} else {
		msgs, err = req.Execute(unix.NETLINK_GENERIC, 0)
	}
	if errors.Is(err, unix.EPERM) {
		err = fmt.Errorf("%w: sync daemons need root or CAP_NET_ADMIN", table.ErrPermission)
	}
	return msgs, err
}

// executeStop takes a missing answer for success. If the daemon's thread has not run yet, the kernel stops it with the
// result EINTR, for which netlink sends no answer. Any other answer is there as soon as the request is sent.
func executeStop(req *nl.NetlinkRequest) error {
	const patience = 100 * time.Millisecond
	socket, err := nl.Subscribe(unix.NETLINK_GENERIC) // to no group
	if err != nil {
		return err
	}
	defer socket.Close()
	_ = socket.SetReceiveTimeout(new(unix.NsecToTimeval(patience.Nanoseconds()))) // it only stores the value
	req.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_GENERIC: {Socket: socket}}
	_, err = req.Execute(unix.NETLINK_GENERIC, 0)
	if errors.Is(err, unix.EAGAIN) {
		return nil
	}
	return err
}

// encode returns the netlink attribute for a daemon. Without a size, a backup's buffer
// follows the MTU of its interface. To stop a daemon, the kernel uses only the role.
func encode(d Daemon) *nl.RtAttr {
	a := nl.NewRtAttr(attrDaemon|unix.NLA_F_NESTED, nil)
	a.AddRtAttr(daemonState, nl.Uint32Attr(uint32(d.Role)))
	a.AddRtAttr(daemonInterface, nl.ZeroTerminated(d.Interface))
	a.AddRtAttr(daemonSyncID, nl.Uint32Attr(uint32(d.SyncID)))
	if d.Group.Is4() {
		a.AddRtAttr(daemonGroup, d.Group.AsSlice())
		a.AddRtAttr(daemonPort, nl.Uint16Attr(d.Port))
	}
	if d.Role == Master || d.MaxLen > defaultMaxLen {
		a.AddRtAttr(daemonMaxLen, nl.Uint16Attr(d.MaxLen))
	}
	return a
}

var errMalformed = errors.New("an answer of the kernel is malformed")

// decode decodes one message of a dump.
func decode(msg []byte) (Daemon, error) {
	var d Daemon
	for kind, v := range host.Attributes(msg[min(unix.GENL_HDRLEN, len(msg)):]) {
		if kind == attrDaemon {
			d.decode(v)
		}
	}
	if d.Role != Master && d.Role != Backup {
		return d, fmt.Errorf("%w: a sync daemon of role %d", errMalformed, d.Role)
	}
	return d, nil
}

func (d *Daemon) decode(b []byte) {
	for kind, v := range host.Attributes(b) {
		n := len(v)
		switch {
		case kind == daemonState && n >= 4:
			d.Role = Role(nl.NativeEndian().Uint32(v))
		case kind == daemonInterface:
			d.Interface = unix.ByteSliceToString(v)
		case kind == daemonSyncID && n >= 4:
			d.SyncID = uint8(nl.NativeEndian().Uint32(v))
		case kind == daemonMaxLen && n >= 2:
			d.MaxLen = nl.NativeEndian().Uint16(v)
		case kind == daemonGroup && n == 4, kind == daemonGroup6 && n == 16:
			d.Group, _ = netip.AddrFromSlice(v)
		case kind == daemonPort && n >= 2:
			d.Port = nl.NativeEndian().Uint16(v)
		case kind == daemonTTL && n >= 1:
			d.TTL = v[0]
		}
	}
}

// inspectSockets adds what the kernel doesn't report about a daemon: whether it
// works. sock_diag(7) also lists the kernel's own UDP sockets, with the interface
// to which a backup is bound and the address from which a master sends. This also
// works for daemons that an earlier process started. Values that it can't determine
// stay unknown, because the daemons also work on a kernel without sock_diag for UDP.
func inspectSockets(running []Running) {
	sockets, _ := udpsockets.Multicast()
	for i := range running {
		r := &running[i]
		group := netip.AddrPortFrom(r.Group, r.Port)
		for _, s := range sockets {
			switch {
			case r.Role == Master && s.Remote == group:
				r.Source = s.Local.Addr()
			case r.Role == Backup && s.Local == group:
				r.Index = int(s.Interface)
			}
		}
	}
}

func readLink(name string) (Link, error) {
	l, err := netlink.LinkByName(name)
	if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
		return Link{}, nil
	}
	if err != nil {
		return Link{}, err
	}
	link := Link{Index: l.Attrs().Index, Up: l.Attrs().RawFlags&unix.IFF_UP != 0}
	loopback := l.Attrs().RawFlags&unix.IFF_LOOPBACK != 0 // it can send from every address of the machine
	link.Usable = loopback
	addrs, err := host.ReadAddrs()
	for _, a := range addrs {
		if (a.LinkIndex == link.Index || loopback) && a.Addr().Is4() {
			link.Addrs = append(link.Addrs, a.Addr())
			link.Usable = link.Usable || a.Flags&unix.IFA_F_SECONDARY == 0 && a.Scope == unix.RT_SCOPE_UNIVERSE
		}
	}
	return link, err
}

// Watch implements Kernel.
func (Linux) Watch(ctx context.Context, wake func()) error {
	return host.WatchNetwork(ctx, wake, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR)
}

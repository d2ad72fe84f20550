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

	"github.com/ipvsd/ipvsd/director/kernel/conns"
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

// Linux is the real kernel. Each request uses its own socket, because requests
// are rare, and looks up the netlink family again, so that it also works after
// the module was reloaded.
type Linux struct{}

// Running returns the daemons, including those of other programs. The error may be table.ErrNoIPVS or table.ErrPermission.
func Running() (running []Daemon, _ error) {
	msgs, err := request(cmdGetDaemon, unix.NLM_F_DUMP, nil)
	if err != nil {
		return nil, fmt.Errorf("read sync daemons: %w", err)
	}
	for _, m := range msgs {
		d, err := decode(m)
		if err != nil {
			return nil, fmt.Errorf("read sync daemons: %w", err)
		}
		running = append(running, d)
	}
	return running, nil
}

// Read returns all of Have but Source.
func (Linux) Read() (have Have, err error) {
	if have.Running, err = Running(); err != nil {
		return Have{}, err
	}
	if err := have.readLoopback(); err != nil {
		return Have{}, fmt.Errorf("read interface %s: %w", loopback, err)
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
func (Linux) Do(s Step) error {
	cmd := uint8(cmdNewDaemon)
	switch s.Op {
	case ClearBackupOnly:
		return backupOnly.Set(host.ProcSys, "0")
	case Stop:
		cmd = cmdDelDaemon
	}
	_, err := request(cmd, unix.NLM_F_ACK, encode(s.Daemon))
	switch {
	case errors.Is(err, unix.ESRCH) && s.Op == Stop:
		return ErrNotRunning
	case errors.Is(err, unix.EEXIST):
		return ErrExist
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

// encode returns the netlink attribute for a daemon. To stop a daemon, the kernel uses only the role.
func encode(d Daemon) *nl.RtAttr {
	a := nl.NewRtAttr(attrDaemon|unix.NLA_F_NESTED, nil)
	a.AddRtAttr(daemonState, nl.Uint32Attr(uint32(d.Role)))
	a.AddRtAttr(daemonInterface, nl.ZeroTerminated(d.Interface))
	a.AddRtAttr(daemonSyncID, nl.Uint32Attr(uint32(d.SyncID)))
	if d.Group.Is4() {
		a.AddRtAttr(daemonGroup, d.Group.AsSlice())
		a.AddRtAttr(daemonPort, nl.Uint16Attr(d.Port))
	}
	a.AddRtAttr(daemonMaxLen, nl.Uint16Attr(d.MaxLen))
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

func (h *Have) readLoopback() error {
	l, err := netlink.LinkByName(loopback)
	if err != nil {
		return err
	}
	h.Down = l.Attrs().RawFlags&unix.IFF_UP == 0
	addrs, err := host.ReadAddrs()
	for _, a := range addrs {
		h.Addrs = append(h.Addrs, a.Addr())
	}
	return err
}

// Watch implements Kernel.
func (Linux) Watch(ctx context.Context, wake func()) error {
	return host.WatchNetwork(ctx, wake, unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR)
}

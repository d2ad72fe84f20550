package rights

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// runningDirector returns the rights of the process that listens on a control socket, or nil. They come from the kernel,
// so that a director can't claim more than it has.
func runningDirector(socket string) *identity {
	peer := listenerOf(socket)
	if peer == nil {
		return nil
	}
	uid := strconv.Itoa(int(peer.Uid))
	id := &identity{Account: Account{Name: uid, UID: int(peer.Uid), GID: int(peer.Gid)}, noNewPrivs: true}
	if u, err := user.LookupId(uid); err == nil {
		id.Name = u.Username
	}
	proc := fmt.Sprintf("/proc/%d/", peer.Pid)
	text, _ := os.ReadFile(proc + "status")
	status := properties(string(text), ":")
	if !strings.HasPrefix(status["Uid"], uid+"\t") { // the process is hidden, or another one has its number now
		return id
	}
	for group := range strings.FieldsSeq(status["Groups"]) {
		if gid, err := strconv.Atoi(group); err == nil {
			id.groups = append(id.groups, gid)
		}
	}
	id.noNewPrivs = status["NoNewPrivs"] != "0"
	theirs, _ := os.Readlink(proc + "ns/user")
	ours, _ := os.Readlink("/proc/self/ns/user")
	if theirs == ours { // any user can have all capabilities in another namespace
		caps, _ := strconv.ParseUint(status["CapEff"], 16, 64)
		ambient, _ := strconv.ParseUint(status["CapAmb"], 16, 64)
		id.caps, id.ambient = uint32(caps), uint32(ambient)
	}
	return id
}

func listenerOf(socket string) (peer *unix.Ucred) {
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket})
	if err != nil {
		return nil
	}
	defer conn.Close()
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil
	}
	closed := raw.Control(func(fd uintptr) { peer, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if cmp.Or(closed, err) != nil {
		return nil
	}
	return peer
}

// Unit returns properties of ipvsd.service as systemctl shows them, or "" without systemd.
func Unit(ctx context.Context) string {
	const wanted = "--property=LoadState,User,Group,SupplementaryGroups,NoNewPrivileges,ProtectHome,PrivateTmp"
	out, _ := exec.CommandContext(ctx, "systemctl", "show", wanted, "ipvsd.service").Output()
	return string(out)
}

// expectedDirector returns the rights that a director would get from a unit, or else from that of the package.
// It returns nil if this machine lacks the user.
func expectedDirector(unitText string) *identity {
	unit := properties(unitText, "=")
	if unit["LoadState"] != "loaded" {
		unit = map[string]string{"User": DirectorUser}
	}
	u, err := user.Lookup(cmp.Or(unit["User"], "root"))
	if err != nil {
		u, err = user.LookupId(unit["User"])
	}
	if err != nil {
		return nil
	}
	id := &identity{Account: AccountOf(u), caps: networkCaps, ambient: networkCaps, noNewPrivs: unit["NoNewPrivileges"] != "no"}
	for group := range strings.FieldsSeq(unit["SupplementaryGroups"]) {
		if g, err := user.LookupGroup(group); err == nil {
			group = g.Gid
		}
		if gid, err := strconv.Atoi(group); err == nil {
			id.groups = append(id.groups, gid)
		}
	}
	return id
}

func properties(text, separator string) map[string]string {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, separator)
		values[name] = strings.TrimSpace(value)
	}
	return values
}

// Package syncd keeps the kernel's connection synchronization running, so that established connections survive a
// failover. The master daemon sends the connections of this director. The backup daemon receives those of the
// other directors. Both run on lo, and the director carries their messages itself: see director/connsync/relay.
//
// Both daemons always run on every director, with one sync ID for the cluster. This way nothing has to be done when
// an address moves: switching daemons at that moment costs time and loses what the master has not sent yet.
//
// The goroutine of Keeper.Run owns the daemons of the process's network namespace. The kernel allows one daemon of
// each role there; daemons that another program started are replaced.
//   - daemon.go: the settings of the daemons: multicast group, port, size of the packets
//   - plan_daemon_changes.go: which daemons must start or stop, and the reasons why connections are not synchronized
//   - reconcile.go: starts and stops them, also if one of them fails, and logs it; kernel.go: only the
//     messages to the kernel, and the texts of its errors
//   - keeper.go: how often the kernel is asked, the pauses after errors, and how late a standby gets a new connection
//
// Sources: net/netfilter/ipvs/ip_vs_sync.c and ip_vs_ctl.c of the kernel (6.1), ipvsadm(8).
package syncd

import (
	"fmt"
	"net/netip"
)

// Role is the role of a daemon, with the kernel's numbers (IP_VS_STATE_*).
type Role uint8

const (
	Master Role = 1 // sends
	Backup Role = 2 // receives
)

func (r Role) String() string {
	if r == Master {
		return "master"
	}
	return "backup"
}

// Daemon is a sync daemon with its settings.
type Daemon struct {
	Role      Role
	Interface string
	SyncID    uint8
	MaxLen    uint16     // maximum message size without IP and UDP headers
	Group     netip.Addr // multicast group
	Port      uint16
	TTL       uint8
}

// String returns the daemon as ipvsadm arguments, such as "master
// --mcast-interface eth0 --syncid 1". It omits the other settings if all of them
// are the kernel's defaults.
func (d Daemon) String() string {
	s := fmt.Sprintf("%s --mcast-interface %s --syncid %d", d.Role, d.Interface, d.SyncID)
	if d != d.withDefaults() {
		s += fmt.Sprintf(" --sync-maxlen %d --mcast-group %s --mcast-port %d --mcast-ttl %d", d.MaxLen, d.Group, d.Port, d.TTL)
	}
	return s
}

func (d Daemon) withDefaults() Daemon {
	return Daemon{d.Role, d.Interface, d.SyncID, defaultMaxLen, netip.AddrFrom4([4]byte{224, 0, 0, 81}), 8848, defaultTTL}
}

// Want describes the wanted daemons.
type Want struct {
	SyncID uint8 // 1 to 255; with 0, the backup accepts the connections of every cluster

	// ManageSysctl allows the package to set backup_only to 0. Without it, no
	// backup daemon runs while backup_only is 1: see Problems.
	ManageSysctl bool

	Master, Backup netip.AddrPort // the groups and ports of the daemons
	MaxLen         uint16         // of the master's messages
}

const (
	loopback      = "lo"
	defaultTTL    = 1
	defaultMaxLen = 1472  // of a master, and the least that a backup gets by default
	maxDatagram   = 65507 // a backup silently drops a message that is longer than its buffer
)

// Daemon returns the wanted daemon of a role.
func (w Want) Daemon(r Role) Daemon {
	if r == Master {
		return Daemon{r, loopback, w.SyncID, w.MaxLen, w.Master.Addr(), w.Master.Port(), defaultTTL}
	}
	return Daemon{r, loopback, w.SyncID, maxDatagram, w.Backup.Addr(), w.Backup.Port(), defaultTTL}
}

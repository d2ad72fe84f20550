// Package pair recognizes a director whose VIPs another program moves: heartbeat, Pacemaker or keepalived.
// [MayBeStandby] guesses, so it chooses only the wording of a command, never an action or an exit status.
package pair

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/rights"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/doctor"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/realserver"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// ErrStandby replaces the advice to start ipvsd.service on a machine for which [MayBeStandby] is true.
var ErrStandby = fmt.Errorf("%w; this may be normal on a standby, where heartbeat or Pacemaker starts it at a failover; "+
	"ask the director that has the VIP, and if that is this one, see docs/migrating-from-ldirectord.md", api.ErrNoDaemon)

// MayBeStandby reports whether a cluster manager may be in charge of starting the daemon on this machine.
// A missing daemon is then no proof of a fault, and starting ipvsd.service could do harm. root is "/".
func MayBeStandby(root string) bool {
	manager := doctor.Sources{Proc: filepath.Join(root, "proc")}
	if !exists(root, config.DefaultFile) {
		if usesLdirectord(root) {
			return true
		}
		return !exists(root, realserver.DefaultRecord(root)) && manager.ClusterManagerRuns()
	}
	if isEnabled(root, "ipvsd") {
		return false
	}
	cfg := parse(filepath.Join(root, config.DefaultFile))
	if cfg != nil && cfg.Cluster != nil {
		return false
	}
	return leavesAddresses(cfg) || manager.ClusterManagerRuns()
}

// ActsAlone reports whether a running director leaves its VIPs to another program. It then has no cluster, so the next
// active director knows nothing of its drains.
func ActsAlone(st *status.Status) bool {
	if len(st.Addresses) > 0 {
		return st.Addresses[0].Unmanaged
	}
	return st.Config.Unmanaged // with firewall marks, the status has no address
}

// usesLdirectord reports whether ipvsd is the command ldirectord, or has run as that command.
func usesLdirectord(root string) bool {
	target, _ := os.Readlink(filepath.Join(root, "/usr/sbin/ldirectord")) // Debian's program is no link
	return strings.HasPrefix(filepath.Base(target), "ipvsd") || exists(root, "/var/lib/ipvsd-ldirectord")
}

func leavesAddresses(cfg *config.Config) bool {
	return cfg != nil && bool(cfg.Director.LeaveAddresses)
}

// parse reads a configuration with the rights of its author. It returns nil if the file is unreadable or has errors.
func parse(path string) (cfg *config.Config) {
	text, author, err := rights.ReadAsAuthor(path, safefile.ReadOptions{Limit: config.MaxFile})
	if err != nil {
		return nil
	}
	withIncludes := func() { cfg, _, _ = config.ParseText(path, text) }
	if author == nil {
		withIncludes()
	} else if rights.RunAs(author.Account, withIncludes) != nil {
		return nil
	}
	return cfg
}

func isEnabled(root, service string) bool {
	return exists(root, "/etc/systemd/system/multi-user.target.wants/"+service+".service")
}

func exists(root, path string) bool {
	_, err := os.Lstat(filepath.Join(root, path))
	return !os.IsNotExist(err)
}

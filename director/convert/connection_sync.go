package convert

import (
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert/emit"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// ipvsadmDefaults is the shell file that tells Debian's init script for ipvsadm which sync daemons to start.
const ipvsadmDefaults = "/etc/default/ipvsadm"

// DefaultSync writes [cluster.sync] for old files that lack their directive for connection sync. It stays on, unless the
// machine starts the kernel's sync daemons itself. ipvsd would replace them, and get no connections from the old director.
func (o Options) DefaultSync(cluster *emit.Table, directive string, notes *Notes, at Position) {
	if o.ReadProgram == nil {
		return
	}
	text, err := o.ReadProgram(ipvsadmDefaults, safefile.ReadOptions{Limit: config.MaxFile})
	if err != nil || !startsSyncDaemon(string(text)) { // most machines don't have the file
		return
	}
	why := "off, as there was no " + directive + ", and " + ipvsadmDefaults + " starts sync daemons"
	cluster.Table("sync").Set("enabled", false).Note(why)
	notes.Info(at, `connection sync is off, because it would replace the sync daemons of %s; `+
		`when all directors run ipvsd, write DAEMON="none" there, and enabled = true in [cluster.sync]`, ipvsadmDefaults)
}

// MixedFamilies is a reason to turn connection sync off.
const MixedFamilies = "the kernel can't sync connections while a real server has a different address family than its virtual service"

// TurnSyncOff writes [cluster.sync] for a file with MixedFamilies.
func TurnSyncOff(cluster *emit.Table, notes *Notes, at Position) {
	cluster.Table("sync").Set("enabled", false).Note(MixedFamilies)
	notes.Info(at, "connection sync is off, so each failover breaks the open connections: "+MixedFamilies)
}

// daemonAssignment matches the text before an assignment in its line, and the value.
var daemonAssignment = Pattern(`(?m)^([^#\n]*?)\bDAEMON=["']?([^"';\s]*)`)

// startsSyncDaemon reports whether DAEMON may name a daemon at the end of the file. An assignment that is indented
// or follows other text may depend on a condition, such as the host name, so it doesn't undo an earlier one.
func startsSyncDaemon(text string) (starts bool) {
	for _, m := range daemonAssignment().FindAllStringSubmatch(text, -1) {
		before, value := strings.TrimPrefix(m[1], "export "), m[2]
		switch {
		case value != "" && value != "none":
			starts = true
		case before == "":
			starts = false
		}
	}
	return starts
}

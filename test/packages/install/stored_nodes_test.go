package install

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/internal/stored"
)

// nodeArchive names the files that setup --persist of a release, such as "0.5", wrote beside a network software.
func nodeArchive(version, software string) string {
	return filepath.Join("nodes", version, software+".txt")
}

// setUpRelease is like setUp with direct routing. If the release isn't built, the node boots with its stored files.
func (n *rebootingNode) setUpRelease(release, software string) {
	n.t.Helper()
	if slices.Contains(builtSince("0.1"), release) {
		n.setUp(release, "dr")
		return
	}
	version := builds.Versions("0.1")[slices.Index(releases, release)]
	stored.Restore(n.t, nodeArchive(version, software), n.Path(""))
	n.install(newer)
	n.run("systemctl", "enable", "--no-reload", "web")
	n.reboot()
}

// TestStoredNodes wants the archives of each release, and writes them with -store. The tests of upgrades boot with them.
func TestStoredNodes(t *testing.T) {
	for _, version := range builds.Versions("0.1") {
		t.Run(version, func(t *testing.T) {
			for _, e := range routeEntries {
				if *stored.Writing {
					storeNode(bootNode(t, e.software, nil), version, e.name)
					continue
				}
				root := t.TempDir()
				stored.Restore(t, nodeArchive(version, e.name), root)
				if records, _ := filepath.Glob(root + "/var/lib/ipvsd*/realserver.json"); len(records) == 0 {
					t.Errorf("the files for %s lack the record", e.name)
				}
			}
		})
	}
}

func storeNode(n *rebootingNode, version, software string) {
	// A copy, because a unit would name the target of a link.
	n.run("cp", "--remove-destination", unpacked(builds.Released+builds.Commit(version)), "/usr/bin/ipvsd")
	n.change("touch /run/before")
	n.run("ipvsd", "realserver", "setup", "--persist", "--vip", nodeVIPs[0], "--vip", nodeVIPs[1])
	written := n.sh("root", `find /mnt /etc/systemd/system -path /mnt/var/log -prune -o \
		-newer /run/before \( -name '*ipvsd*' -prune -o ! -type d \) -print | sed s,^/mnt,, | sort`)
	stored.Save(n.t, nodeArchive(version, software), n.Path(""), strings.Fields(written)...)
	n.powerOff()
}

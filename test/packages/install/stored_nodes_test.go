package install

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/internal/stored"
	"github.com/ipvsd/ipvsd/test/lab"
)

// nodeArchive names the files that setup --persist of a release, such as "0.5", wrote beside a network software.
func nodeArchive(version, software string) string {
	return filepath.Join("nodes", version, software+".txt")
}

// setUpRelease is like setUp with direct routing. If the release isn't built, the node boots with its stored files.
func (n *rebootingNode) setUpRelease(release, software string) {
	n.t.Helper()
	if release == latest {
		n.setUp(release, "dr")
		return
	}
	index := slices.Index(releases, release)
	n.restore(nodeArchive(builds.Versions("0.1")[index], software))
	if index <= slices.Index(releases, ownEntries) {
		// With these files, networkd may add the VIPs after the web server has failed to bind to them.
		lab.Within(n.t, patience, "lo has the VIPs", func() bool { return n.onLoopback(nodeVIPs[0]) && n.onLoopback(nodeVIPs[1]) })
		n.run("systemctl", "restart", "web")
	}
}

// restore boots the node with this tree's binary and the files of an archive.
func (n *rebootingNode) restore(archive string) {
	n.t.Helper()
	stored.Restore(n.t, archive, n.Path(""))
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
					bootNode(t, e.software, nil).store(nodeArchive(version, e.name))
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

// TestStoredRetry: a release's setup --retry lasts over an upgrade, a reboot and the next setup.
func TestStoredRetry(t *testing.T) {
	for _, version := range builds.Versions("0.11") {
		t.Run(version, func(t *testing.T) {
			for name, software := range map[string]networkSoftware{"ifupdown": ifupdown, "networkd": networkd} {
				archive := nodeArchive(version, name+"-retry")
				if *stored.Writing {
					bootNode(t, software, nil).store(archive, "--retry", "81")
					continue
				}
				runRow(t, name, []string{"networkd"}, func(t *testing.T) {
					n := bootNode(t, software, nil)
					n.restore(archive)
					n.expectRetry("with the old files", true)
					n.run("ipvsd", "realserver", "setup")
					n.expectRetry("after the next setup", true)
					n.tearDown()
				})
			}
		})
	}
}

// store saves the files that setup --persist of the latest release writes with these further flags.
func (n *rebootingNode) store(archive string, flags ...string) {
	// A copy, because a unit would name the target of a link.
	n.run("cp", "--remove-destination", unpacked(latest), "/usr/bin/ipvsd")
	n.change("touch /run/before")
	n.run(append([]string{"ipvsd", "realserver", "setup", "--persist", "--vip", nodeVIPs[0], "--vip", nodeVIPs[1]}, flags...)...)
	written := n.sh("root", `find /mnt /etc/systemd/system -path /mnt/var/log -prune -o \
		-newer /run/before \( -name '*ipvsd*' -prune -o ! -type d \) -print | sed s,^/mnt,, | sort`)
	stored.Save(n.t, archive, n.Path(""), strings.Fields(written)...)
	n.powerOff()
}

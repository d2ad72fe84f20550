package install

import (
	"os"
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

// hasArchive is false for a release that wrote the same files as the one before it; see test/releases/store.
func hasArchive(version, software string) bool {
	_, err := os.Stat(filepath.Join("testdata", nodeArchive(version, software)))
	return err == nil
}

// archiveOf returns the archive with a release's files, which may be that of an earlier one.
func archiveOf(version, software string) string {
	all := builds.Versions("0.1")
	i := slices.Index(all, version)
	for i > 0 && !hasArchive(all[i], software) {
		i--
	}
	return nodeArchive(all[i], software)
}

// differingVersions returns the release first, and the later ones whose files differ. With -store, it returns all.
func differingVersions(first, software string) []string {
	return slices.DeleteFunc(builds.Versions(first), func(version string) bool {
		return !*stored.Writing && version != first && !hasArchive(version, software)
	})
}

// differingReleases returns the package versions of differingVersions, and the latest, whose own binary runs.
func differingReleases(first, software string) (list []string) {
	for _, version := range differingVersions(first, software) {
		list = append(list, builds.Released+builds.Commit(version))
	}
	return slices.Compact(append(list, latest))
}

// setUpRelease is like setUp with direct routing. If the release isn't built, the node boots with its stored files.
func (n *rebootingNode) setUpRelease(release, software string) {
	n.t.Helper()
	if release == latest {
		n.setUp(release, "dr")
		return
	}
	index := slices.Index(releases, release)
	n.restore(archiveOf(builds.Versions("0.1")[index], software))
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

// TestStoredNodes opens the files of each release, and writes them with -store. The tests of upgrades boot with them.
func TestStoredNodes(t *testing.T) {
	for _, version := range builds.Versions("0.1") {
		t.Run(version, func(t *testing.T) {
			for _, e := range routeEntries {
				if *stored.Writing {
					bootNode(t, e.software, nil).store(nodeArchive(version, e.name))
					continue
				}
				root := t.TempDir()
				stored.Restore(t, archiveOf(version, e.name), root)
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
				switch {
				case *stored.Writing:
					bootNode(t, software, nil).store(archive, "--retry", "81")
				case version == "0.11" || hasArchive(version, name+"-retry"):
					runRow(t, name, []string{"networkd"}, func(t *testing.T) {
						bootNode(t, software, nil).upgradeRetry(archive)
					})
				}
			}
		})
	}
}

func (n *rebootingNode) upgradeRetry(archive string) {
	n.restore(archive)
	n.expectRetry("with the old files", true)
	n.run("ipvsd", "realserver", "setup")
	n.expectRetry("after the next setup", true)
	n.tearDown()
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

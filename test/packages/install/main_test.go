package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The versions of the packages, and the folder that holds them.
const (
	older     = builds.Older
	newer     = builds.Newer
	folderVar = "IPVSD_PACKAGES"
)

// The versions of the releases' packages.
var (
	ownEntries = builds.Released + builds.Commit("0.5") // the last that wrote the VIPs into a node's network configuration
	lateVIPs   = builds.Released + builds.Commit("0.6") // it added a node's VIPs only after the routes and stanzas
	ipv6Clash  = builds.Released + builds.Commit("0.7") // its hooks let a stanza fail whose script added an IPv6 VIP
	latest     = builds.Released + builds.Previous()    // the only one that the tests build
	releases   = releasesSince("0.1")
)

// releasesSince returns the package versions of a release and of all later ones.
func releasesSince(first string) (versions []string) {
	for _, version := range builds.Versions(first) {
		versions = append(versions, builds.Released+builds.Commit(version))
	}
	return versions
}

func TestMain(m *testing.M) {
	long := []string{"TestOverLdirectord", "TestStalePIDFile", "TestRights", "TestRepository", "TestNeedrestart"}
	lab.Suite{Prepare: buildPackages, Separate: true, Long: long, Rest: "make test-install"}.Main(m)
}

// buildPackages builds them outside of the lab, where the Go tool is quick, unless the environment names their folder.
func buildPackages(dir string) error {
	if os.Getenv(folderVar) != "" {
		return nil
	}
	if err := builds.Packages(dir, latest, older, newer); err != nil {
		return err
	}
	for _, version := range []string{latest, newer} {
		if out, err := exec.Command("dpkg-deb", "-x", builds.Deb(dir, version), filepath.Join(dir, version)).CombinedOutput(); err != nil {
			return fmt.Errorf("unpack %s: %v\n%s", version, err, out)
		}
	}
	if out, err := exec.Command("sh", "testdata/repack-ldirectord.sh", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("repack Debian's ldirectord: %v\n%s", err, out)
	}
	if out, err := exec.Command("bash", "testdata/go-install.sh", dir, newer).CombinedOutput(); err != nil {
		return fmt.Errorf("go install: %v\n%s", err, out)
	}
	// ifupdown2 can't be installed beside ifupdown.
	const unpack = `cd "$0"; apt-get -qq -o APT::Sandbox::User=root download ifupdown2; dpkg -x ifupdown2_*.deb ifupdown2; rm ifupdown2_*.deb`
	if out, err := exec.Command("sh", "-ec", unpack, dir).CombinedOutput(); err != nil {
		return fmt.Errorf("download ifupdown2; apt-get update may help: %v\n%s", err, out)
	}
	if out, err := exec.Command("sh", "testdata/unpack-networkmanager.sh", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("download NetworkManager; apt-get update may help: %v\n%s", err, out)
	}
	return os.Setenv(folderVar, dir)
}

// unpacked returns the path of a version's binary.
func unpacked(version string) string {
	return filepath.Join(os.Getenv(folderVar), version, "usr/bin/ipvsd")
}

func deb(version string) string { return builds.Deb(os.Getenv(folderVar), version) }

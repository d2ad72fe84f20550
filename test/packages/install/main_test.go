package install

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// stickyCommit is the last release whose /etc/ipvsd the group ipvsd could write to.
const stickyCommit = "261810f"

// pidFileCommit is the last release whose ipvsd-ldirectord believed any process that a pid file named.
const pidFileCommit = "146d8e9"

// The versions of the packages, and the folder that holds them.
const (
	sticky    = "0.0.0"   // of stickyCommit
	credulous = "0.0.0.1" // of pidFileCommit; the others are of this tree
	older     = "0.0.1"
	newer     = "0.0.2"
	folderVar = "IPVSD_PACKAGES"
)

func TestMain(m *testing.M) {
	lab.MaybeInit() // the lab kernel starts this binary with flags of its own
	flag.Parse()
	if testing.Short() {
		fmt.Println("skipped: make test-long installs the packages")
		return
	}
	lab.Suite{Prepare: buildPackages}.Main(m)
}

// buildPackages builds them outside of the lab, where the Go tool is quick, unless the environment names their folder.
func buildPackages(dir string) error {
	// dpkg must not write to the disk of the machine that runs the tests, so namespaces of this kernel won't do.
	if err := os.Setenv("IPVSD_LAB_WAY", "uml"); err != nil || os.Getenv(folderVar) != "" {
		return err
	}
	trees := map[string]string{older: "../../..", newer: "../../.."}
	for v, commit := range map[string]string{sticky: stickyCommit, credulous: pidFileCommit} {
		trees[v] = filepath.Join(dir, commit)
		defer os.RemoveAll(trees[v])
		const unpack = `mkdir "$2" && git -C ../../.. archive "$1" | tar -xC "$2"`
		if out, err := exec.Command("bash", "-o", "pipefail", "-c", unpack, "bash", commit, trees[v]).CombinedOutput(); err != nil {
			return fmt.Errorf("the upgrade test needs commit %s; get it with git fetch --unshallow: %v\n%s", commit, err, out)
		}
	}
	for v, tree := range trees {
		cmd := exec.Command(tree+"/deploy/package", dir, runtime.GOARCH)
		cmd.Env = append(os.Environ(), "GO=go", "VERSION="+v, "LDFLAGS=-s -w -X main.version="+v)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("deploy/package: %v\n%s", err, out)
		}
	}
	if out, err := exec.Command("sh", "testdata/repack-ldirectord.sh", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("repack Debian's ldirectord: %v\n%s", err, out)
	}
	if out, err := exec.Command("bash", "testdata/go-install.sh", dir, newer).CombinedOutput(); err != nil {
		return fmt.Errorf("go install: %v\n%s", err, out)
	}
	return os.Setenv(folderVar, dir)
}

func deb(version string) string {
	return filepath.Join(os.Getenv(folderVar), "ipvsd_"+version+"-1_"+runtime.GOARCH+".deb")
}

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

// The versions of the two packages, and the folder that holds them.
const (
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

// buildPackages builds both outside of the lab, where the Go tool is quick.
func buildPackages(dir string) error {
	for _, v := range []string{older, newer} {
		cmd := exec.Command("../../../deploy/package", dir, runtime.GOARCH)
		cmd.Env = append(os.Environ(), "GO=go", "VERSION="+v, "LDFLAGS=-s -w -X main.version="+v)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("deploy/package: %v\n%s", err, out)
		}
	}
	os.Setenv(folderVar, dir)
	// dpkg must not write to the disk of the machine that runs the tests, so namespaces of this kernel won't do.
	return os.Setenv("IPVSD_LAB_WAY", "uml")
}

func deb(version string) string {
	return filepath.Join(os.Getenv(folderVar), "ipvsd_"+version+"-1_"+runtime.GOARCH+".deb")
}

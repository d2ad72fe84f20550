package ansible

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

// The versions of the packages, and the variable with the folder that holds them.
const (
	older     = "0.0.1"
	newer     = "0.0.2"
	folderVar = "IPVSD_PACKAGES"
)

func TestMain(m *testing.M) {
	lab.MaybeInit() // the lab kernel starts this binary with flags of its own
	flag.Parse()
	if testing.Short() {
		fmt.Println("skipped: make test-long runs the playbooks")
		return
	}
	lab.Suite{Prepare: prepare, Separate: true}.Main(m)
}

// prepare builds the packages outside of the lab, where the Go tool is quick.
func prepare(dir string) error {
	for _, v := range []string{older, newer} {
		cmd := exec.Command("../../deploy/package", dir, runtime.GOARCH)
		cmd.Env = append(os.Environ(), "GO=go", "VERSION="+v, "LDFLAGS=-s -w -X main.version="+v)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("deploy/package: %v\n%s", err, out)
		}
	}
	os.Setenv(folderVar, dir)
	cmd := exec.Command("../../deploy/repository", repository(), deb(newer))
	cmd.Env = append(os.Environ(), "SIGNING_KEY=", "XDG_DATA_HOME="+dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("deploy/repository: %v\n%s", err, out)
	}
	// apt must not write to the disk of the machine that runs the tests, so namespaces of this kernel won't do.
	return os.Setenv("IPVSD_LAB_WAY", "uml")
}

func deb(version string) string {
	return filepath.Join(os.Getenv(folderVar), "ipvsd_"+version+"-1_"+runtime.GOARCH+".deb")
}

// repository returns the folder of an apt repository with the newer package.
func repository() string { return filepath.Join(os.Getenv(folderVar), "repository") }

package ansible

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The versions of the packages, and the variable with the folder that holds them.
const (
	older     = builds.Older
	newer     = builds.Newer
	folderVar = "IPVSD_PACKAGES"
)

func TestMain(m *testing.M) {
	lab.Suite{Prepare: prepare, Separate: true, Long: []string{"TestRoles", "TestRollingUpdate"}, Rest: "make test-ansible"}.Main(m)
}

// prepare builds the packages outside of the lab, where the Go tool is quick.
func prepare(dir string) error {
	if err := builds.Packages(dir, older, newer); err != nil {
		return err
	}
	os.Setenv(folderVar, dir)
	cmd := exec.Command("../../deploy/repository", repository(), deb(newer))
	cmd.Env = append(os.Environ(), "SIGNING_KEY=", "XDG_DATA_HOME="+dir)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("deploy/repository: %v\n%s", err, out)
	}
	return nil
}

func deb(version string) string { return builds.Deb(os.Getenv(folderVar), version) }

// repository returns the folder of an apt repository with the newer package.
func repository() string { return filepath.Join(os.Getenv(folderVar), "repository") }

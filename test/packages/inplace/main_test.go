package inplace

import (
	"os"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/lab"
)

// folderVar names the folder with the packages.
const folderVar = "IPVSD_PACKAGES"

func TestMain(m *testing.M) {
	long := []string{"TestRebootsWithPacemaker", "TestPacemaker", "TestRebootsWithHeartbeat", "TestRebootsWithKeepalived", "TestHeartbeatDropIn"}
	lab.Suite{Prepare: buildPackages, Separate: true, Long: long, Rest: "make test-switch-all"}.Main(m)
}

func buildPackages(dir string) error {
	if os.Getenv(folderVar) != "" {
		return nil
	}
	if err := builds.Packages(dir, builds.Newer); err != nil {
		return err
	}
	return os.Setenv(folderVar, dir)
}

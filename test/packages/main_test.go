package packages

import (
	"flag"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() || !lab.Requested() {
		lab.LeaveOut(m, "these tests need more packages. -run selects any test, and this runs all: make test-lintian")
	}
	m.Run()
}

// Package failover has the scenarios for planned moves of a VIP, and the guards around them.
package failover

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) { scenario.Main(m, lab.Suite{}) }

// Package deaths has the scenarios for real servers that die or restart between two checks.
package deaths

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) { scenario.Main(m, lab.Suite{}) }

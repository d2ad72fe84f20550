// Package checks has the scenarios for health checks, and the weights that follow from them.
package checks

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) { scenario.Main(m, lab.Suite{Long: []string{"TestLargeTable"}}) }

// Package reload has the scenarios for a running director whose file, real servers or kernel change.
package reload

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) { scenario.Main(m, lab.Suite{Long: []string{"TestAnyValue"}}) }

package cluster

import (
	"testing"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// planned are the reasons that the next holder may give after a planned failover.
var planned = []core.Code{core.HandedOver, core.HolderLeft, core.HolderGone}

// startTwo starts a tutorial's cluster with traffic.
func startTwo(t *testing.T, more string) *scenario.Trial {
	t.Helper()
	tr := scenario.NewTrial(farm.NewCluster(t, 2))
	tr.StartAll(more)
	tr.TutorialTraffic()
	return tr
}

// Package monitoring has the scenarios for status, logs, metrics, alerts and notices.
package monitoring

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestMain(m *testing.M) {
	scenario.Main(m, lab.Suite{
		Long:     []string{"TestAlertmanager"},
		Nftables: []string{"TestPeopleReadPortsOfMark", "TestReloadRefusesTakenMark"},
	})
}

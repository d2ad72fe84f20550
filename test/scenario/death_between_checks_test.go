package scenario

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestDeathBetweenChecks has the default settings.
func TestDeathBetweenChecks(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	f.StartReady(scenario.PairFile(`scheduler = "rr"`+"\n"+scenario.Rarely, false))
	scenario.KillAndCut(t, f, webs, "http://192.168.0.105/")

	out, code := f.Try("explain", "-c", f.Config(), "192.168.0.101")
	scenario.Told(t, "the story", out, code,
		`192\.168\.0\.101:80 of web accepts no connections, noticed by the passive health check: no answer to 24 attempts.*weight 1 to 0`,
		`192\.168\.0\.101:80 of web accepts connections again; weight 0 to 1`)
	if log := f.Proc.Output(); strings.Contains(log, "real server is down") || strings.Contains(log, "virtual service is") {
		t.Errorf("a verdict without a check:\n%s", log)
	}
}

package deaths

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// visitAfterCheck returns a second after a check of web1, with traffic and a full budget.
func visitAfterCheck(f *farm.Farm, file string) *lab.Load {
	f.StartReady(file)
	time.Sleep(32 * time.Second)
	for checks := f.Webs[0].Requests(); f.Webs[0].Requests() == checks; {
		time.Sleep(100 * time.Millisecond)
	}
	load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(50*time.Millisecond))
	time.Sleep(time.Second)
	return load
}

func restart(web *lab.Web, takes time.Duration) {
	web.Close()
	time.Sleep(takes)
	web.Reopen()
}

// TestQuickRestartHasNoSlowStart: a slow start would bring in the backup, and overload the others in a rolling restart.
func TestQuickRestartHasNoSlowStart(t *testing.T) {
	f, webs := farm.NewDR(t, 3)
	file := scenario.PairFile("scheduler = \"wrr\"\nslow_start = \"60s\"\nmin_up = 2\ncheck = { type = \"http\", fall = 2 }", false)
	load := visitAfterCheck(f, strings.Replace(file, " }]", ` }, { address = "`+scenario.Web3+`", tier = 2 }]`, 1))
	for _, web := range webs[:2] {
		restart(web, 700*time.Millisecond)
		time.Sleep(2 * time.Second)
		if !farm.HasLines(f.Table(), scenario.RealLine(scenario.Web1, 100), scenario.RealLine(scenario.Web2, 100)) {
			t.Errorf("after the restart of %s, want full weights:\n%s", web.Name, f.Table())
		}
	}
	if got := load.Stop().Servers[webs[2].Name].Count; got > 0 {
		t.Errorf("the backup got %d requests, want none", got)
	}
	scenario.Says(t, f.Proc.Output(), scenario.Unresponsive)
}

// TestPortOpensBeforeApplication has frequent checks. Quick retests would readmit the server while it answers 503.
func TestPortOpensBeforeApplication(t *testing.T) {
	f, webs := farm.NewDR(t, 2)
	load := visitAfterCheck(f, scenario.PairFile("scheduler = \"rr\"\ncheck = { type = \"http\", interval = \"5s\", fall = 3 }", false))
	webs[0].Page("/", http.StatusServiceUnavailable, "loading")
	restart(webs[0], 2*time.Second)
	time.Sleep(2500 * time.Millisecond)
	webs[0].Page("/", http.StatusOK, webs[0].Name)
	awaitServer(t, load, "web1", 6*time.Second)
	if report := load.Stop(); len(report.Failed) > 5 {
		t.Errorf("want at most 5 failed requests: %v", report)
	}
}

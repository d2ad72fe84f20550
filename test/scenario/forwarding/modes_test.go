package forwarding

import (
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestTutorial takes the tutorial's farm through its life, by every forwarding
// method and both families: spread, death, broken page, fallback, return.
func TestTutorial(t *testing.T) { scenario.EachMode(t, false, tutorialLife) }

func TestTutorialOtherFamily(t *testing.T) {
	scenario.EachMode(t, true, tutorialLife)
}

func tutorialLife(t *testing.T, method string, ipv6 bool) {
	f := farm.New(t, 2)
	vip := farm.VIP4
	if ipv6 {
		vip = farm.VIP6
	}
	webs := f.StartWebs()
	switch method {
	case "nat":
		f.RouteForNAT()
	default:
		f.SetUpNodes(method, vip)
	}
	sorry := f.Host.Web(":80", "sorry")
	f.StartReady(scenario.TutorialFile(method, ipv6))

	load := f.Client.Load("http://" + scenario.Target(vip, 80) + "/")
	spread := func(names ...string) {
		t.Helper()
		from := time.Now()
		ok := load.WaitFor(func(r lab.Report) bool {
			for _, n := range names {
				if r.Servers[n].Count < 10 || r.Servers[n].Last.Before(from.Add(500*time.Millisecond)) {
					return false
				}
			}
			for n, s := range r.Servers {
				if !slices.Contains(names, n) && s.Last.After(from) {
					return false
				}
			}
			return true
		}, 5*time.Second)
		if !ok {
			t.Fatalf("want answers of %v only: %v\n%s", names, load.Report(), f.Table())
		}
	}
	spread("web1", "web2")

	// Death: out within the interval and the check's own time, in again after.
	webs[0].Close()
	f.AwaitState("web", f.Node(0, ipv6), status.StateDown)
	// The check that was under way when it died may have been cut off first.
	f.Await("weight 0: connection refused", func(s status.Status) bool {
		r := farm.FindReal(s, "web", f.Node(0, ipv6))
		return r.Weight == 0 && r.Reason == "connection refused"
	})
	spread("web2")
	webs[0].Reopen()
	f.AwaitState("web", f.Node(0, ipv6), status.StateUp)
	spread("web1", "web2")

	// A broken page, with the server alive.
	webs[1].Page(farm.TestPage, 200, "Wartung\n")
	f.AwaitState("web", f.Node(1, ipv6), status.StateDown)
	if r := farm.FindReal(f.Status(), "web", f.Node(1, ipv6)); r.Reason != `body lacks "Test Page"` {
		t.Errorf("broken page: reason %q", r.Reason)
	}
	spread("web1")

	// Nobody left: the fallback has the traffic, and only as long.
	webs[0].Page(farm.TestPage, 503, "no")
	f.AwaitState("web", f.Node(0, ipv6), status.StateDown)
	if r := farm.FindReal(f.Status(), "web", f.Node(0, ipv6)); r.Reason != "status 503" {
		t.Errorf("error page: reason %q", r.Reason)
	}
	spread("sorry")
	webs[0].Page(farm.TestPage, 200, farm.TestBody)
	webs[1].Page(farm.TestPage, 200, farm.TestBody)
	f.AwaitState("web", f.Node(0, ipv6), status.StateUp)
	f.AwaitState("web", f.Node(1, ipv6), status.StateUp)
	spread("web1", "web2")

	// Only the dead server's share may have failed, until its check saw it.
	r := load.Stop()
	for _, failure := range r.Failed {
		if failure.Err == nil {
			t.Errorf("a bad answer at %v from %s", failure.Time, failure.Server)
		}
	}
	const limit = 60 // half of the 100 requests in an interval of 2 s, and some
	if len(r.Failed) > limit {
		t.Errorf("%d failed requests, want at most %d: %v", len(r.Failed), limit, r)
	}
	if sorry.Requests() == 0 {
		t.Error("the fallback saw no request")
	}
}

package lab_test

import (
	"fmt"
	"math"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// newSite has a director with round robin, and two real servers.
func newSite(t *testing.T, forward string) (_ *lab.Site, director *lab.Host, servers []*lab.Host) {
	n := lab.New(t)
	router := n.Host("router", "192.0.2.1/24")
	director = n.Host("director", "192.0.2.10/24", "192.0.2.100/32")
	director.Route("default", "192.0.2.1")
	director.Run("ipvsadm", "-A", "-t", "192.0.2.100:80", "-s", "rr")
	config := lab.SiteConfig{VIP: netip.MustParseAddrPort("192.0.2.100:80"), Seed: 1}
	method := "-g"
	if forward == "nat" {
		method, config.Gateway = "-m", netip.MustParseAddr("192.0.2.10")
		director.SetSysctl("net.ipv4.ip_forward", "1")
	}
	for i := range 2 {
		addr := fmt.Sprint("192.0.2.", 11+i)
		config.Servers = append(config.Servers, n.Host(fmt.Sprint("web", i+1), addr+"/24"))
		director.Run("ipvsadm", "-a", "-t", "192.0.2.100:80", "-r", addr, method)
	}
	return router.Site(config), director, config.Servers
}

func expectNear(t *testing.T, what string, got int, want float64) {
	t.Helper()
	if math.Abs(float64(got)-want) > 4*math.Sqrt(want) { // four standard deviations
		t.Errorf("%s: got %d, want about %.0f", what, got, want)
	}
}

// The states in the kernel's table show the shares. With dr, the director doesn't see the servers' resets.
func TestSiteShares(t *testing.T) {
	for forward, percents := range map[string]map[string]float64{
		"dr":  {"SYN_RECV": 3, "ESTABLISHED": 6},
		"nat": {"SYN_RECV": 3, "ESTABLISHED": 1.5}, // with the streams
	} {
		t.Run(forward, func(t *testing.T) {
			site, director, _ := newSite(t, forward)
			site.SetRate(1500)
			time.Sleep(2 * time.Second)
			site.SetRate(0)
			time.Sleep(16 * time.Second)

			r := site.Report()
			expectNear(t, "connections", r.Connections, 2*1500*0.97)
			if accepted := r.Accepted["web1"] + r.Accepted["web2"]; accepted != r.Connections {
				t.Errorf("the servers accepted %d connections, want %d", accepted, r.Connections)
			}
			if len(r.Failed)+r.Slow > 0 {
				t.Errorf("%d requests failed and %d were slow, want none", len(r.Failed), r.Slow)
			}
			list := director.Run("cat", "/proc/net/ip_vs_conn")
			for state, percent := range percents {
				expectNear(t, state, strings.Count(list, state), 2*1500*percent/100)
			}
		})
	}
}

func TestSiteWithFailedServer(t *testing.T) {
	for _, forward := range []string{"dr", "nat"} {
		for name, state := range map[string]lab.ServerState{"refusing": lab.Refusing, "silent": lab.Silent} {
			t.Run(forward+"-"+name, func(t *testing.T) {
				site, _, servers := newSite(t, forward)
				site.SetServer(servers[0], state)
				site.Rush(1000)
				time.Sleep(lab.SitePatience + time.Second)

				r := site.Report()
				expectNear(t, "failed requests", len(r.Failed), float64(r.Connections)/2)
				if got := len(r.Failed) + r.Answered; got != r.Connections {
					t.Errorf("%d requests have ended, want %d", got, r.Connections)
				}
				for _, f := range r.Failed {
					if f.Server != "web1" || f.Open {
						t.Fatalf("got the failure %+v, want a new connection at web1", f)
					}
				}
			})
		}
	}
}

func TestSiteLosesOpenConnections(t *testing.T) {
	site, _, servers := newSite(t, "dr")
	site.Rush(1000)
	time.Sleep(50 * time.Millisecond) // all have sent their SYN, and most wait for the page
	site.SetServer(servers[0], lab.Silent)
	time.Sleep(lab.SitePatience + time.Second)
	failed := site.Report().Failed
	if len(failed) == 0 {
		t.Fatal("no request has failed")
	}
	for _, f := range failed {
		if !f.Open {
			t.Fatalf("got the failure %+v, want one on an open connection", f)
		}
	}
}

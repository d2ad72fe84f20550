package realserver

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// newRetryFarm starts a director and two real servers with --retry. The keys belong to the virtual service.
func newRetryFarm(t *testing.T, keys string) (*farm.Farm, []*lab.Web) {
	f := farm.New(t, 2)
	webs := f.StartWebs()
	for _, h := range f.Nodes {
		farm.IsolateRecord(h)
		setUpBothVIPs(h, "--retry", "80")
	}
	f.Host.AddAddr("eth0", farm.VIP4+"/32")
	f.StartReady(retryService + keys)
	for i := range webs {
		f.AwaitState("web", f.Node(i, false), status.StateUp)
	}
	return f, webs
}

const retryService = `[[virtual]]
name = "web"
address = "192.168.0.105:80"
scheduler = "rr"
real = ["192.168.0.101", "192.168.0.102"]
`

func patientLoad(client *lab.Host) *lab.Load {
	return client.Load("http://"+farm.VIP4, lab.Every(100*time.Millisecond), lab.Deadline(20*time.Second))
}

// TestRetryRestartsAndCrash: without a drain, each server restarts, and then one crashes.
func TestRetryRestartsAndCrash(t *testing.T) {
	f, webs := newRetryFarm(t, "")
	time.Sleep(35 * time.Second) // until the director may make test connections
	load := patientLoad(f.Client)
	time.Sleep(2050 * time.Millisecond) // between two requests
	for _, web := range webs {
		web.Close()
		time.Sleep(2 * time.Second)
		web.Reopen()
		time.Sleep(3 * time.Second)
	}
	time.Sleep(25 * time.Second)
	webs[0].Close()
	time.Sleep(5 * time.Second)
	if r := load.Stop(); len(r.Failed) > 0 {
		t.Errorf("got %v, want no failed request", r)
	}
}

// TestRetryOnDirectors: the real servers are also the directors. No other server could answer a port without a service.
func TestRetryOnDirectors(t *testing.T) {
	c := farm.NewCluster(t, 2)
	var webs []*lab.Web
	for _, d := range c.Directors {
		farm.IsolateRecord(d.Host)
		setUpBothVIPs(d.Host, "--retry", "80")
		webs = append(webs, d.Host.Web(":80", d.Name))
	}
	c.StartServices(`[[virtual]]
name = "web"
address = "192.168.0.105:80"
scheduler = "rr"
real = ["192.168.0.111", "192.168.0.112"]
`)
	time.Sleep(35 * time.Second)
	for _, port := range []int{443, 113} {
		expect(t, c.Client, refused, port, farm.VIP4)
	}
	c.Directors[0].Must("failover")
	c.AwaitHolder(c.Directors[1].Name)
	time.Sleep(5 * time.Second)

	load := patientLoad(c.Client)
	time.Sleep(1050 * time.Millisecond)
	for _, web := range webs {
		web.Close()
		time.Sleep(2 * time.Second)
		web.Reopen()
		time.Sleep(3 * time.Second)
	}
	if r := load.Stop(); len(r.Failed) > 0 {
		t.Errorf("got %v, want no failed request", r)
	}
	c.Directors[0].Stop()
	webs[0].Close()
	c.Client.Route(farm.VIP4+"/32", "192.168.0.111")
	c.Directors[0].Host.ForgetIPVS()
	expect(t, c.Client, waits, 80, farm.VIP4) // a director that stops leaves the filter
}

// TestRetryWhenAllAreDown has the cases of docs/forwarding.md whose result doesn't depend on the order of the checks.
// The clients arrive right after all programs have died.
func TestRetryWhenAllAreDown(t *testing.T) {
	const (
		sorry    = "fallback = { address = \"127.0.0.1:80\" }\n"
		failOpen = "fail_open = { percent = 50, within = \"30s\", hold = \"10m\" }\n"
		vipCheck = "check = { type = \"connect\", path = \"vip\" }\n"
		sticky   = "persistence = \"5m\"\n" // turns passive checks off
	)
	for _, c := range []struct {
		name, keys string
		want       error // nil: the sorry server answers
	}{
		{"plain", "", syscall.ECONNREFUSED},
		{"sorry server", sorry, nil},
		{"fail_open", sorry + failOpen + sticky, nil},
		{"check through the VIP", sorry + vipCheck, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			f, webs := newRetryFarm(t, c.keys)
			f.Host.Web(":80", "sorry")
			f.Host.SetSysctl("net.ipv4.icmp_ratelimit", "0") // IPVS refuses with ICMP, and all requests have one address
			time.Sleep(35 * time.Second)
			for _, web := range webs {
				web.Close()
			}
			load := f.Client.Load("http://"+farm.VIP4, lab.Every(200*time.Millisecond), lab.Deadline(40*time.Second))
			time.Sleep(3 * time.Second)
			r := load.Stop()
			if c.want != nil && r.OK > 0 {
				t.Errorf("got %v, want no answer", r)
			}
			for _, failure := range r.Failed {
				if !errors.Is(failure.Err, c.want) {
					t.Fatalf("got %v, want %v", failure.Err, c.want)
				}
			}
		})
	}
}

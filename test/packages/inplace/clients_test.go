package inplace

import (
	"fmt"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// clients are what must not notice the switch.
type clients struct {
	farm   *farm
	loads  []*lab.Load // a request fails after just under a second
	busy   []*lab.Hold
	idle   []*lab.Resting
	sticky []stickyClient
}

type stickyClient struct {
	*lab.Host
	server string
}

func (f *farm) startClients() *clients {
	c := &clients{farm: f}
	tenASecond := lab.Every(100 * time.Millisecond)
	c.loads = append(c.loads, f.client.Load("http://"+vip+"/", tenASecond))
	if f.ipv6 {
		c.loads = append(c.loads, f.client.Load("http://["+vip6+"]/", tenASecond))
	}
	for range 4 {
		c.busy = append(c.busy, f.client.Hold("tcp", fmt.Sprint(vip, ":", busyPort), 200*time.Millisecond))
	}
	c.openIdle()
	for i := range 4 {
		h := f.net.Host(fmt.Sprint("sticky", i), fmt.Sprintf("192.0.2.%d/24", 21+i))
		c.sticky = append(c.sticky, stickyClient{h, c.askSticky(h)})
	}
	// Clients of one server ask in a row from now on. So round robin would move one of them if their sessions were lost.
	c.sticky[1], c.sticky[2] = c.sticky[2], c.sticky[1]
	if c.sticky[0].server != c.sticky[1].server || c.sticky[1].server == c.sticky[2].server {
		f.t.Fatalf("round robin didn't alternate between the real servers: %v", c.sticky)
	}
	return c
}

// openIdle opens connections that send nothing until the end.
func (c *clients) openIdle() {
	c.idle = append(c.idle, c.farm.client.Rest(2, fmt.Sprint(vip, ":", idlePort)))
}

func (c *clients) askSticky(h *lab.Host) string {
	c.farm.t.Helper()
	server, err := h.Get(fmt.Sprintf("http://%s:%d/", vip, stickyPort), 950*time.Millisecond)
	if err != nil {
		c.farm.t.Errorf("%s: %v", h.Name, err)
	}
	return server
}

// wantUnharmed ends the test at the first loss.
func (c *clients) wantUnharmed(when string) {
	t := c.farm.t
	t.Helper()
	for _, load := range c.loads {
		if r := load.Report(); len(r.Failed) > 0 || r.OK == 0 {
			t.Errorf("%s: requests: %v", when, r)
		}
	}
	for _, hold := range c.busy {
		if r := hold.Report(); r.Broken != nil || r.Silence >= time.Second {
			t.Errorf("%s: a busy connection: %v", when, r)
		}
	}
	for _, s := range c.sticky {
		if server := c.askSticky(s.Host); server != s.server {
			t.Errorf("%s: %s has moved from %q to %q", when, s.Name, s.server, server)
		}
	}
	if t.Failed() {
		t.FailNow()
	}
}

func (c *clients) stop() {
	t := c.farm.t
	for i, idle := range c.idle {
		if broken, all := idle.Broken(); broken > 0 {
			t.Errorf("idle connections, set %d: %d of %d broke", i, broken, all)
		}
	}
	for _, load := range c.loads {
		t.Log(load.Stop())
	}
	c.wantUnharmed("at the end")
	for _, hold := range c.busy {
		t.Log(hold.Stop())
	}
}

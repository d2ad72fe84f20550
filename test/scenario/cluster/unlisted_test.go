package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestDisableUnlisted runs disable on the standby, for one of two servers that serve although the list has replaced them.
func TestDisableUnlisted(t *testing.T) {
	c := farm.NewCluster(t, 2)
	const both = `"192.168.0.101:80", "192.168.0.102:80"`
	list := func(targets string) {
		for _, d := range c.Directors {
			d.Save("list.json", `[{"targets": [`+targets+`]}]`)
		}
		time.Sleep(4 * time.Second)
	}
	wantServers := func(want int) {
		t.Helper()
		load := c.Client.Load("http://"+farm.VIP4, lab.Every(100*time.Millisecond))
		time.Sleep(time.Second)
		if r := load.Stop(); len(r.Servers) != want || len(r.Failed) > 0 {
			t.Fatalf("got %v, want answers of %d servers", r, want)
		}
	}
	list(both)
	c.StartWith(func(i int) string {
		keys := fmt.Sprintf("scheduler = \"rr\"\ndiscover = { file = %q }", c.Directors[i].Path("list.json"))
		return c.Head(i, farm.Witnessed) + farm.WebFile(keys)
	})
	list(`"192.168.0.201:80", "192.168.0.202:80"`)
	time.Sleep(10 * time.Second)
	wantServers(2)

	t.Log(c.Directors[1].Must("disable", "192.168.0.102"))
	wantServers(1)

	t.Log("after removal_grace, the address is free for another server")
	time.Sleep(time.Minute)
	list(both)
	wantServers(2)

	t.Log("an enable ends the hold while the server is not listed")
	list(`"192.168.0.201:80", "192.168.0.202:80"`)
	c.Directors[1].Must("disable", "192.168.0.102")
	c.Directors[1].Must("enable", "192.168.0.102")
	list(both)
	wantServers(2)
}

// TestHoldOfServerNeverSeen: a director is stopped for the whole time in which a held server is listed, and then takes over.
func TestHoldOfServerNeverSeen(t *testing.T) {
	c := farm.NewCluster(t, 2)
	list := func(name string) {
		groups := `{"targets": ["192.168.0.101:80"]}`
		if name != "" {
			groups += fmt.Sprintf(`, {"targets": ["192.168.0.102:80"], "labels": {"ipvsd_id": %q}}`, name)
		}
		for _, d := range c.Directors {
			d.Save("list.json", "["+groups+"]")
		}
		time.Sleep(2 * time.Second)
	}
	list("")
	c.StartWith(func(i int) string {
		keys := fmt.Sprintf("scheduler = \"rr\"\ndiscover = { file = %q }", c.Directors[i].Path("list.json"))
		return c.Head(i, farm.Witnessed) + farm.WebFile(keys)
	})
	first, late := c.Directors[0], c.Directors[1]
	late.Stop()
	list("old")
	_, _ = first.Try("disable", "192.168.0.102") // it reports the stopped director
	list("")
	late.LaunchReady()
	late.Await("the note on the hold", func(s status.Status) bool {
		return strings.Contains(fmt.Sprint(s.Config.Notes), "named old, is not listed, but held")
	})
	scenario.FailoverWhenReady(c, late)

	list("new")
	load := c.Client.Load("http://"+farm.VIP4, lab.Every(100*time.Millisecond))
	time.Sleep(2 * time.Second)
	if r := load.Stop(); len(r.Servers) != 2 || len(r.Failed) > 0 {
		t.Errorf("got %v, want answers of both servers", r)
	}
}

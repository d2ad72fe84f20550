package failover

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

func TestChoiceEndsWhenAnotherProxyIsRepaired(t *testing.T) {
	c, one, two := proxyCluster(t, "haproxy", 99, "", "")
	expectChoice := func(when string, want bool) {
		t.Helper()
		for _, d := range c.Directors {
			text, _ := d.Try("status")
			if got := strings.Contains(text, "ipvsd failover --unpin"); got != want {
				t.Fatalf("%s, %s shows a choice: got %v, want %v\n%s", when, d.Name, got, want, text)
			}
		}
	}
	for _, p := range []*proxy{two, one} {
		p.master.Signal(syscall.SIGTERM)
		time.Sleep(2 * time.Second)
	}
	one.Must("failover")
	c.AwaitHolder(two.Name)
	for _, d := range c.Directors {
		restartTogether(nil, d)
		time.Sleep(4 * time.Second)
		expectChoice("after a restart of "+d.Name, true)
	}
	scenario.OutageAfter(c, one.Name, one.run)
	expectChoice("after the repair", false)
}

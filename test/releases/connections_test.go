package releases

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestRollingUpgradeKeepsConnections starts from the last release that has only multicast, and from those with the stream.
func TestRollingUpgradeKeepsConnections(t *testing.T) {
	for _, release := range builds.Since("0.3") {
		t.Run(release, func(t *testing.T) { rollingUpgrade(t, release) })
	}
}

// rollingUpgrade goes from a release to this tree, with a planned failover in each direction between them. New
// connections begin all the time, and rest from then on.
func rollingUpgrade(t *testing.T, from string) {
	net, key := lab.New(t), keyFile(t)
	client := net.Host("client", "192.0.2.254/24")
	for i := range 2 {
		h := net.Host(fmt.Sprint("web", i), fmt.Sprintf("192.0.2.2%d/24", i))
		h.SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
		h.SetSysctl("net.ipv4.conf.all.arp_announce", "2")
		h.AddAddr("lo", "192.0.2.10/32")
		h.QuietServer(":9")
	}
	var lbs [2]*director
	var processes [2]*lab.Proc
	start := func(i int, release string) {
		processes[i] = lbs[i].start(release, fmt.Sprintf(`[cluster]
name = "lb%d"
listen = "192.0.2.%[1]d:7946"
join = ["192.0.2.1:7946", "192.0.2.2:7946"]
key_file = %q
interface = "eth0"
witnesses = ["192.0.2.254"]
`, i+1, key)+service("quiet", 9, `real = [{ address = "192.0.2.20" }, { address = "192.0.2.21" }]`))
	}
	for i := range lbs {
		lbs[i] = &director{Host: net.Host(fmt.Sprint("lb", i+1), fmt.Sprintf("192.0.2.%d/24", i+1)), t: t, dir: t.TempDir()}
		start(i, from)
		lab.Eventually(t, "lb1 has the VIP", lbs[0].hasVIP)
	}
	upgrade := func(i int) {
		processes[i].Signal(syscall.SIGUSR2)
		if err := processes[i].Wait(10 * time.Second); err != nil {
			t.Fatal(err)
		}
		start(i, thisTree)
	}
	moveTo := func(i int) {
		if out := lbs[i].Run(lbs[i].command("failover", "--to", fmt.Sprint("lb", i+1))...); strings.Contains(out, "warning") {
			t.Error(out)
		}
		time.Sleep(300 * time.Millisecond)
	}
	resting := client.RestSteadily(func() {
		upgrade(1)
		moveTo(1)
		moveTo(0)
		moveTo(1)
		upgrade(0)
		moveTo(0)
	}, "192.0.2.10:9")
	if broken, all := resting.Broken(); broken > 0 || all < 500 {
		t.Errorf("%d of %d connections broke", broken, all)
	}
	for _, d := range lbs {
		if list := d.Run("ss", "-uan"); strings.Contains(list, ":8848") {
			t.Errorf("%s still has the multicast port:\n%s", d.Name, list)
		}
	}
}

package ordinary

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
	"github.com/ipvsd/ipvsd/test/seed"
)

const (
	busyRate    = 1500    // connections a second
	busyEntries = 100_000 // the least in each director's table

	// busyMemory is what a director of a busy pair may need beyond mostMemory, in megabytes.
	busyMemory = 30

	// longestReading is how long a daemon may have the kernel's list of connections open.
	longestReading = 2 * time.Second
)

// busySetups have the clients of a [lab.Site]. With dr, they have the schedulers that "ipvsd init" writes.
var busySetups = []setup{
	{name: "busy", sample: "dead-server", busy: true, size: 1, lacks: standby | cheapHour, build: func(f *testFarm) {
		f.virtualKeys += "scheduler = \"wrr\"\n"
	}},
	{name: "busy-pair", busy: true, lacks: cheapHour, build: func(f *testFarm) {
		f.virtualKeys += "scheduler = \"mh\"\nscheduler_flags = [\"mh-port\"]\n"
	}},
	{name: "busy-nat-pair", busy: true, forward: "nat", lacks: cheapHour},
}

// busyChores are only for busy farms.
var busyChores = []chore{
	{name: "idle-minutes", do: func(f *testFarm) {
		f.stayComplete(150 * time.Second) // longer than the entries of the rush stay
		f.expectFullTables()
	}},
	{name: "upgrade", needs: standby, do: func(f *testFarm) {
		f.stayComplete(40 * time.Second)
		upgrade(f)
		f.expectMove()
	}},
}

func busyCells() (cells []cell) {
	for _, c := range busyChores {
		for _, s := range busySetups {
			if c.needs&s.lacks == 0 {
				inCI := s.name == "busy-pair" && c.name == "upgrade"
				cells = append(cells, cell{s, column{name: c.name, run: c.run}, inCI})
			}
		}
	}
	return cells
}

// startSite fills the tables by a rush, which saves a minute of the lab's time. The entries of its finished connections
// stay for two minutes, and by then the usual rate has replaced them.
func (f *testFarm) startSite() {
	config := lab.SiteConfig{VIP: netip.MustParseAddrPort(hostPort(f.vip, webPort)), Seed: seed.Or(1)}
	if f.forward == "nat" {
		config.Gateway = netip.MustParseAddr(f.natGateway())
	}
	for _, s := range f.servers {
		config.Servers = append(config.Servers, s.Host)
	}
	f.site = f.router.Site(config)
	for _, s := range f.servers {
		stop, start := s.stop, s.start
		s.stop = func() {
			stop()
			f.tellSite(s, lab.Refusing)
		}
		s.start = func() {
			start()
			f.tellSite(s, lab.Serving)
		}
	}
	for _, d := range f.directors {
		if d != f.readsList {
			d.forbidLongReading()
		}
	}
	f.site.SetRate(busyRate)
	f.site.Rush(busyEntries * 115 / 100) // an entry stays only for 10 s after a reset
	time.Sleep(time.Second)
	f.expectFullTables()
}

// tellSite changes how a server treats the clients of a busy farm.
func (f *testFarm) tellSite(s *server, state lab.ServerState) {
	if f.busy {
		f.site.SetServer(s.Host, state)
	}
}

func (f *testFarm) expectFullTables() {
	f.t.Helper()
	for _, d := range f.directors {
		got := d.entries()
		f.t.Logf("%s has %d entries", d, got)
		if got < busyEntries {
			f.t.Errorf("%s has %d entries, want at least %d", d, got, busyEntries)
		}
	}
}

// entries returns the connections that the kernel counts for its real servers.
func (d *director) entries() (n int) {
	for line := range strings.Lines(d.Host.Run("ipvsadm", "-Ln")) {
		var server, method string
		var weight, active, inactive int
		if _, err := fmt.Sscanf(line, " -> %s %s %d %d %d", &server, &method, &weight, &active, &inactive); err == nil {
			n += active + inactive
		}
	}
	return n
}

// allowListOnHolder is for a holder that restarts in place. Only its kernel knows what has begun meanwhile, and the
// standby needs that.
func allowListOnHolder(f *testFarm) {
	if len(f.directors) > 1 {
		f.readsList = f.directors[0]
	}
}

// forbidLongReading watches the director's daemons until the test's end. It kills one that goes on reading, because the
// lab would need many minutes for the list.
func (d *director) forbidLongReading() {
	const pause = 500 * time.Millisecond
	var reading time.Duration
	d.farm.repeat(pause, func() {
		daemon := d.Proc
		if !hasListOpen(daemon.PID()) {
			reading = 0
			return
		}
		if reading += pause; reading > longestReading {
			d.T.Errorf("%s has read the kernel's list of connections for more than %v", d, longestReading)
			daemon.Kill()
		}
	})
}

func hasListOpen(pid int) bool {
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	files, _ := os.ReadDir(dir) // the daemon may have ended
	for _, file := range files {
		if target, _ := os.Readlink(filepath.Join(dir, file.Name())); filepath.Base(target) == "ip_vs_conn" {
			return true
		}
	}
	return false
}

// expectSiteServed judges the clients of a busy farm after a chore. Only those of a killed server may fail,
// and new ones only during the outage.
func (f *testFarm) expectSiteServed() {
	f.t.Helper()
	r := f.site.Report()
	f.t.Logf("the site: %d connections, %d answers, %d slow, %d failed", r.Connections, r.Answered, r.Slow, len(r.Failed))
	if r.Answered < busyEntries {
		f.t.Errorf("the site got %d answers, want at least %d", r.Answered, busyEntries)
	}
	var unexcused []lab.SiteFailure
	for _, failure := range r.Failed {
		killed := f.killed != "" && failure.Server == f.killed
		late := failure.First && failure.Began.Sub(r.Failed[0].Began) >= f.outage
		if !killed || late {
			unexcused = append(unexcused, failure)
		}
	}
	if n := len(unexcused); n > 0 && !f.areNewestAtMove(unexcused) {
		f.t.Errorf("%d requests of the site failed, from %+v to %+v", n, unexcused[0], unexcused[n-1])
	}
}

// areNewestAtMove reports whether failures are those that the manual allows in a move that doesn't wait.
func (f *testFarm) areNewestAtMove(failures []lab.SiteFailure) bool {
	const newest = 100 * time.Millisecond // the manual's 70 ms, and the site's ticks
	if !f.losesNewest || f.hasScheduler("mh") {
		return false
	}
	moved := f.active[0].Status().Cluster.Groups[0].Since
	return !slices.ContainsFunc(failures, func(failure lab.SiteFailure) bool {
		return !failure.First || failure.Began.Sub(moved).Abs() > newest
	})
}

// expectBackFromSilence wants a server to get clients again. wlc counts the connections that it had until tcp_timeout,
// as the manual says. On a busy site they can be more than any other server has, so there it only gets its weight.
func (f *testFarm) expectBackFromSilence(s *server) {
	f.t.Helper()
	if !f.busy || !f.hasScheduler("wlc") {
		f.expectUsed(s)
		return
	}
	lab.Eventually(f.t, s.Name+" has its weight", func() bool {
		reals := f.active[0].Status().Virtuals[0].Reals
		return !slices.ContainsFunc(reals, func(r status.Real) bool { return r.Weight == 0 })
	})
}

func (f *testFarm) hasScheduler(name string) bool {
	return f.active[0].Status().Virtuals[0].Scheduler == name
}

// expectStandbysComplete wants the status of each standby to say that it has all connections.
func (f *testFarm) expectStandbysComplete() {
	f.t.Helper()
	for _, d := range f.directors {
		if d != f.active[0] && !d.HasAllConnections() {
			out, _ := d.Try("status") // it may have problems
			f.t.Fatalf("%s doesn't say that it has all connections:\n%s", d, out)
		}
	}
}

// stayComplete lets time pass, in which each standby must have all connections.
func (f *testFarm) stayComplete(d time.Duration) {
	f.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(2 * time.Second) {
		f.expectStandbysComplete()
	}
}

package scorecard

import (
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// busyEntries is the least that the director's table has when a story begins on a busy farm.
const busyEntries = 100_000

// addSite gives a busy farm the clients of a [lab.Site] in place of sockets.
func (r *run) addSite(router *lab.Host, seed int) {
	config := lab.SiteConfig{VIP: netip.AddrPortFrom(r.setup.vip(), port), Seed: uint64(seed)}
	if r.setup.forward == "nat" {
		config.Gateway = directorAddr
	}
	for _, s := range r.servers {
		config.Servers = append(config.Servers, s.host)
	}
	r.director.host.Route(lab.SiteClients.String(), r.setup.front(1).String())
	r.site = router.Site(config)
}

// fillTable sends a rush of clients. They have left again when the story begins, but their entries stay.
// Such a jump can use up ipvsd's test connections for 31 s, so the traffic's lead is longer than that.
func (r *run) fillTable() {
	r.sendUntil(time.Now().Add(busyEntries*time.Second/lab.RushRate), lab.RushRate)
}

func (r *run) expectFullTable() {
	var entries int
	for _, s := range r.director.servers(r.t) {
		entries += s.entries
	}
	r.logf("the table has %d entries", entries)
	if entries < busyEntries {
		r.t.Fatalf("the table has %d entries, want at least %d", entries, busyEntries)
	}
}

// tellSite changes how the server treats the clients of a busy farm.
func (s *server) tellSite() {
	switch site := s.run.site; {
	case site == nil:
	case s.silent:
		site.SetServer(s.host, lab.Silent)
	case s.killed():
		site.SetServer(s.host, lab.Refusing)
	default:
		site.SetServer(s.host, lab.Serving)
	}
}

// countSite adds what the site's clients have noticed since the last call.
func (r *run) countSite() {
	report := r.site.Report()
	r.clients.served += report.Answered
	r.clients.slow += report.Slow
	for _, request := range report.Failed {
		if request.Open {
			r.clients.broken++
		} else {
			r.clients.failed++
		}
	}
}

// settleSite waits until each open connection has sent another request, so that no director gains by an early end.
func (r *run) settleSite() {
	r.site.SetRate(0)
	r.idleUntil(time.Now().Add(lab.SiteThinkTime + lab.SitePatience))
	r.countSite()
}

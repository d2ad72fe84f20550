package lab

import (
	"math/rand/v2"
	"net/netip"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// SiteClients has the clients of a Site. It is reserved for benchmarks.
var SiteClients = netip.MustParsePrefix("198.18.0.0/15")

// RushRate is a rate of connections that fills a table within seconds.
const RushRate = 20_000

// tick is the time between two batches of packets. Each batch costs system calls.
const tick = 10 * time.Millisecond

// SiteConfig describes the farm of a [Site].
type SiteConfig struct {
	VIP     netip.AddrPort // IPv4; the real servers have the same port
	Servers []*Host        // each has one interface
	Gateway netip.Addr     // with nat: where the real servers send their answers. Without it, the farm has dr
	Seed    uint64
}

// Site is the traffic of a busy web site with clients from the Internet. Sockets are too slow for that, so it writes
// the frames of the clients and of the real servers' programs. Both react only to frames that have passed the director,
// except that answers with dr go straight to the client.
//
// Some handshakes never finish, both sides reset connections, clients vanish, and stray ACKs arrive.
// The shares in site_clients.go are assumed, and not taken from a real site.
//
// The frames have a wrong TCP checksum. IPVS ignores that, and the kernels of the real servers drop them.
// Those kernels still answer health checks, pings and other clients.
type Site struct {
	config SiteConfig

	mu          sync.Mutex
	random      *rand.Rand
	router      *sitePort
	servers     map[*Host]*siteServer
	connections map[netip.AddrPort]*siteConnection // by the client
	clients     int                                // how many addresses with a port were used
	rate        int
	began       time.Time
	now         time.Duration              // since began, in whole ticks
	timers      map[time.Duration][]func() // by the tick in which they are due
	report      SiteReport
}

// SiteReport is what the clients of a [Site] have noticed. It leaves out the handshakes that never finish.
type SiteReport struct {
	Connections int            // that were begun
	Accepted    map[string]int // connections, by the real server's name
	Answered    int            // requests
	Slow        int            // answered requests for which the client had to repeat a packet
	Failed      []SiteFailure
}

// SiteFailure is a request without an answer.
type SiteFailure struct {
	Began  time.Time
	First  bool   // of its connection
	Open   bool   // a server had accepted its connection, so no director could have saved it
	Server string // the last one that the connection's SYN has reached; empty if none
}

// Site starts a site without clients; see [Site.SetRate]. The host is their router, and reaches the VIP by eth0.
// Like a router, the site follows the VIP and the gateway by ARP. It ends with the test.
func (h *Host) Site(config SiteConfig) *Site {
	h.t.Helper()
	s := &Site{
		config:      config,
		random:      rand.New(rand.NewPCG(config.Seed, 0)),
		router:      h.openSitePort("eth0", config.VIP.Addr()),
		servers:     map[*Host]*siteServer{},
		connections: map[netip.AddrPort]*siteConnection{},
		began:       time.Now(),
		timers:      map[time.Duration][]func(){},
		report:      SiteReport{Accepted: map[string]int{}},
	}
	for _, host := range config.Servers {
		s.servers[host] = newSiteServer(s, host)
	}
	// The router's kernel would answer the packets for the clients with ICMP errors.
	if err := h.space.nl.RouteReplace(&netlink.Route{Dst: ipNet(SiteClients), Type: unix.RTN_BLACKHOLE}); err != nil {
		h.t.Fatalf("lab: %s: site: %v", h.Name, err)
	}
	done := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { s.run(done) })
	h.t.Cleanup(func() {
		close(done)
		running.Wait()
	})
	return s
}

// SetRate sets the new connections a second, with those whose handshake never finishes.
func (s *Site) SetRate(perSecond int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rate = perSecond
}

// Rush sends so many connections of the usual kinds at the [RushRate], and sets the former rate again.
func (s *Site) Rush(connections int) {
	s.mu.Lock()
	former := s.rate
	s.rate = RushRate
	s.mu.Unlock()
	time.Sleep(time.Duration(connections) * time.Second / RushRate)
	s.SetRate(former)
}

// SetServer changes how a real server treats the site's clients. It doesn't change the server's kernel or its sockets.
func (s *Site) SetServer(h *Host, state ServerState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.servers[h].setState(state)
}

// Report returns what has happened since the previous report.
func (s *Site) Report() SiteReport {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.report
	s.report = SiteReport{Accepted: map[string]int{}}
	return r
}

func (s *Site) run(done <-chan struct{}) {
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-done:
			return
		case <-ticker.C:
			s.catchUp()
		}
	}
}

// catchUp plays all ticks that are due, so that a late timer doesn't lower the rate.
func (s *Site) catchUp() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for end := time.Since(s.began); s.now+tick <= end; {
		s.now += tick
		for _, act := range s.timers[s.now] {
			act()
		}
		delete(s.timers, s.now)
		s.addClients()
		s.exchange()
	}
}

// exchange sends all frames and handles those that arrive. The kernel forwards a frame within the sender's system call.
func (s *Site) exchange() {
	s.router.flush()
	for _, h := range s.config.Servers {
		server := s.servers[h]
		server.port.receive(server.handle)
		server.port.flush()
	}
	s.router.receive(func(p segment) { s.clientReceives(p.to, p.flags) })
}

// after calls act in the first tick after a time.
func (s *Site) after(d time.Duration, act func()) {
	due := s.now + d.Truncate(tick) + tick
	s.timers[due] = append(s.timers[due], act)
}

func (s *Site) between(least, most time.Duration) time.Duration {
	return least + time.Duration(s.random.Int64N(int64(most-least)))
}

func (s *Site) percent() float64 { return 100 * s.random.Float64() }

// arrivals returns how many events fall into one tick, if they are independent and have this mean rate.
func (s *Site) arrivals(perSecond float64) (n int) {
	for rest := perSecond*tick.Seconds() - s.random.ExpFloat64(); rest > 0; rest -= s.random.ExpFloat64() {
		n++
	}
	return n
}

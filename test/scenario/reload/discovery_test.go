package reload

import (
	"encoding/json"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// nameServer answers with an SRV record for each port of web1.
type nameServer struct {
	mu    sync.Mutex
	ports []int
	delay time.Duration
}

func (n *nameServer) set(delay time.Duration, ports ...int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay, n.ports = delay, ports
}

func (n *nameServer) ServeDNS(w dns.ResponseWriter, q *dns.Msg) {
	n.mu.Lock()
	delay, ports := n.delay, n.ports
	n.mu.Unlock()
	time.Sleep(delay)
	m := new(dns.Msg).SetReply(q)
	for _, port := range ports {
		m.Answer = append(m.Answer, &dns.SRV{
			Hdr: dns.RR_Header{Name: q.Question[0].Name, Rrtype: dns.TypeSRV, Class: dns.ClassINET, Ttl: 1}, Weight: 1, Port: uint16(port), Target: "web1.test.",
		})
	}
	a, _ := dns.NewRR("web1.test. 1 IN A 192.168.0.101")
	m.Extra = append(m.Extra, a)
	_ = w.WriteMsg(m)
}

// TestDiscovery starts and stops containers for two minutes, as an orchestrator
// does. One virtual service finds them in a file, another one in DNS. No request
// fails, then or when the sources break.
func TestDiscovery(t *testing.T) {
	f := farm.New(t, 1)
	f.RouteForNAT()
	// The ports of one client could collide on the shared real servers: see TestNATWithSameClientPort.
	apiClient := f.Net.Host("api-client", "192.168.0.2/24")
	f.Nodes[0].Route("192.168.0.2/32", "192.168.0.103")
	f.Host.SetSysctl("net.ipv4.conf.all.send_redirects", "0")
	names := &nameServer{}
	serveDNS := func() *dns.Server {
		l, err := f.Client.Listen("tcp", "192.168.0.1:53")
		if err != nil {
			t.Fatal(err)
		}
		s := &dns.Server{Listener: l, Handler: names}
		go func() { _ = s.ActivateAndServe() }()
		t.Cleanup(func() { _ = s.Shutdown() })
		return s
	}
	resolver := serveDNS()
	list := f.Path("web.json")
	publish := func(ports []int) {
		t.Helper()
		names.set(0, ports...)
		var targets []string
		for _, port := range ports {
			targets = append(targets, fmt.Sprintf("192.168.0.101:%d", port))
		}
		text, err := json.Marshal([]map[string]any{{"targets": targets}})
		if err != nil {
			t.Fatal(err)
		}
		// The director reads the file while it is half written.
		for _, part := range [][]byte{text[:len(text)/2], text} {
			farm.WriteFile(t, list, string(part), 0o644)
			time.Sleep(300 * time.Millisecond)
		}
	}
	containers := map[int]*lab.Web{}
	run := func(port int) { containers[port] = f.Nodes[0].Web(fmt.Sprintf(":%d", port), fmt.Sprint(port)) }

	// Without any real server the director starts, and says what is missing.
	file := `
[check]
interval = "1s"
timeout = "500ms"

[[virtual]]
name = "web"
address = "192.168.0.105:80"
forward = "nat"
scheduler = "rr"
discover = { file = "` + list + `" }

[[virtual]]
name = "api"
address = "192.168.0.105:81"
forward = "nat"
scheduler = "rr"
discover = { dns = "_api._tcp.test", resolver = "192.168.0.1" }
`
	f.StartReady(file)
	f.Await("the status says why there is no real server", func(s status.Status) bool {
		return s.Virtuals[0].Discovery.Error == "no such file or directory" && s.Virtuals[1].Discovery.Error == "the list is empty"
	})

	var alive []int
	next := 8000
	for range 10 {
		run(next)
		alive = append(alive, next)
		next++
	}
	publish(alive)
	serving := func(want int) func(status.Status) bool {
		return func(s status.Status) bool {
			for _, v := range s.Virtuals {
				up := 0
				for _, r := range v.Reals {
					if r.State == status.StateUp && r.Weight > 0 && r.Source == v.Discovery.Source {
						up++
					}
				}
				if up != want {
					return false
				}
			}
			return true
		}
	}
	f.Await("ten real servers serve", serving(10))
	loads := []*lab.Load{f.Client.Load("http://192.168.0.105/", lab.Every(100*time.Millisecond)), apiClient.Load("http://192.168.0.105:81/", lab.Every(100*time.Millisecond))}
	noFailures := func(when string) {
		t.Helper()
		for _, l := range loads {
			if r := l.Report(); len(r.Failed) > 0 {
				t.Fatalf("%s: %v", when, r)
			}
		}
	}

	// Two stop and two start every 4 s. A container ends 3 s after it left the lists.
	for begin := time.Now(); time.Since(begin) < 2*time.Minute; {
		gone := alive[:2]
		for range 2 {
			run(next)
			alive = append(alive, next)
			next++
		}
		alive = alive[2:]
		publish(alive)
		time.Sleep(3 * time.Second)
		for _, port := range gone {
			containers[port].Close()
		}
		noFailures("containers come and go")
	}
	f.Await("ten real servers serve", serving(10))

	// A DNS server that is slow, empty or dead, and a file that stays broken.
	broken := func(what, api string) {
		t.Helper()
		f.Await(what, func(s status.Status) bool { return s.Virtuals[1].Discovery.Error == api && serving(10)(s) })
		noFailures(what)
	}
	names.set(10*time.Second, alive...)
	broken("the DNS server is slow", "192.168.0.1:53: no answer within 5s")
	names.set(0)
	broken("the DNS server has no records", "the list is empty")
	if err := resolver.Shutdown(); err != nil {
		t.Fatal(err)
	}
	farm.WriteFile(t, list, "[", 0o644)
	broken("the DNS server is dead", "192.168.0.1:53: connect: connection refused")
	f.Proc.Kill()
	f.LaunchReady()
	broken("the director is started again", "192.168.0.1:53: connect: connection refused")

	// More than half vanish at once: they stay for a minute.
	serveDNS()
	publish(alive[:4])
	f.Await("the others are held", func(s status.Status) bool {
		return s.Virtuals[0].Discovery.Held == 6 && s.Virtuals[1].Discovery.Held == 6 && serving(10)(s)
	})
	time.Sleep(time.Minute)
	f.Await("they leave", serving(4))
	for _, l := range loads {
		scenario.NoneFailed(t, l.Stop())
	}
}

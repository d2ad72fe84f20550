//go:build debiankernel

package reload

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestSwarm follows "Balance a Docker Swarm" in docs/discovery.md with Debian's Docker. `make test-swarm` runs it.
//
// The service "web" is the page's, in the routing mesh, and "direct" is the same with mode=host. One director is on a machine of
// its own and one on the manager m2. The steps are one test, because starting a Swarm costs minutes.
func TestSwarm(t *testing.T) {
	s := newSwarm(t)
	s.outside = s.prepareDirector(s.net.Host("director", "192.0.2.2/24"), s.m3)
	s.outside.StartReady(s.virtuals(swarmVIP))
	s.inside = s.prepareDirector(s.m2.Host, s.m2)
	s.inside.Except(farm.FaultBesideTraffic) // Docker changes conn_reuse_mode on its machines, and the director warns
	s.inside.StartReady(s.virtuals(managerVIP))
	s.awaitServing(s.m1, s.m2, s.m3)
	s.openFirewall()
	s.startClients()
	s.noneFails("nothing changes", s.m1, s.m2, s.m3)

	s.w4.swarm("join --token " + s.tokens.Worker + " 192.0.2.11:2377")
	s.noneFails("a node joins", s.m1, s.m2, s.m3, s.w4)

	s.m2.docker("node update --availability drain m1")
	s.m2.awaitContainers(6)
	s.noneFails("a node is drained", s.m2, s.m3, s.w4)

	s.m2.docker("node update --availability pause w4")
	s.m1.Cut()
	leader := s.m2.awaitNode("another manager leads", func(n swarmNode) bool {
		return n.ManagerStatus.Leader && n.Description.Hostname != "m1" && n.Status.State == "ready"
	})
	t.Logf("Swarm gives the new leader %s the address %s", leader.Description.Hostname, leader.Status.Addr)
	s.awaitSources("work", func(d *status.Discovery) bool { return d.Error == "" })
	s.noneFails("a node is paused, and the leader changes", s.m2, s.m3, s.w4)

	s.stopClients()
	s.secondDirector()
	s.startClients()
	s.noneFails("a second director has taken over", s.m2, s.m3, s.w4)

	s.m3.Run("iptables", "-I", "INPUT", "-p", "tcp", "-s", s.m2.addr, "-m", "multiport", "--ports", "2377", "-j", "DROP")
	s.awaitSources("fail", func(d *status.Discovery) bool { return d.Error != "" })
	s.noneFails("the managers have no quorum", s.m2, s.m3, s.w4)
	s.stopClients()
}

const (
	swarmVIP   = "192.0.2.10" // the page's
	managerVIP = "192.0.2.20"
)

// swarmPorts are the published ports of the services.
var swarmPorts = map[string]int{"web": 30080, "direct": 30081}

// swarm is a Docker Swarm with its directors and their clients.
type swarm struct {
	t               *testing.T
	net             *lab.Net
	client          *lab.Host
	m1, m2, m3, w4  *dockerNode
	tokens          struct{ Manager, Worker string }
	outside, inside *farm.Director
	loads           map[string]*lab.Load // by URL
	judged          time.Time            // up to when the loads were looked at
}

// newSwarm starts three managers with both services, and a fourth Docker that has not joined.
func newSwarm(t *testing.T) *swarm {
	n := lab.New(t)
	s := &swarm{t: t, net: n, client: n.Host("client", "192.0.2.1/24")}
	s.client.Run("modprobe", "-a", "br_netfilter", "vxlan", "xt_ipvs", "ip_vs_rr")
	s.m1, s.m2 = newDockerNode(t, n, "m1", "192.0.2.11"), newDockerNode(t, n, "m2", "192.0.2.12")
	s.m3, s.w4 = newDockerNode(t, n, "m3", "192.0.2.13"), newDockerNode(t, n, "w4", "192.0.2.14")
	for _, d := range []*dockerNode{s.m1, s.m2, s.m3, s.w4} {
		slowly(t, "dockerd runs on "+d.Name, func() bool { return d.get("/containers/json", new(any)) })
	}

	// Each container answers with its host name. Docker pulls no image that is named by its ID.
	saved := filepath.Join(t.TempDir(), "image.tar")
	image := strings.TrimSpace(s.m1.Run("sh", "-ec", `cd "$0"; mkdir www; cp /usr/bin/busybox .; ln -s /etc/hostname www/index.html
		tar -c . | docker import --change 'CMD ["/busybox", "httpd", "-f", "-h", "/www"]' -`, t.TempDir()))
	s.m1.docker("save -o " + saved + " " + image)
	for _, d := range []*dockerNode{s.m2, s.m3, s.w4} {
		d.docker("load -i " + saved)
	}

	s.m1.swarm("init --advertise-addr 192.0.2.11")
	if !s.m1.get("/swarm", &struct{ JoinTokens any }{&s.tokens}) {
		t.Fatal("the manager has no tokens")
	}
	for _, d := range []*dockerNode{s.m2, s.m3} { // without --advertise-addr, as `docker swarm join-token` prints it
		d.swarm("join --token " + s.tokens.Manager + " 192.0.2.11:2377")
	}

	// With --init the web server ends at the stop signal. Without, it ignores the signal, and answers until it is killed.
	image = "--detach --no-resolve-image " + image
	create := strings.TrimPrefix(s.block("docker service create"), "docker ")
	s.m1.docker(strings.NewReplacer("--replicas 6", "--replicas 3", "nginx", "--init "+image).Replace(create))
	s.m1.docker(strings.NewReplacer("--replicas 6", "--mode global", "nginx", image,
		"web", "direct", "published=30080", "mode=host,published=30081").Replace(create))
	s.m1.awaitContainers(6)
	return s
}

// block returns the block of the page's section on Swarm that begins with a text.
func (s *swarm) block(begin string) string {
	s.t.Helper()
	page := farm.ReadFile(s.t, "../../../docs/discovery.md")
	_, section, _ := strings.Cut(page, "\n## Balance a Docker Swarm\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for part := range strings.SplitSeq(section, "```") {
		if _, text, _ := strings.Cut(part, "\n"); strings.HasPrefix(text, begin) {
			return text
		}
	}
	s.t.Fatalf("the section on Swarm in docs/discovery.md has no block that begins with %q", begin)
	return ""
}

// prepareDirector lists the nodes on a host, as the unit ipvsd-discover@ does.
func (s *swarm) prepareDirector(h *lab.Host, manager *dockerNode) *farm.Director {
	h.Private("/etc/ipvsd/discover", "/run/ipvsd-discover/web", "/run/ipvsd-discover/direct")
	for name := range swarmPorts {
		settings := strings.ReplaceAll(s.block("source=swarm"), "web", name)
		if h != manager.Host {
			settings += "socket=" + manager.socket + "\n"
		}
		file, list := "/etc/ipvsd/discover/"+name+".conf", "/run/ipvsd-discover/"+name+"/list.json"
		if err := h.Do(func() error { return os.WriteFile(file, []byte(settings), 0o600) }); err != nil {
			s.t.Fatal(err)
		}
		p := h.Start(farm.Binary(), "discover", file, list)
		s.t.Cleanup(func() { s.t.Logf("ipvsd discover for %s on %s:\n%s", name, h.Name, p.Output()) })
	}
	return farm.NewDirector(s.t, h)
}

// virtuals returns the page's virtual service, and the same for "direct" on port 81. With round robin, a few requests
// reach all nodes.
func (s *swarm) virtuals(vip string) string {
	web := strings.NewReplacer(swarmVIP, vip, "[[virtual]]\n", "[[virtual]]\nscheduler = \"rr\"\n").Replace(s.block("[[virtual]]"))
	return web + strings.NewReplacer("web", "direct", ":80", ":81").Replace(web)
}

// serving returns the real servers that have a weight, as "SERVICE ADDRESS", with the number of their connections.
func serving(f *farm.Director) map[string]uint64 {
	reals := map[string]uint64{}
	for _, v := range f.Status().Virtuals {
		for _, r := range v.Reals {
			if r.Weight > 0 {
				reals[v.Name+" "+r.Address] = r.Counters.Connections
			}
		}
	}
	return reals
}

// servesWith reports whether a director has exactly these nodes in service.
func servesWith(f *farm.Director, nodes ...*dockerNode) bool {
	reals := serving(f)
	for _, d := range nodes {
		for name, port := range swarmPorts {
			addr := d.addr
			if name == "web" && d.Host == f.Host {
				addr = "172.18.0.2"
			}
			if _, ok := reals[fmt.Sprintf("%s %s:%d", name, addr, port)]; !ok {
				return false
			}
		}
	}
	return len(reals) == len(nodes)*len(swarmPorts)
}

func (s *swarm) awaitServing(nodes ...*dockerNode) {
	s.t.Helper()
	slowly(s.t, fmt.Sprintf("both directors have the right %d nodes in service", len(nodes)), func() bool {
		return servesWith(s.outside, nodes...) && servesWith(s.inside, nodes...)
	})
}

func (s *swarm) awaitSources(what string, ok func(*status.Discovery) bool) {
	s.t.Helper()
	slowly(s.t, "the sources of both directors "+what, func() bool {
		all := slices.Concat(s.outside.Status().Virtuals, s.inside.Status().Virtuals)
		return len(all) > 0 && !slices.ContainsFunc(all, func(v status.Virtual) bool { return !ok(v.Discovery) })
	})
}

// openFirewall shows that on a manager only mode=host needs the rules of the page, and adds them.
func (s *swarm) openFirewall() {
	web, direct := s.client.Load("http://"+managerVIP, swarmLoad...), s.client.Load("http://"+managerVIP+":81", swarmLoad...)
	time.Sleep(2 * time.Second)
	scenario.NoneFailed(s.t, web.Stop())
	out, _ := s.inside.Try("doctor")
	if r := direct.Stop(); len(r.Failed) == 0 || !strings.Contains(out, "iptables -I DOCKER-USER") {
		s.t.Errorf("want that Docker's firewall drops answers with mode=host, and that the doctor says so: %v\n%s", r, out)
	}
	s.allow(s.inside)
}

func (s *swarm) allow(f *farm.Director) {
	f.Host.Run("sh", "-ec", strings.Replace(s.block("ipvsd firewall"), "firewall", "firewall -c "+f.Config(), 1))
}

// swarmLoad is light, because all machines share one processor.
var swarmLoad = []lab.LoadOption{lab.Every(200 * time.Millisecond), lab.Deadline(5 * time.Second)}

func (s *swarm) startClients() {
	s.loads, s.judged = map[string]*lab.Load{}, time.Now()
	for _, url := range []string{"http://" + swarmVIP, "http://" + managerVIP} {
		s.loads[url], s.loads[url+":81"] = s.client.Load(url, swarmLoad...), s.client.Load(url+":81", swarmLoad...)
	}
}

func (s *swarm) stopClients() {
	for _, l := range s.loads {
		scenario.NoneFailed(s.t, l.Stop())
	}
}

// noneFails waits until the nodes are in service. Each of them must then get connections, and no request since the
// previous step may have failed.
func (s *swarm) noneFails(step string, nodes ...*dockerNode) {
	s.t.Helper()
	s.awaitServing(nodes...)
	before := map[*farm.Director]map[string]uint64{s.outside: serving(s.outside), s.inside: serving(s.inside)}
	time.Sleep(5 * time.Second)
	for f, reals := range before {
		after := serving(f)
		for name, connections := range reals {
			if after[name] <= connections {
				s.t.Errorf("%s: %s gives %s no connections", step, f.Host.Name, name)
			}
		}
	}
	now := time.Now()
	for url, l := range s.loads {
		r := l.Between(s.judged, now)
		s.t.Logf("%s: %s: %d answers from %d containers, the slowest after %.1f s", step, url, r.OK, len(r.Servers), r.Slowest.Seconds())
		if len(r.Failed) > 0 || len(r.Servers) < 3 {
			s.t.Errorf("%s: %s: %v", step, url, r)
		}
	}
	s.judged = now
}

// secondDirector makes a cluster of the managers m2 and m3, first on Swarm's port and then on the page's.
// Then it stops the active director.
func (s *swarm) secondDirector() {
	start := func(f *farm.Director, addr, port string) {
		if f.Proc != nil {
			f.StopWith(syscall.SIGTERM, time.Minute)
		}
		keys := strings.Replace(s.block("[cluster]"), `listen = "`+s.m2.addr, `listen = "`+addr, 1)
		keys += fmt.Sprintf("name = %q\ninsecure = true\n", f.Host.Name)
		f.StartReady(strings.ReplaceAll(keys, "7947", port) + s.virtuals(managerVIP))
	}
	start(s.inside, s.m2.addr, "7946")
	slowly(s.t, "the log and the status say that Swarm has the port", func() bool {
		out, _ := s.inside.Try("status")
		return strings.Contains(s.inside.Proc.Output(), "Docker Swarm") && strings.Contains(out, "Docker Swarm")
	})

	first, second := s.inside, s.prepareDirector(s.m3.Host, s.m3)
	start(first, s.m2.addr, "7947")
	start(second, s.m3.addr, "7947")
	s.allow(first)
	s.allow(second)
	slowly(s.t, "the directors see each other, and one is active", func() bool {
		a, b := first.Status(), second.Status()
		for _, m := range slices.Concat(a.Cluster.Members, b.Cluster.Members) {
			if m.State != "alive" {
				return false
			}
		}
		return a.Active != b.Active && servesWith(first, s.m2, s.m3, s.w4) && servesWith(second, s.m2, s.m3, s.w4)
	})
	if second.Status().Active {
		first, second = second, first
	}
	first.Proc.Signal(syscall.SIGTERM)
	slowly(s.t, "the other director is active", func() bool { return second.Status().Active })
	s.inside = second
	time.Sleep(time.Second) // for its announcement of the address
}

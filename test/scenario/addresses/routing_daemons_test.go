package addresses

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// routed is a network as in docs/many-directors.md: a client, a router, and behind
// it directors that all have the same virtual addresses.
type routed struct {
	t         *testing.T
	net       *lab.Net
	client    *lab.Host
	router    *lab.Host
	directors []*lab.Host
	edit      *strings.Replacer // changes the files of deploy/routing; nil: none
}

// The addresses are those of the files in deploy/routing.
const (
	sharedVIP4 = "203.0.113.10"
	sharedVIP6 = "2001:db8::10"
)

// detection is the longest time until a router notices that a director is gone.
const detection = 900 * time.Millisecond

func newRouted(t *testing.T, directors int) *routed {
	t.Helper()
	r := &routed{t: t, net: lab.New(t)}
	r.client, r.router = r.net.Routed()
	for i := range directors {
		r.directors = append(r.directors, r.net.Behind(fmt.Sprintf("lb%d", i+1), 11+i))
	}
	return r
}

var routingSection = regexp.MustCompile(`(?m)^[#!] ---- (.*) ----$`)

// example is a file of deploy/routing with one of its two protocols, as its first
// lines tell users to do.
func (r *routed) example(h *lab.Host, name, protocol string) string {
	r.t.Helper()
	text := farm.ReadFile(r.t, filepath.Join("../../../deploy/routing", name))
	sections := routingSection.FindAllStringSubmatchIndex(text, -1)
	if len(sections) != 2 {
		r.t.Fatalf("%s has %d sections, want 2", name, len(sections))
	}
	bgp, ospf := sections[0][0], sections[1][0]
	if protocol == "BGP" {
		text = text[:ospf]
	} else {
		text = text[:bgp] + text[ospf:]
	}
	text = strings.Replace(text, "router-id 192.0.2.11", "router-id "+h.Addr("4").String(), 1)
	if r.edit != nil {
		text = r.edit.Replace(text)
	}
	file := filepath.Join(r.t.TempDir(), h.Name+".conf")
	farm.WriteFile(r.t, file, text, 0o644)
	return file
}

// bird starts BIRD with bird-ROLE.conf.
func (r *routed) bird(h *lab.Host, role, protocol string) {
	r.t.Helper()
	h.Private("/run/bird")
	p := h.Start("bird", "-f", "-c", r.example(h, "bird-"+role+".conf", protocol))
	r.logOnFailure(h, []*lab.Proc{p}, "birdc", "show protocols all", "show route all")
	lab.Eventually(r.t, "BIRD answers on "+h.Name, func() bool {
		_, err := h.Try("birdc", "show", "status")
		return err == nil
	})
}

// vtyshProgress matches the lines that FRR 10 prints for a file without errors.
var vtyshProgress = regexp.MustCompile(`^(\[\d+\|\w+\] (sending configuration|done)|Waiting for children [a-z .]+)?\n$`)

// frr starts FRR with frr-ROLE.conf.
func (r *routed) frr(h *lab.Host, role, protocol string) {
	r.t.Helper()
	h.Private("/run/frr")
	h.Run("chown", "frr:frr", "/run/frr")
	daemons := map[string][]string{"BGP": {"zebra", "bfdd", "bgpd"}, "OSPF": {"zebra", "bfdd", "ospfd", "ospf6d"}}[protocol]
	if _, err := exec.LookPath("/usr/lib/frr/mgmtd"); err == nil { // since FRR 9, it passes zebra's settings on
		daemons = slices.Insert(daemons, 0, "mgmtd")
	}
	var procs []*lab.Proc
	for _, d := range daemons {
		procs = append(procs, h.Start("/usr/lib/frr/"+d))
		lab.Eventually(r.t, d+" runs", func() bool {
			return h.Do(func() error { _, err := os.Stat("/run/frr/" + d + ".vty"); return err }) == nil
		})
	}
	r.logOnFailure(h, procs, "vtysh", "show running-config", "show ip route", "show bfd peers", "show bgp summary", "show ip ospf neighbor")
	out := h.Run("vtysh", "-f", r.example(h, "frr-"+role+".conf", protocol))
	for line := range strings.Lines(out) {
		if !vtyshProgress.MatchString(line) {
			r.t.Fatalf("%s: frr-%s.conf: %s", h.Name, role, out)
		}
	}
}

func (r *routed) logOnFailure(h *lab.Host, procs []*lab.Proc, shell string, commands ...string) {
	r.t.Cleanup(func() {
		if !r.t.Failed() {
			return
		}
		for _, p := range procs {
			r.t.Logf("%s: log:\n%s", h.Name, p.Output())
		}
		for _, c := range commands {
			args := strings.Fields(c)
			if shell == "vtysh" {
				args = []string{"-c", c}
			}
			out, _ := h.Try(append([]string{shell}, args...)...)
			r.t.Logf("%s: %s\n%s", h.Name, c, out)
		}
	})
}

// paths is the number of directors that the router uses for an address.
func (r *routed) paths(vip string) int { return len(r.router.NextHops(netip.MustParseAddr(vip))) }

func (r *routed) awaitPaths(n int) {
	r.t.Helper()
	lab.Within(r.t, 2*time.Minute, fmt.Sprintf("the router uses %d directors", n), func() bool {
		return r.paths(sharedVIP4) == n && r.paths(sharedVIP6) == n
	})
}

// address runs `ip addr` for the virtual addresses, as ipvsd adds and renews them.
func address(h *lab.Host, action string) {
	h.Run("ip", "addr", action, sharedVIP4+"/32", "dev", "lo", "metric", "7760240", "valid_lft", "1000", "preferred_lft", "1000")
	h.Run("ip", "addr", action, sharedVIP6+"/128", "dev", "lo", "metric", "7760240", "valid_lft", "1000", "preferred_lft", "0", "nodad")
}

// diagnosed checks what `ipvsd doctor` finds wrong with the routing daemon.
func (r *routed) diagnosed(h *lab.Host, want string) {
	r.t.Helper()
	file := filepath.Join(r.t.TempDir(), "ipvsd.toml")
	text := fmt.Sprintf(`
[cluster]
join = ["192.0.2.11:7946", "192.0.2.12:7946"]
insecure = true
[[group]]
name = "edge"
vips = [%[1]q, %[2]q]
holders = "all"
[[vip]]
address = %[1]q
interface = "lo"
[[vip]]
address = %[2]q
interface = "lo"
`, sharedVIP4, sharedVIP6)
	farm.WriteFile(r.t, file, text, 0o644)
	got := ""
	for _, f := range scenario.Examine(r.t, h, "-c", file).Findings {
		if f.Check == "routing" || f.Check == "file" {
			got += f.Reason
		}
	}
	if got != want {
		r.t.Errorf("doctor on %s: %q, want %q", h.Name, got, want)
	}
}

// TestRoutingDaemons has the files of deploy/routing on a router and two directors.
// The directors themselves answer here; TestManyDirectors has ipvsd.
func TestRoutingDaemons(t *testing.T) {
	type start func(r *routed, h *lab.Host, role, protocol string)
	for _, tt := range []struct {
		name             string
		router, director start
		protocol         string
	}{
		{"BGP, BIRD to FRR", (*routed).frr, (*routed).bird, "BGP"},
		{"BGP, FRR to BIRD", (*routed).bird, (*routed).frr, "BGP"},
		{"BGP, FRR to FRR", (*routed).frr, (*routed).frr, "BGP"},
		{"OSPF, BIRD to FRR", (*routed).frr, (*routed).bird, "OSPF"},
		{"OSPF, FRR to BIRD", (*routed).bird, (*routed).frr, "OSPF"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRouted(t, 2)
			tt.router(r, r.router, "router", tt.protocol)
			for _, h := range r.directors {
				h.Web(":80", h.Name)
				tt.director(r, h, "director", tt.protocol)
				address(h, "add")
			}
			r.awaitPaths(2)
			first := r.directors[0]
			r.diagnosed(first, "")

			time.Sleep(10 * time.Second) // FRR may install its first routes twice
			// The kernel and the daemon receive a message for each renewal.
			routes := r.router.Start("ip", "monitor", "route")
			for range 3 {
				time.Sleep(3 * time.Second)
				for _, h := range r.directors {
					address(h, "replace")
				}
			}
			if out := routes.Output(); out != "" {
				t.Errorf("routes changed while the addresses were renewed:\n%s", out)
			}

			// One goes without notice, comes back, and is withdrawn.
			load4, load6 := r.client.Load("http://"+sharedVIP4+"/"), r.client.Load("http://["+sharedVIP6+"]/")
			time.Sleep(time.Second)
			first.Cut()
			time.Sleep(2 * time.Second)
			for _, l := range []*lab.Load{load4, load6} {
				if got := l.Stop(); got.Outage.Open || got.Outage.Duration() > detection || len(got.Servers) != 2 {
					t.Errorf("a director was cut off: %v", got)
				}
			}
			r.diagnosed(first, "it has no session with a router, neither BGP nor OSPF")
			first.Heal()
			r.awaitPaths(2)
			address(r.directors[1], "del")
			r.awaitPaths(1)
		})
	}
}

// TestTwoSites has a director in each of two sites. The router uses the second one,
// set up as docs/many-directors.md says, only while the first one is cut off.
func TestTwoSites(t *testing.T) {
	page := farm.ReadFile(t, "../../../docs/many-directors.md")
	block := func(daemon string) string {
		_, text, _ := strings.Cut(page, "```text site="+daemon+"\n")
		text, _, _ = strings.Cut(text, "\n```")
		return text
	}
	for _, tt := range []struct {
		name     string
		director func(r *routed, h *lab.Host, role, protocol string)
		old, new string
	}{
		{"BIRD", (*routed).bird, "export all", block("bird")},
		{"FRR", (*routed).frr, " set origin igp", " set origin igp\n" + block("frr")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRouted(t, 2)
			r.bird(r.router, "router", "BGP")
			for i, h := range r.directors {
				h.Web(":80", h.Name)
				if i == 1 {
					r.edit = strings.NewReplacer(tt.old, tt.new)
				}
				tt.director(r, h, "director", "BGP")
				address(h, "add")
			}
			served := func(by string) {
				t.Helper()
				for _, vip := range []string{sharedVIP4, sharedVIP6} {
					lab.Eventually(t, by+" serves "+vip, func() bool {
						got, _ := r.client.Get("http://"+scenario.Target(vip, 80)+"/", time.Second)
						return got == by
					})
				}
			}
			lab.Eventually(t, "the router knows both sites, and BFD watches them", func() bool {
				return strings.Count(r.router.Run("birdc", "show", "route"), "unicast") == 4 &&
					strings.Count(r.router.Run("birdc", "show", "bfd", "sessions"), " Up ") == 4
			})
			r.awaitPaths(1)
			served("lb1")
			r.directors[0].Cut()
			served("lb2")
			r.directors[0].Heal()
			served("lb1")
		})
	}
}

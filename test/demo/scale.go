package demo

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/deploy/routing"
	"github.com/ipvsd/ipvsd/test/lab"
)

const scaleVIP = "203.0.113.10"

// scaleConfig is the configuration file of all directors of `ipvsd demo --scale`.
const scaleConfig = `[cluster]
join = ["192.0.2.111:7946", "192.0.2.112:7946", "192.0.2.113:7946", "192.0.2.114:7946"]
key_file = "/etc/ipvsd/cluster.key"
profile = "relaxed"              # the router notices a dead director, so the others
                                 # need not be quick
sync = { enabled = false }       # they choose the same real server without it

[[group]]
name = "edge"
vips = ["203.0.113.10"]
holders = "all"                  # every director that can serve has the address

[check]
type = "http"
request = "/ldirector.html"
receive = "Test Page"

[[virtual]]
name = "web"
address = "203.0.113.10:80"
scheduler = "mh"                 # all directors choose the same real server
scheduler_flags = ["mh-port"]
real = [{ address = "192.0.2.101" }, { address = "192.0.2.102" }, { address = "192.0.2.103" }]

[[virtual]]
name = "chat"                    # connections that live for hours
address = "203.0.113.10:5222"
scheduler = "mh"
scheduler_flags = ["mh-port"]
check = { type = "connect" }
real = [{ address = "192.0.2.102" }, { address = "192.0.2.103" }]
`

// scaleConnections is how many connections stay open, spread over all directors.
const scaleConnections = 50

// beginScale starts three of the four directors and returns the steps.
func (p *player) beginScale(ctx context.Context) []step {
	f := p.net
	p.out.routedNetwork(ctx, f)
	f.bird(f.router, routing.BIRDRouter)
	start := time.Now()
	for _, d := range f.lbs[:3] {
		d.startRouted()
	}
	for _, w := range f.webs {
		p.up[w] = true
	}
	p.holder, p.serving = f.lbs[0], f.lbs[:3]
	if !p.awaitRoute(ctx) {
		return nil
	}
	p.out.good(fmt.Sprintf("All three are ready after %s, and the router uses them.", seconds(time.Since(start))))
	var held []*lab.Hold
	for range scaleConnections {
		held = append(held, f.client.Hold("tcp", f.chatAddress(), 2*time.Second))
	}
	steps := p.scaleSteps(f.lbs[0], f.lbs[1], f.lbs[2], f.lbs[3])
	for i := range steps {
		st := &steps[i]
		st.observe, st.slack, st.outage = longLook, noiseSlack, noiseOutage
		st.after = func(ctx context.Context) {
			p.checkHeld(held, (*lab.Hold).Report, "connections to chat")
			if i == 0 || i == len(steps)-1 {
				p.showStatus(ctx, p.holder)
			}
		}
	}
	return steps
}

// scaleSteps returns the steps of `ipvsd demo --scale`. The first director serves all the time.
func (p *player) scaleSteps(one, two, three, four *director) []step {
	return []step{
		{
			title: "An ordinary day",
			note: fmt.Sprintf("The client opens a connection every 20 ms and holds %d others. The router spreads them over three directors.",
				scaleConnections),
			row: "an ordinary day",
			play: func(_ context.Context, res *stepResult) bool {
				res.result = "3 directors serve"
				return true
			},
		},
		{
			title: "A fourth director is added",
			note:  "It gets the same files as the others. Nothing else changes, not even on the router.",
			row:   four.name + ": added",
			play: func(ctx context.Context, res *stepResult) bool {
				p.out.event(terminal.Plain, "on "+four.name+": ipvsd and BIRD start")
				four.startRouted()
				return p.awaitServing(ctx, res, one, two, three, four)
			},
		},
		{
			title: "Planned work: a director is withdrawn",
			row:   "ipvsd withdraw",
			play: func(ctx context.Context, res *stepResult) bool {
				p.out.event(terminal.Plain, "on "+four.name+`: ipvsd withdraw --reason "new kernel"`)
				printed, err := four.host.Try(p.net.exe, "withdraw", "--reason", "new kernel")
				p.out.block(printed)
				if err != nil {
					p.problem("ipvsd withdraw: %v", err)
					return false
				}
				return p.awaitServing(ctx, res, one, two, three)
			},
		},
		{
			title: "ipvsd is killed on another director",
			note:  "The kernel forwards without it. After 10 s, the kernel removes the VIP, because no process renews it.",
			row:   three.name + ": ipvsd killed",
			play: func(ctx context.Context, res *stepResult) bool {
				p.out.event(terminal.Plain, "on "+three.name+": kill -9 for ipvsd")
				three.proc().Kill()
				return p.awaitServing(ctx, res, one, two)
			},
		},
		{
			title: "The machine of a third director fails",
			note:  "It gives no warning. The router detects the failure by BFD, and a client retransmits a lost packet after a second.",
			row:   two.name + ": machine dead",
			play: func(ctx context.Context, res *stepResult) bool {
				p.out.event(terminal.Plain, "on "+two.name+": the cable is cut, and kill -9 for ipvsd")
				two.crash()
				return p.awaitServing(ctx, res, one)
			},
		},
	}
}

// awaitServing waits until the router sends connections to exactly these directors.
func (p *player) awaitServing(ctx context.Context, res *stepResult, serving ...*director) bool {
	p.serving = serving
	if !p.awaitRoute(ctx) {
		return false
	}
	took := seconds(res.sinceStart())
	res.result = fmt.Sprintf("%d serve after %s", len(serving), took)
	p.out.event(terminal.Green, fmt.Sprintf("after %s, the router uses %s", took, names(serving)))
	return true
}

func (p *player) awaitRoute(ctx context.Context) bool {
	_, ok := p.await(ctx, startWithin, p.holder, "the router uses "+names(p.serving), func(view) bool { return p.wrongRoute() == "" })
	return ok
}

// wrongRoute describes how the directors that the router uses differ from those that should serve, or returns "".
func (p *player) wrongRoute() string {
	hops := p.net.router.NextHops(netip.MustParseAddr(p.net.vip))
	var used []*director
	for _, d := range p.net.lbs {
		if slices.Contains(hops, d.host.Addr("4")) {
			used = append(used, d)
		}
	}
	if slices.Equal(used, p.serving) {
		return ""
	}
	return fmt.Sprintf("the router uses %s instead of %s", names(used), names(p.serving))
}

func names(list []*director) string {
	var out []string
	for _, d := range list {
		out = append(out, d.name)
	}
	if len(out) == 0 {
		return "no director"
	}
	return strings.Join(out, ", ")
}

// startRouted starts ipvsd, and BIRD to announce the address.
func (d *director) startRouted() {
	d.start()
	d.net.bird(d.host, routing.BIRDDirector)
}

// bird starts BIRD with a file of deploy/routing, without the part for OSPF.
func (f *network) bird(h *lab.Host, example string) {
	text, _, _ := strings.Cut(example, "# ---- OSPF ----")
	file := filepath.Join(f.dir, h.Name+"-bird.conf")
	f.must(os.WriteFile(file, []byte(text), 0o644))
	h.Private("/run/bird")
	bird, err := programPath("bird")
	f.must(err)
	h.Start(bird, "-f", "-c", file)
}

// routedNetwork prints the network of `ipvsd demo --scale` and the operator's setup commands.
func (t *printer) routedNetwork(ctx context.Context, f *network) {
	t.line(terminal.Plain, "")
	t.line(terminal.Bold, "Several active directors: one client, a router, four directors, three web servers (nginx)")
	t.line(terminal.Plain, "")
	for _, l := range []string{
		"client     router      directors, all with " + f.vip + "      web servers",
		"                  +--> loadb1  192.0.2.111 --+",
		"                  +--> loadb2  192.0.2.112 --+       +--> web1  192.0.2.101",
		"  ---------> -----+--> loadb3  192.0.2.113 --+-------+--> web2  192.0.2.102",
		"                  +--> loadb4  192.0.2.114 --+       +--> web3  192.0.2.103",
	} {
		t.line(terminal.Plain, textIndent+l)
	}
	t.line(terminal.Plain, "")
	t.say("On each web server, once. Its replies go to the client directly, not by way of a director:")
	t.command("web1", "ipvsd realserver setup --vip "+f.vip, f.setup)
	t.line(terminal.Plain, "")
	t.say("On all directors, the same cluster key and the same configuration file:")
	t.command("loadb1", "cat "+configPath, f.config)
	t.read(ctx)
	t.line(terminal.Plain, "")
	t.say("BIRD announces the VIP to the router. Its file comes with ipvsd:")
	t.command("loadb1", "cp /usr/share/doc/ipvsd/examples/bird-director.conf /etc/bird/bird.conf", "")
	t.read(ctx)
}

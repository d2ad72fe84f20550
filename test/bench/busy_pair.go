package main

import (
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// busyPair is a segment with a pair of directors, a router for many clients, and one host with all real servers.
// The router and that host count and drop the clients' packets.
type busyPair struct {
	*segment
	farm            *lab.Host
	forward         string // "dr" or "nat"
	snat            bool
	sender          frameSender
	active, standby *director // nil without directors
}

const (
	snatMethod = "snat" // nat with the VIP as the source
	pushPort   = 9      // only with snat
)

var busyReals = []string{"192.168.0.11", "192.168.0.12", "192.168.0.13", "192.168.0.14"}

// statefulFirewall does to a packet what ufw does, in short.
const statefulFirewall = `table inet filter {
	chain input {
		type filter hook input priority 0; policy drop
		iif lo accept
		ct state established,related accept
		ct state invalid drop
		ip protocol { icmp, vrrp, igmp } accept
		ip daddr 224.0.0.0/4 accept
		tcp dport { 22, 53, 80, 7946 } accept
		udp dport { 53, 7946 } accept
	}
}`

// busyPair returns the segment without directors. The frames go straight to the other side.
func (b *bench) busyPair(forward string) *busyPair {
	p := &busyPair{segment: b.segment(lab.New(b.stage), "lan", 0), forward: forward}
	p.ports = nil
	sources := frameClients
	if p.snat = forward == snatMethod; p.snat {
		p.forward, sources = "nat", shared+"/32"
	}
	p.farm = p.host("farm", busyReals[0])
	for _, addr := range busyReals[1:] {
		p.farm.AddAddr("eth0", addr+"/24")
	}
	if p.snat {
		p.farm.Web(":80", p.farm.Name)
	} else {
		realServer(p.farm, shared)
	}
	const sink = `tc qdisc add dev eth0 ingress
		tc filter add dev eth0 parent ffff: protocol ip u32 match ip "$0" "$1" action drop`
	p.client.Run("sh", "-ec", sink, "dst", frameClients)
	p.farm.Run("sh", "-ec", sink, "src", sources)

	p.sender = frameSender{clients: b.outlet(p.client, p.farm), servers: b.outlet(p.farm, p.client), nat: p.forward == "nat"}
	if p.sender.nat {
		p.sender.listener = b.listener(p.farm, netip.MustParsePrefix(sources))
	}
	return p
}

// start adds the directors, and returns when they have finished the work of their start.
func (p *busyPair) start(k kind, firewall bool) {
	d := p.duo(k)
	p.active, p.standby = d.directors[0], d.directors[1]
	for i, l := range d.directors {
		l.host.Route("0.0.0.0/0", clientAddr)
		if p.sender.nat {
			l.host.SetSysctl("net.ipv4.ip_forward", "1")
			l.host.SetSysctl("net.ipv4.conf.all.send_redirects", "0")
			l.host.SetSysctl("net.ipv4.conf.eth0.send_redirects", "0")
		}
		if firewall {
			l.host.Run("nft", statefulFirewall)
		}
		if p.snat && !k.ours() {
			d.addSNAT(l, d.directors[1-i])
		}
		if firewall || p.snat {
			l.host.Run("modprobe", "nf_conntrack")
			l.host.SetSysctl("net.netfilter.nf_conntrack_checksum", "0") // a network card would have checked it
		}
		if k.ours() {
			d.write(l, d.ipvsdFile(i)+p.ipvsdServices())
		} else {
			d.write(l, d.keepalivedFile(i)+p.keepalivedServices())
		}
		l.start()
		p.b.stage.Cleanup(func() { p.b.stop(l.proc) })
		lab.Within(p.b.stage, time.Minute, "the first director has the VIP", p.active.holds.has)
	}
	if active, _ := d.settled(); active != p.active {
		p.b.stage.Fatalf("%s is active, want %s", active.name, p.active.name)
	}
	for _, l := range d.directors {
		l.holds.stop() // each renewal of the VIP would wake this program
	}
	p.sender.clients, p.sender.servers = p.b.outlet(p.client, p.active.host), p.b.outlet(p.farm, p.active.host)
	time.Sleep(15 * time.Second) // ipvsd runs its doctor
}

func (p *busyPair) ipvsdServices() string {
	snat, pushes := "", ""
	if p.snat {
		snat = fmt.Sprintf("snat = %q", shared)
		const text = "[[virtual]]\naddress = \"%s:%d\"\npool = \"web\"\nforward = \"nat\"\ncheck = { type = \"on\" }\n%s\n"
		pushes = fmt.Sprintf(text, shared, pushPort, snat)
	}
	return pushes + fmt.Sprintf(`[[pool]]
name = "web"
real = [{ address = "%[1]s" }]
[[virtual]]
address = "%[2]s:80"
pool = "web"
scheduler = "wlc"
forward = %[3]q
check = { type = "http", request = "/", status = 200, interval = "2s", timeout = "2s" }
%[4]s
[[virtual]]
address = "%[2]s:53"
protocol = "udp"
pool = "web"
scheduler = "wlc"
forward = %[3]q
check = { type = "on" }
`, strings.Join(busyReals, `" }, { address = "`), shared, p.forward, snat)
}

func (p *busyPair) keepalivedServices() string {
	var b strings.Builder
	service := func(protocol string, port int, check string) {
		fmt.Fprintf(&b, "virtual_server %s %d {\ndelay_loop 2\nlb_algo wlc\nlb_kind %s\nprotocol %s\n",
			shared, port, strings.ToUpper(p.forward), protocol)
		for _, addr := range busyReals {
			fmt.Fprintf(&b, "real_server %s %d {\n%s}\n", addr, port, check)
		}
		b.WriteString("}\n")
	}
	service("TCP", 80, "HTTP_GET {\nconnect_timeout 2\nurl {\npath /\nstatus_code 200\n}\n}\n")
	service("UDP", 53, "")
	if p.snat {
		service("TCP", pushPort, "")
	}
	return b.String()
}

// arrived returns how many packets have reached the real servers and the clients so far.
func (p *busyPair) arrived() (sum int) {
	for _, h := range []*lab.Host{p.client, p.farm} {
		_, text, _ := strings.Cut(h.Run("tc", "-s", "qdisc", "show", "dev", "eth0", "ingress"), "dropped")
		var dropped int
		_, err := fmt.Sscanf(text, "%d", &dropped)
		p.b.stage.must(err)
		sum += dropped
	}
	return sum
}

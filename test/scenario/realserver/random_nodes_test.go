package realserver

import (
	"math/rand/v2"
	"slices"
	"strings"
)

// nodeRecipe is a real server that is set up by hand, right or wrong. It doesn't know whether it works.
type nodeRecipe struct {
	ipv6     bool
	method   string
	twoCards bool   // eth1 is in an inner network, with the director
	inner    bool   // the director sends to eth1
	active   bool   // the node is the active director
	card     string // the interface in the VIP's network
	commands []string
	flags    []string // for ipvsd realserver

	knowsRouter bool   // it has a permanent neighbor entry for the router
	heldByIpvsd bool   // ipvsd holds the VIP while the status runs; the node is observed after a failover
	hasTable    bool   // IPVS has a service for the VIP, although the node is no director
	webPort     string // default: 80

	// The ingredients whose effect a node can't see, as a note must name them.
	mayDrop, mayLeak []string

	random *rand.Rand
}

// expand replaces the variables in a command.
func (r *nodeRecipe) expand(text string) string {
	values := []string{
		"$VIP", "192.168.0.105", "$LAN.", "192.168.0.", "$INNER.", "10.0.0.", "$FAR.", "198.51.100.",
		"$HOST", "32", "$NET", "24", "$IPTABLES", "iptables-legacy", "$IP", "ip", "[", "", "]", "",
	}
	if r.ipv6 {
		values = []string{
			"$VIP", "fd00::105", "$LAN.", "fd00::", "$INNER.", "fd01::", "$FAR.", "2001:db8::",
			"$HOST", "128", "$NET", "64", "$IPTABLES", "ip6tables-legacy", "$IP", "ip -6",
		}
	}
	return strings.NewReplacer(append(values, "$CARD", r.card)...).Replace(text)
}

func (r *nodeRecipe) add(commands ...string) { r.commands = append(r.commands, commands...) }

func (r *nodeRecipe) oneOf(choices ...string) string { return choices[r.random.IntN(len(choices))] }

func (r *nodeRecipe) oneIn(n int) bool { return r.random.IntN(n) == 0 }

func (r *nodeRecipe) set(link, name, value string) {
	r.add("echo " + value + " >/proc/sys/net/ipv4/conf/" + link + "/" + name)
}

// network returns the variable for the network in which the director reaches the node.
func (r *nodeRecipe) network() string {
	if r.inner {
		return "$INNER."
	}
	return "$LAN."
}

func randomNode(seed uint64) *nodeRecipe {
	r := &nodeRecipe{random: rand.New(rand.NewPCG(seed, 0)), card: "eth0", flags: []string{"--vip", "$VIP"}}
	r.ipv6 = r.oneIn(6)
	r.method = r.oneOf("dr", "dr", "dr", "dr", "dr", "tun", "tun", "gre", "nat", "nat")
	r.twoCards = r.oneIn(2)
	r.inner = r.twoCards && !r.oneIn(3)
	r.active = r.method == "dr" && r.oneIn(7)
	r.addCards()
	r.addARPSettings()
	switch {
	case r.active:
		r.addDirector()
	case r.method == "nat":
		r.addNAT()
	case r.method == "dr" && r.oneIn(3):
		r.addLookalike()
	case r.method == "dr":
		r.addDirectRouting()
	default:
		r.addTunnel()
	}
	if !r.ipv6 && !r.active && !r.hasTable {
		r.addARPRules()
	}
	return r
}

func (r *nodeRecipe) addCards() {
	if r.oneIn(4) {
		r.card = "uplink"
		r.add("ip link add uplink up type "+r.oneOf("bridge", "bond"), "ip link set eth0 down", "ip link set eth0 master uplink", "ip link set eth0 up")
	}
	r.add("ip addr add $LAN.101/$NET dev $CARD")
	if r.oneIn(4) {
		r.add(r.oneOf("ip link add other up type bridge", "ip link add other up link $CARD type vlan id 7"), "ip addr add 172.17.0.1/16 dev other")
	}
}

func (r *nodeRecipe) addARPSettings() {
	link := r.oneOf("all", "all", "all", "$CARD", "$CARD", "lo")
	r.set(link, "arp_ignore", r.oneOf("0", "1", "1", "1", "1", "2", "3"))
	r.set(link, "arp_announce", r.oneOf("0", "1", "2", "2", "2", "2", "2"))
	if r.oneIn(8) {
		r.set("$CARD", "arp_ignore", r.oneOf("1", "3", "4"))
	}
}

func (r *nodeRecipe) addARPRules() {
	if !r.oneIn(3) {
		return
	}
	addr := r.oneOf("$VIP", "$VIP", "$LAN.10")
	if addr == "$VIP" && r.oneIn(6) {
		r.add("arptables-legacy -A INPUT -j ACCEPT", "arptables-legacy -A OUTPUT -j ACCEPT")
		r.mayLeak = append(r.mayLeak, "only a firewall rule")
	}
	r.add("arptables-legacy -A INPUT -d " + addr + " -j DROP")
	if !r.oneIn(3) {
		r.add("arptables-legacy -A OUTPUT -s " + addr + " -j mangle --mangle-ip-s $LAN.101")
	}
}

func (r *nodeRecipe) addDirector() {
	r.add("ip route add default via $LAN.1", "ip addr add $VIP/"+r.oneOf("$HOST", "$NET")+" dev $CARD")
	if r.oneIn(2) {
		r.add("ip addr add $VIP/$HOST dev lo")
	}
	service := "-t [$VIP]:80"
	if !r.ipv6 && r.oneIn(2) {
		service = "-f 1"
		r.add("$IPTABLES -t mangle -A PREROUTING -d $VIP -j MARK --set-mark 1")
	}
	r.add("ipvsadm -A "+service, "ipvsadm -a "+service+" -r [$LAN.101]:80 -g")
}

func (r *nodeRecipe) addDirectRouting() {
	r.add(r.oneOf("ip route add default via $LAN.1", "ip route add default via $LAN.1 metric 100"))
	const dummy = "ip link add vip0 up type dummy; ip addr add $VIP/"
	ways := []string{
		"true",
		"ip addr add $VIP/$HOST dev lo",
		"ip addr add $VIP/$NET dev lo",
		dummy + "$HOST dev vip0",
		dummy + "$NET dev vip0",
		dummy + "$HOST dev vip0; ip link set vip0 down",
		"ip addr add $VIP/$HOST dev $CARD",
		"ip addr add $VIP/$NET dev $CARD",
		"ip route add local $VIP dev lo",
		"$IPTABLES -t nat -A PREROUTING -d $VIP -p tcp --dport 80 -j REDIRECT",
		"$IPTABLES -t nat -A PREROUTING -p tcp --dport 80 -j REDIRECT",
		"$IPTABLES -t nat -A PREROUTING -d $LAN.10 -p tcp --dport 80 -j REDIRECT",
	}
	if !r.ipv6 {
		ways = append(ways,
			"ip addr add $VIP/32 dev lo scope host",
			"ip addr add $VIP/32 broadcast $VIP dev lo label lo:0; ip route add $VIP dev lo")
	}
	r.add(r.oneOf(ways...))
	filter := r.oneOf("0", "1", "1", "2")
	r.set("all", "rp_filter", filter)
	if filter == "1" && r.inner {
		r.mayDrop = append(r.mayDrop, "rp_filter is strict on eth1")
	}
}

// addLookalike makes a real server that resembles an active director, or one whose rules replace the VIP.
func (r *nodeRecipe) addLookalike() {
	const (
		onLoopback = "ip addr add $VIP/$HOST dev lo"
		onDummy    = "ip link add kube-ipvs0 up type dummy; ip addr add $VIP/$HOST dev kube-ipvs0"
		nat        = "$IPTABLES -t nat "
		redirect   = " -d $VIP -p tcp -j REDIRECT --dport "
	)
	r.add("ip route add default via $LAN.1")
	r.set("all", "rp_filter", "0")
	switch r.oneOf("ipvsd", "table", "table", "rule for another port", "rule for the server", "rule for local addresses") {
	case "ipvsd":
		r.heldByIpvsd = true
		r.add(r.oneOf(onLoopback, onLoopback, "true"))
	case "table":
		r.hasTable = true
		r.add(r.oneOf(onDummy, onLoopback, "ip addr add $VIP/$HOST dev $CARD"))
		r.add("ipvsadm -A -t [$VIP]:81", "ipvsadm -a -t [$VIP]:81 -r [$INNER.77]:81 "+r.oneOf("-m", "-g"))
	case "rule for another port":
		r.set("all", "arp_ignore", "1") // without it, the node gets only a note
		r.add(r.oneOf(onLoopback, "true"), nat+"-A PREROUTING"+redirect+r.oneOf("443", "443 --to-ports 8443"))
	case "rule for the server":
		r.webPort = "8080"
		r.add(r.oneOf(onLoopback, "true"), nat+"-A PREROUTING"+redirect+"80 --to-ports 8080")
	case "rule for local addresses":
		r.add(nat+"-N PORTS", nat+"-N WEB", nat+"-A PREROUTING -m addrtype --dst-type LOCAL -j PORTS", nat+"-A PORTS -j WEB")
		r.add(r.oneOf(onLoopback, "true"), nat+"-A WEB"+redirect+"80")
	}
}

func (r *nodeRecipe) addTunnel() {
	link := map[string]string{"tun": "tunl0", "gre": "gre0"}[r.method]
	if r.ipv6 {
		link = map[string]string{"tun": "ip6tnl0", "gre": "ip6gre0"}[r.method]
	}
	isUp := !r.oneIn(6)
	if link == "tunl0" && isUp && r.oneIn(4) {
		link = "lvs0"
		r.add("ip tunnel add lvs0 mode ipip local " + r.network() + "101")
	}
	if isUp {
		r.add("ip link set " + link + " up")
	}
	place := r.oneOf(link, link, link, link, "lo", "")
	if place != "" {
		r.add("ip addr add $VIP/$HOST dev " + place)
	}
	if place != link || r.oneIn(3) {
		r.flags = append(r.flags, "--method", r.method)
	}
	r.add("ip route add default via $LAN.1")
	r.set("all", "rp_filter", r.oneOf("0", "0", "1", "2"))
	r.set(link, "rp_filter", r.oneOf("0", "1", "2"))
}

func (r *nodeRecipe) addNAT() {
	gateway, own := r.network()+"103", r.network()+"101"
	r.flags = append(r.flags, "--method", "nat", "--gateway", gateway)
	right, wrong := "ip route add default via "+gateway, "ip route add default via $LAN.1"
	table := wrong + "; " + right + " table 80; "
	r.add(r.oneOf(
		"true",
		right,
		wrong,
		right+" metric 10; "+wrong+" metric 20",
		right+" metric 20; "+wrong+" metric 10",
		"ip route add $FAR.0/$NET via "+gateway,
		table+"$IP rule add from "+own+" table 80",
		table+"$IP rule add from $INNER.77 table 80",
		table+"$IP rule add fwmark 7 table 80",
		table+"$IP rule add fwmark 7 table 80; $IPTABLES -t mangle -A INPUT -p tcp --dport 80 -j CONNMARK --set-mark 7; "+
			"$IPTABLES -t mangle -A OUTPUT -j CONNMARK --restore-mark",
		right+"; "+wrong+" table 80; $IP rule add from "+own+" table 80",
	))
	if r.oneIn(5) {
		r.add("ip addr add $VIP/$HOST dev " + r.oneOf("lo", "$CARD"))
	}
}

// notesNaming returns the notes that name one of the causes.
func notesNaming(notes []nodeFinding, causes []string) []nodeFinding {
	return slices.DeleteFunc(slices.Clone(notes), func(f nodeFinding) bool {
		return !slices.ContainsFunc(causes, func(cause string) bool { return strings.Contains(f.What, cause) })
	})
}

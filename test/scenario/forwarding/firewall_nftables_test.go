package forwarding

import (
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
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

var (
	walledUDP     = walledService{"udp", "udp", 7004, 0, ""}
	walledUDPNAT  = walledService{"udpnat", "udp", 7005, 0, `forward = "nat"`}
	walledSNAT    = walledService{"snat", "tcp", 7006, 1, "forward = \"nat\"\nsnat = true"}
	walledMark    = walledService{"mark", "tcp", 7007, 0, "fwmark = 7"}
	walledMarkUDP = walledService{"markudp", "udp", 7011, 0, "fwmark = 11"}
	walledLocal   = walledService{"local", "tcp", 7008, -1, ""}
	walledChecked = walledService{"checked", "tcp", 7009, 0, `check = { type = "connect", path = "vip", interval = "1s", fall = 1 }`}

	walledTunnel = walledService{"tun", "tcp", 7002, 1, `forward = "tun"`}
	walledDirect = []walledService{walledDR, walledTunnel, walledUDP, walledMark, walledLocal}
	walledMixed  = append(slices.Clip(walledDirect), walledNAT, walledUDPNAT, walledChecked)
	walledAll    = append(slices.Clip(walledMixed), walledSNAT)
)

// markRules mark the packets of walledMark, as its operator would.
const markRules = `table inet marks { chain in { type filter hook prerouting priority mangle;
	tcp dport 7007 meta mark set 7; udp dport 7011 meta mark set 11; }; }
`

// rules returns what `ipvsd firewall` prints for a file.
func (w *walled) rules(format, file string) string {
	w.T.Helper()
	cmd := w.Host.Command(w.T.Context(), farm.Binary(), "firewall", "--format", format, "-c", w.Save("rules.toml", file))
	out, err := cmd.Output()
	if err != nil {
		w.T.Fatalf("ipvsd firewall: %v\n%s", err, out)
	}
	return string(out)
}

func (w *walled) nft(rules string) {
	w.T.Helper()
	w.Host.Run("nft", "-f", w.Save("rules.nft", rules))
}

// clusterFile returns the file of a director of the cluster.
func (w *walled) clusterFile(i int, services ...walledService) string {
	head, _, _ := strings.Cut(w.Cluster.File(i, farm.Witnessed+"\n#end"), "#end")
	return head + w.virtuals(services...)
}

// everyMode takes a firewall through all kinds of services: first on a single director
// that runs before the firewall does, then in a cluster that starts after it. open
// applies the output of `ipvsd firewall`.
func (w *walled) everyMode(format string, start, reload func(), open func(rules string)) {
	t := w.T
	direct, mixed, all := walledDirect, walledMixed, walledAll
	if format == "firewalld" { // each of its commands takes seconds here
		direct = []walledService{walledDR, walledTunnel}
		mixed = append(slices.Clip(direct), walledNAT, walledChecked)
		all = append(slices.Clip(mixed), walledSNAT)
	}
	w.nft(markRules)
	w.StartReady(w.virtuals(direct...))
	w.works("no firewall", w.Status)
	if tables := w.sh("nft list tables"); strings.Contains(tables, "ipvsd") || w.Host.Sysctl("net.netfilter.nf_conntrack_count") != "0" {
		t.Errorf("without a firewall, connections are tracked, or there are tables:\n%s", tables)
	}

	start()
	time.Sleep(3 * time.Second)
	for _, vip := range w.vips {
		for _, s := range w.services {
			if w.answers(s, vip) {
				t.Errorf("%s answers although its port is closed", s.nameOn(vip))
			}
		}
	}
	named := slices.DeleteFunc(slices.Clone(all), func(s walledService) bool { return s == walledMark })
	everything := w.clusterFile(0, all...)
	found, _ := w.findings(w.Save("all.toml", everything), w.Socket())
	for _, want := range append(w.each("firewall", named...),
		"firewall cluster 7946/tcp", "firewall cluster 7946/udp") {
		if !slices.Contains(found, want) {
			t.Errorf("the ports are closed, but the doctor lacks %q: %q", want, found)
		}
	}

	open(w.rules(format, w.virtuals(all...)))
	for _, services := range [][]walledService{direct, mixed, all} {
		when := fmt.Sprintf("%d kinds of services", len(services))
		w.Reload(w.virtuals(services...))
		if format == "firewalld" && len(services) == len(mixed) {
			w.sh(w.doctorFinds("the reverse path filter", "firewall checked6"))
		}
		time.Sleep(3 * time.Second) // a check that the firewall drops has failed by now
		w.works(when, w.Status)
		w.doctorFinds(when)
		if got, want := w.Host.Sysctl("net.ipv4.vs.conntrack") == "1", len(services) > len(direct); got != want {
			t.Errorf("%s: net.ipv4.vs.conntrack is on: %t", when, got)
		}
	}
	reload()
	w.works("after a reload of the firewall", w.Status)
	w.WantExit(0, "drain", "192.168.0.102", "--wait")
	w.Proc.Signal(syscall.SIGTERM)
	_ = w.Proc.Wait(10 * time.Second)
	w.Try("clean", "--state-dir", w.StateDir())
	if tables := w.sh("nft list tables"); strings.Contains(tables, "ipvsd") {
		t.Errorf("ipvsd clean left tables:\n%s", tables)
	}
	w.Host.SetSysctl("net.ipv4.vs.conntrack", "0")

	services := []walledService{walledDR, walledTunnel, walledNAT}
	before := w.rules(format, w.virtuals(all...))
	open(newLines(before, w.rules(format, w.clusterFile(0, services...))))
	w.StartWith(func(i int) string { return w.clusterFile(i, services...) })
	w.failsOver()
}

// newLines omits the rules that were applied before, which would only cost time.
func newLines(before, now string) string {
	var b strings.Builder
	for line := range strings.Lines(now) {
		if !strings.Contains(before, line) || strings.Contains(line, "--reload") {
			b.WriteString(line)
		}
	}
	return b.String()
}

// failsOver moves connections to the director with the firewall, which has seen none of
// their packets. On each, the first packet after that is another one.
func (w *walled) failsOver() {
	t, first := w.T, w.Directors[0]
	move := func(to string) {
		first.Must("failover", "--to", to)
		w.AwaitHolder(to)
	}
	move("loadb2")
	w.serves("on the director without a firewall")
	dial := func(s walledService, vip string) net.Conn {
		c, err := w.Client.Dial("tcp", scenario.Target(vip, s.port), time.Second)
		if err == nil {
			err = ask(c, time.Second)
		}
		if err != nil {
			t.Fatalf("%s: %v", s.nameOn(vip), err)
		}
		return c
	}
	talking, closing := map[string]net.Conn{}, []net.Conn{}
	for _, vip := range w.vips {
		for _, s := range w.services {
			talking[s.nameOn(vip)], closing = dial(s, vip), append(closing, dial(s, vip))
		}
	}
	// A connection through nat on which the real server sends first.
	w.echoes[slices.IndexFunc(w.echoes, func(e *lab.Echo) bool { return e.Name == "nat" })].Close()
	talking["nat4"].Close()
	delete(talking, "nat4")
	server, client := connectedPair(t, w.Nodes[0], scenario.Target("192.168.0.101", walledNAT.port), w.Client, scenario.Target(farm.VIP4, walledNAT.port))
	time.Sleep(scenario.SyncDelay)

	move("loadb1")
	time.Sleep(time.Second) // until the old director has stopped sending its connections, which would count as open again
	if err := pushes(server, client); err != nil {
		t.Errorf("the download through nat: %v", err)
	}
	for name, c := range talking {
		if err := ask(c, 5*time.Second); err != nil {
			t.Errorf("%s after the failover: %v", name, err)
		}
		c.Close()
	}
	for _, c := range append(closing, server, client) {
		c.Close()
	}
	lab.Eventually(t, "the connections end after the failover", func() bool {
		return w.open() == 0 && !slices.ContainsFunc(first.Status().Virtuals, func(v status.Virtual) bool { return v.Reals[0].Active > 0 })
	})
	if found, cures := w.findings(first.Config(), first.Socket()); len(found) > 0 {
		t.Errorf("in the cluster, the doctor finds %q\n%s", found, cures)
	}
}

// reopens wants the doctor's cure to open a port that a script denies.
func (w *walled) reopens(deny string) {
	w.T.Helper()
	w.sh(deny)
	found, cures := w.findings(w.Directors[0].Config(), w.Directors[0].Socket())
	if w.answers(walledDR, farm.VIP4) || !slices.Contains(found, "firewall dr4") {
		w.T.Fatalf("the port is open, or the doctor doesn't say that it is closed: %q", found)
	}
	w.sh(cures)
	w.services = []walledService{walledDR}
	w.serves("after " + cures)
}

// passesTooBig lets the client say that an answer of the real server was too big, as a router would.
func (w *walled) passesTooBig(s walledService, vip string) {
	t := w.T
	w.Nodes[0].Run("sh", "-ec", "ip route flush cache; ip -6 route flush cache")
	c, err := w.Client.Dial("udp", scenario.Target(vip, s.port), time.Second)
	if err == nil {
		defer c.Close()
		err = ask(c, time.Second)
	}
	if err != nil {
		t.Fatal(err)
	}
	from, to := netip.MustParseAddr(vip), netip.MustParseAddrPort(c.LocalAddr().String())
	network, message := "ip4:icmp", []byte{3, 4, 0, 0, 0, 0, 5, 20, 0x45, 0, 5, 220, 0, 0, 0x40, 0, 64, 17, 0, 0} // 5, 20: an MTU of 1300
	if from.Is6() {
		network, message = "ip6:ipv6-icmp", []byte{2, 0, 0, 0, 0, 0, 5, 20, 0x60, 0, 0, 0, 5, 180, 17, 64}
	}
	message = slices.Concat(message, from.AsSlice(), to.Addr().AsSlice())
	for _, field := range []uint16{s.port, to.Port(), 1460, 0} {
		message = binary.BigEndian.AppendUint16(message, field)
	}
	sum := 0
	for pair := range slices.Chunk(message, 2) {
		sum = (sum + int(binary.BigEndian.Uint16(pair))) % 0xffff
	}
	if from.Is4() { // the kernel computes that of ICMPv6
		binary.BigEndian.PutUint16(message[2:], ^uint16(sum))
	}
	var icmp net.Conn
	if err := w.Client.Do(func() (err error) { icmp, err = net.Dial(network, vip); return err }); err != nil {
		t.Fatal(err)
	}
	defer icmp.Close()
	if _, err := icmp.Write(message); err != nil {
		t.Fatal(err)
	}
	lab.Eventually(t, "the real server learns the path MTU from "+vip, func() bool {
		return strings.Contains(w.Nodes[0].Run("ip", "route", "get", to.Addr().String(), "from", vip), "mtu 1300")
	})
}

func TestUFW(t *testing.T) {
	w := newWalled(t, []string{farm.VIP4, farm.VIP6}, walledAll...)
	w.everyMode("ufw",
		func() { w.sh("ufw logging off; ufw --force enable") },
		func() { w.sh("echo net/ipv4/ip_forward=0 >>/etc/ufw/sysctl.conf; ufw reload") },
		func(rules string) { w.sh("ufw allow 7007/tcp\n" + rules) })
	w.reopens("ufw delete allow proto tcp to 192.168.0.105 port 7001; ufw deny to 192.168.0.96/28 port 7001")
}

// statefulRules returns a rule set of nftables with more rules for its chain input.
func statefulRules(input string) string {
	return "flush ruleset\n" + markRules + `table inet filter {
	chain input {
		type filter hook input priority filter; policy drop;
		iif lo accept
		icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept
		ct state established,related accept
		` + input + `
	}
	chain forward {
		type filter hook forward priority filter; policy drop;
		ct state established,related accept
	}
}
`
}

func TestNftablesFirewall(t *testing.T) {
	w := newWalled(t, []string{farm.VIP4, farm.VIP6}, walledAll...)
	rules := strings.Replace(statefulRules("ct state invalid drop"), "drop;\n\t\tct state established,related accept", "drop;", 1)
	w.everyMode("nftables",
		func() { w.nft(rules) },
		func() {
			w.nft(rules)
			time.Sleep(500 * time.Millisecond)
			if tables := w.sh("nft list tables"); strings.Count(tables, "ipvsd") != 6 {
				t.Errorf("half a second after flush ruleset, the tables are\n%s", tables)
			}
		},
		func(more string) {
			w.nft(more)
			rules += more
		})
}

// TestRuleSets has rule sets that a careless cure would break or open, and Docker's.
func TestRuleSets(t *testing.T) {
	sctp := walledService{"sctp", "sctp", 7010, 0, ""}
	w := newWalled(t, []string{farm.VIP4, farm.VIP6}, append(slices.Clip(walledAll), sctp, walledMarkUDP)...)
	direct, mixed := []walledService{walledDR, walledTunnel}, []walledService{walledDR, walledTunnel, walledNAT}
	w.StartReady(w.virtuals(direct...))
	use := func(rules string, services ...walledService) {
		t.Helper()
		w.Reload(w.virtuals(walledDR))
		w.Host.SetSysctl("net.ipv4.vs.conntrack", "0")
		w.nft(rules)
		w.Reload(w.virtuals(services...))
		time.Sleep(3 * time.Second)
	}

	// Only new packets: untracked ones would be dropped, and with the sysctl for nat, an ACK would be invalid.
	const onlyNew = "meta l4proto { icmp, icmpv6 } accept\nct state invalid drop\ntcp dport 7001-7007 ct state new accept"
	use(statefulRules(onlyNew), walledDR, walledTunnel, walledNAT, walledMark)
	w.works("ct state new, with nat", w.Status)
	use(statefulRules(onlyNew), direct...)
	w.serves("ct state new")
	w.sh(w.doctorFinds("ct state new", w.each("firewall-close", direct...)...))
	w.works("ct state new, with the doctor's rules", w.Status)
	w.doctorFinds("ct state new, with the doctor's rules")

	use(statefulRules("tcp dport 7001-7003 ct state new,invalid accept"), mixed...)
	w.works("invalid packets are accepted", w.Status)
	w.doctorFinds("invalid packets are accepted")

	use(statefulRules("ct state invalid drop\nsctp dport 7010 accept"), sctp)
	w.serves("SCTP")

	// The printed rules, or those of the doctor, let ICMP for the path MTU pass.
	use(statefulRules("ct state invalid drop\nudp dport 7004 accept"), walledUDP)
	w.doctorFinds("no ICMP", "firewall-note ICMP for "+farm.VIP4, "firewall-note ICMP for "+farm.VIP6)
	w.nft(w.rules("nftables", w.virtuals(walledUDP)))
	w.doctorFinds("ICMP by the printed rules")
	for _, vip := range w.vips {
		w.passesTooBig(walledUDP, vip)
	}
	use(statefulRules("udp dport 7011 accept"), walledMarkUDP)
	w.Reload(w.virtuals(walledMarkUDP) + fmt.Sprintf("[[vip]]\naddress = %q\n[[vip]]\naddress = %q\n", farm.VIP4, farm.VIP6))
	w.serves("a mark")
	w.sh(w.doctorFinds("no ICMP for a mark", w.each("firewall-note ICMP for", walledMarkUDP)...))
	w.sh("nft insert rule inet filter input ct state invalid drop") // before all other rules, as in ufw
	w.doctorFinds("ICMP by the doctor's rules")
	for _, vip := range w.vips {
		w.passesTooBig(walledMarkUDP, vip)
	}

	// A gateway that masquerades all that it sends.
	use(statefulRules("ct state invalid drop\ntcp dport 7001-7003 accept")+
		"table inet nat { chain out { type nat hook postrouting priority srcnat; oif eth0 masquerade; }; }", mixed...)
	w.works("masquerading", w.Status)

	// What Docker 28 writes, without a published port.
	use("flush ruleset", mixed...)
	w.sh(`for t in iptables ip6tables; do
		$t -P FORWARD DROP
		for chain in DOCKER-USER DOCKER-FORWARD DOCKER; do $t -N $chain; done
		$t -A FORWARD -j DOCKER-USER
		$t -A FORWARD -j DOCKER-FORWARD
		$t -A DOCKER-FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
		$t -A DOCKER-FORWARD -o docker0 -j DOCKER
		$t -A DOCKER-FORWARD -i docker0 -j ACCEPT
		$t -A DOCKER ! -i docker0 -o docker0 -j DROP
		$t -t nat -N DOCKER
		$t -t nat -A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER
	done
	iptables -t nat -A POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE`)
	w.services = direct
	w.works("Docker", w.Status)
	if cures := w.doctorFinds("Docker", w.each("firewall", walledNAT)...); !strings.Contains(cures, "DOCKER-USER") {
		t.Errorf("the cure for Docker is\n%s", cures)
	}
	w.sh(w.rules("iptables", w.virtuals(walledDR, walledTunnel, walledNAT, walledSNAT)))
	time.Sleep(time.Second)
	w.services = mixed
	w.works("Docker with the rules", w.Status)
	w.Reload(w.virtuals(walledDR, walledTunnel, walledNAT, walledSNAT))
	w.works("Docker with snat", w.Status)
	w.doctorFinds("Docker with the rules")

	// The doctor finds a closed port if, and only if, a client does. Its cure opens the port.
	w.vips = []string{farm.VIP4}
	use("flush ruleset", walledDR)
	try := func(name string, open bool) {
		t.Helper()
		time.Sleep(time.Second)
		if w.answers(walledDR, farm.VIP4) != open {
			t.Errorf("%s: the port is open: %t", name, !open)
		}
		found, cures := w.findings(w.Config(), w.Socket())
		if slices.Contains(found, "firewall dr4") == open {
			t.Errorf("%s: the doctor finds %q", name, found)
		} else if !open {
			w.sh(cures)
			w.serves(name + ", after " + cures)
		}
	}
	for rule, open := range map[string]bool{
		"ct state untracked accept":                                    false,
		"tcp dport { 22, 7000-7001 } accept":                           true,
		"tcp dport { 22, 7002-7100 } accept":                           false,
		"tcp dport != { 22, 7001 } accept":                             false,
		"meta l4proto . th dport { tcp . 7001 } accept":                true,
		"meta l4proto . th dport { udp . 7001 } accept":                false,
		"tcp dport vmap { 7001 : drop, 22 : accept }\naccept":          false,
		"ct state vmap { new : accept }":                               true,
		`iifname "eth*" tcp dport 7001 accept`:                         true,
		`iifname "wg0" accept`:                                         false,
		"ip daddr 192.168.0.96/28 accept":                              true,
		"ip daddr 192.168.0.111 accept":                                false,
		"ip saddr 192.168.0.0/24 accept":                               true,
		"tcp dport 7001 limit rate 100/second accept":                  true,
		"tcp dport 7001 tcp flags != syn accept":                       false,
		"tcp flags != syn ct state new drop\ntcp dport 7001 accept":    false,
		"tcp dport 7001 counter reject with tcp reset\ncounter accept": false,
	} {
		w.nft(statefulRules(rule))
		try(rule, open)
	}
	w.nft("flush ruleset")
	for _, program := range []string{"iptables-nft", "iptables-legacy"} {
		for rule, open := range map[string]bool{
			"-p tcp -m multiport --dports 22,7000:7001 -m comment --comment web": true,
			"-p tcp -m multiport --dports 22,7002:7100":                          false,
			"-i eth+ -p tcp --dport 7001 -m state --state NEW":                   true,
			"! -i eth0":                      false,
			"-d 192.168.0.112/28":            false,
			"-m addrtype --dst-type LOCAL":   true,
			"-m addrtype ! --dst-type LOCAL": false,
		} {
			w.sh(fmt.Sprintf("t=%s; $t -F; $t -X; $t -N own; $t -A INPUT -j own; $t -A INPUT -j REJECT; $t -A own %s -j ACCEPT", program, rule))
			try(program+" "+rule, open)
		}
		w.sh(program + " -F")
	}
}

package doctor

import (
	"errors"
	"fmt"
	"io"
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

// faultyFarm is the farm of one cureCase. Its methods take texts for IPv4, and translate them if it uses IPv6.
type faultyFarm struct {
	*farm.Farm
	ipv6   bool
	server *lab.Host    // 192.168.0.101; by dr it serves the VIP
	config string       // the director's file, already translated
	other  *lab.Proc    // another program on the director
	echo   *lab.Echo    // of wildcardUDP
	asked  *lab.Host    // where the doctor runs
	served func() error // whether a client is served
}

const (
	// byHand keeps the director from correcting sysctls before the doctor sees them.
	byHand = "[sysctl]\nmanage = false\n"

	onEth0 = "[[vip]]\naddress = \"192.168.0.105\"\ninterface = \"eth0\"\n"
)

func newFaultyFarm(t *testing.T, ipv6 bool) *faultyFarm {
	f := &faultyFarm{Farm: farm.New(t, 1), ipv6: ipv6}
	f.server, f.asked = f.Nodes[0], f.Host
	f.server.Web(":80", "web1")
	farm.IsolateRecord(f.server)
	farm.SetUpNodeByHand(f.server, f.text(farm.VIP4))
	f.served = func() error { return f.get(f.Client) }
	return f
}

var (
	withPort = regexp.MustCompile(`((?:\d+\.){3}\d+):(\d+)`)
	toIPv6   = strings.NewReplacer("192.168.0.", "fd00::", "10.0.0.", "fd00:1::", "203.0.113.", "fd00:2::", "/24", "/64", "/32", "/128",
		"iptables", "ip6tables", "ip route", "ip -6 route")
)

func (f *faultyFarm) text(ipv4 string) string {
	if !f.ipv6 {
		return ipv4
	}
	return toIPv6.Replace(withPort.ReplaceAllString(ipv4, "[$1]:$2"))
}

func (f *faultyFarm) get(from *lab.Host) error {
	_, err := from.Get(f.text("http://192.168.0.105:80/"), time.Second)
	return err
}

// shell runs a script as it is. ipvsd is the binary under test.
func (f *faultyFarm) shell(h *lab.Host, script string) (string, error) {
	return h.Try("sh", "-ec", `ipvsd() { "$`+farm.BinaryVar+`" "$@"; }`+"\n"+script)
}

// paste runs a printed cure.
func (f *faultyFarm) paste(h *lab.Host, cure string) {
	f.T.Helper()
	if out, err := f.shell(h, cure); err != nil {
		f.T.Fatalf("on %s: %s\n%v: %s", h.Name, cure, err, out)
	}
}

func (f *faultyFarm) sh(h *lab.Host, script string) { f.T.Helper(); f.paste(h, f.text(script)) }

// run starts the director, and gives it time for the first checks.
func (f *faultyFarm) run(config string) {
	f.T.Helper()
	f.config = "[check]\ninterval = \"1s\"\ntimeout = \"1s\"\n" + f.text(config)
	f.StartReady(f.config)
	time.Sleep(2 * time.Second)
}

// edit replaces a text in the file, and reloads it.
func (f *faultyFarm) edit(old, now string) {
	f.T.Helper()
	if !strings.Contains(f.config, f.text(old)) {
		f.T.Fatalf("the file has no %s", old)
	}
	f.config = strings.Replace(f.config, f.text(old), f.text(now), 1)
	f.Reload(f.config)
}

// inside adds the real server 10.0.0.11, whose gateway is the director.
func (f *faultyFarm) inside() *lab.Host {
	f.Host.Attach("inside", "eth1", f.text("10.0.0.1/24"))
	h := f.Net.Bare("inside").Attach("inside", "eth0", f.text("10.0.0.11/24"))
	h.Route("default", f.text("10.0.0.1"))
	h.Web(":80", "inside")
	return h
}

// asGateway serves by dr or tun from the real server of inside, with a strict reverse path filter on the director.
func (f *faultyFarm) asGateway(method string) {
	server := f.inside()
	farm.IsolateRecord(server)
	f.sh(server, "ipvsd realserver setup --vip 192.168.0.105 --method "+method)
	f.Host.SetSysctl("net.ipv4.conf.all.rp_filter", "1")
	f.run(scenario.WebBy(method, "10.0.0.11", ""))
}

// alone returns the section of a cluster in which this director holds the addresses.
func (f *faultyFarm) alone(keyFile string) string {
	f.Host.Run(farm.Binary(), "cluster", "keygen", "-o", f.Path(keyFile))
	return farm.ClusterTable("one", f.Path(keyFile), "192.168.0.103:7946") + "listen = \"192.168.0.103:7946\"\ninterface = \"eth0\"\n"
}

// impersonate starts a process that does nothing, with the name and the arguments of another program.
func (f *faultyFarm) impersonate(name string, args ...string) *lab.Proc {
	program := filepath.Join(f.T.TempDir(), name)
	farm.WriteFile(f.T, program, "#!/bin/sh\nsleep 1000\n", 0o755)
	return f.Host.Start(append([]string{program}, args...)...)
}

// quoted returns the first part of a text that matches a pattern's group.
func (f *faultyFarm) quoted(text, pattern string) string {
	f.T.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		f.T.Fatalf("no %s in: %s", pattern, text)
	}
	return m[1]
}

// onServer runs a cure of the form "on ADDRESS: COMMAND".
func onServer(f *faultyFarm, cure string) {
	f.paste(f.server, f.quoted(cure, "^on "+f.text("192.168.0.101")+": (.*)"))
}

// throughTunnel serves by tun. The client gets no ICMP errors, and counts as served if a large request is answered.
func (f *faultyFarm) throughTunnel() {
	f.server.DelAddr("lo", f.text("192.168.0.105/32"))
	f.sh(f.server, `ipvsd realserver setup --vip 192.168.0.105 --method tun
		ip route del 192.168.0.0/24; ip route add 192.168.0.103 dev eth0; ip route add default dev eth0`)
	f.Host.Run("sh", "-ec", `iptables -A OUTPUT -p icmp -j DROP; ip6tables -A OUTPUT -p ipv6-icmp --icmpv6-type packet-too-big -j DROP`)
	f.run(scenario.WebBy("tun", "192.168.0.101", ""))
	f.needsUploads()
}

// throughNarrowTunnel serves IPv6 by tun from a real server behind a router whose next link has MTU 1400.
func (f *faultyFarm) throughNarrowTunnel() {
	router := f.server
	router.DelAddr("lo", "fd00::105/128")
	router.Attach("far", "eth1", "fd00:1::1/64")
	router.SetSysctl("net.ipv6.conf.all.forwarding", "1")
	f.server = f.Net.Bare("far").Attach("far", "eth0", "fd00:1::11/64")
	f.server.Route("default", "fd00:1::1")
	f.server.Web(":80", "far")
	farm.SetUpNode(f.server, "tun", farm.VIP6)
	router.Run("ip", "link", "set", "eth1", "mtu", "1400")
	f.server.Run("ip", "link", "set", "eth0", "mtu", "1400")
	f.Host.Route("fd00:1::/64", "fd00::101")
	f.run(scenario.WebBy("tun", "10.0.0.11", ""))
	f.needsUploads()
}

// redirectedByIPv6 serves by nat in one network with the router of a distant client. Redirects need link-local gateways.
func (f *faultyFarm) redirectedByIPv6() {
	router := f.Client.Attach("outside", "eth1", "fd00:2::1/64")
	router.SetSysctl("net.ipv6.conf.all.forwarding", "1")
	client := f.Net.Bare("distant").Attach("outside", "eth0", "fd00:2::9/64")
	client.Route("default", "fd00:2::1")
	linkLocal := func(h *lab.Host) string { return f.quoted(h.Run("ip", "address", "show", "eth0"), `(fe80:\S+)/`) }
	f.Host.Run("ip", "route", "add", "default", "via", linkLocal(router), "dev", "eth0")
	f.server.Run("ip", "route", "add", "default", "via", linkLocal(f.Host), "dev", "eth0")
	f.server.DelAddr("lo", "fd00::105/128")
	f.server.Delay(time.Millisecond) // otherwise the redirect arrives while the server's socket is locked
	client.Delay(20 * time.Millisecond)
	f.run(scenario.WebBy("nat", "192.168.0.101", ""))
	f.served = func() error { return errors.Join(f.get(client), f.get(client)) }
}

// withManyNeighbors writes a file with more real servers than fit into a neighbor table with lowered limits.
func (f *faultyFarm) withManyNeighbors() {
	const limits = "for family in ipv4 ipv6; do cd /proc/sys/net/$family/neigh/default; echo %d >gc_thresh2; echo %d >gc_thresh3; done"
	f.T.Cleanup(func() { outsideOfHosts(f, fmt.Sprintf(limits, 512, 1024)) })
	outsideOfHosts(f, fmt.Sprintf(limits, 64, 128))
	var list []string
	for n := 110; n < 240; n++ {
		list = append(list, fmt.Sprintf(`"192.168.0.%d"`, n))
	}
	f.Write(f.text("[[virtual]]\naddress = \"192.168.0.105:80\"\nreal = [" + strings.Join(list, ", ") + "]\n"))
	f.served = nil // TestManyNeighbors has traffic
}

// needsUploads lets the client count as served if a large request is answered.
func (f *faultyFarm) needsUploads() {
	f.served = func() error {
		c, err := f.Client.Dial("tcp", f.text("192.168.0.105:80"), time.Second)
		if err != nil {
			return err
		}
		defer c.Close()
		_ = c.SetDeadline(time.Now().Add(2 * time.Second))
		fmt.Fprintf(c, "GET / HTTP/1.0\r\nCookie: %s\r\n\r\n", strings.Repeat("x", 1440))
		_, err = io.ReadFull(c, make([]byte, 4))
		return err
	}
}

// wildcardUDP serves UDP with a socket on all addresses.
func (f *faultyFarm) wildcardUDP(method string) {
	f.server.DelAddr("lo", f.text("192.168.0.105/32"))
	f.sh(f.server, "ipvsd realserver setup --vip 192.168.0.105 --method "+method)
	f.echo = f.server.Echo("udp", ":80", "web1")
	f.run(scenario.WebBy(method, "192.168.0.101", "protocol = \"udp\"\n"+`check = { type = "udp", send = "hello", expect = "web1" }`))
	f.served = func() error {
		if scenario.NewFlow(f.T, f.Client, f.text("192.168.0.105:80")).Ask() == "" {
			return errors.New("no answer")
		}
		return nil
	}
}

// ftp serves passive FTP through nat on a port, without the module ip_vs_ftp.
func (f *faultyFarm) ftp(port int, more string) {
	f.Host.Private("/etc/modules-load.d", "/etc/modprobe.d")
	servers := scenario.FTPFarm{Farm: &farm.Farm{T: f.T, Network: &farm.Network{T: f.T, Nodes: []*lab.Host{f.inside()}}}}
	listen, mode := "listen=YES", scenario.PASV
	if f.ipv6 {
		listen, mode = "listen_ipv6=YES", scenario.EPSV
	}
	servers.Serve(fmt.Sprintf("listen=NO\n%s\nlisten_port=%d", listen, port))
	address := fmt.Sprint("192.168.0.105:", port)
	f.run(strings.Replace(scenario.WebBy("nat", "10.0.0.11", more), "192.168.0.105:80", address, 1))
	f.Host.Run("sh", "-c", "! grep -q ^ip_vs_ftp /proc/modules || rmmod ip_vs_ftp")
	f.served = func() error {
		_, err := f.Client.Try("curl", "-gsS", "-m", "3", "--no-ftp-skip-pasv-ip", mode, f.text("ftp://"+address+"/name"))
		return err
	}
}

// diagnose returns the checks that find something, those of them that are no notes, and the cures of some checks as one text.
func (f *faultyFarm) diagnose(checks []string) (found, problems []string, cures string) {
	var args []string
	if f.asked == f.Host {
		args = []string{"-c", f.Config(), "--socket", f.Socket()}
	}
	var lines []string
	for _, x := range scenario.Examine(f.T, f.asked, args...).Findings {
		found = append(found, x.Check)
		if x.Severity != "note" && x.Check != "clock" { // nothing sets the lab's clock
			problems = append(problems, x.Check+": "+x.Reason)
		}
		if slices.Contains(checks, x.Check) {
			lines = append(lines, x.Cure)
		}
	}
	return found, problems, strings.Join(lines, "\n")
}

package migration

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	expireTemplate = "net.ipv4.vs.expire_quiescent_template"

	cfDeathHead = "checkinterval=5\nchecktimeout=3\nnegotiatetimeout=3\nmaintenancedir=/run/maintenance\n"
	cfPageCheck = "\tservice=http\n\trequest=\"" + farm.TestPage + "\"\n"
	cfSticky    = "\tquiescent=yes\n\tpersistent=600\n" + cfPageCheck

	// deathTime has two failed checks, the timeout of the second, and a round of the director.
	deathTime = 16 * time.Second
)

// A layout is how a virtual service reaches its real servers.
type layout struct {
	name   string
	method string
	ipv6   bool
	mark   bool
}

var (
	direct  = layout{name: "dr", method: "gate"}
	marked  = layout{name: "firewall mark", method: "gate", mark: true}
	layouts = []layout{direct, {name: "nat", method: "masq"}, {name: "IPv6", method: "gate", ipv6: true}, marked}
)

// addr returns the farm's address with a number.
func (l layout) addr(n int) netip.Addr {
	if l.ipv6 {
		return netip.MustParseAddr(fmt.Sprint("fd00::", n))
	}
	return netip.MustParseAddr(fmt.Sprint("192.168.0.", n))
}

func (l layout) vip(port uint16) string { return netip.AddrPortFrom(l.addr(105), port).String() }

// section returns a virtual service with the three real servers of a deathFarm.
func (l layout) section(protocol string, port uint16, lines string) string {
	family := map[bool]string{true: "6"}[l.ipv6]
	virtual := l.vip(port)
	if l.mark {
		virtual, protocol = "1", "fwm"
	}
	text := fmt.Sprintf("virtual%s=%s\n", family, virtual)
	for _, n := range []int{101, 102, 104} {
		real := netip.AddrPortFrom(l.addr(n), port).String()
		if l.mark {
			real = l.addr(n).String()
		}
		text += fmt.Sprintf("\treal%s=%s %s\n", family, real, l.method)
	}
	if l.mark && !strings.Contains(lines, "checkport") {
		lines += fmt.Sprintf("\tcheckport=%d\n", port)
	}
	return text + "\tscheduler=rr\n\tprotocol=" + protocol + "\n" + lines
}

// deathFarm has three web servers, and three users with addresses of their own.
type deathFarm struct {
	*ldFarm
	layout
	users []netip.Addr
}

func newDeathFarm(t *testing.T, l layout) *deathFarm {
	f := &deathFarm{ldFarm: newLdFarm(t), layout: l}
	f.Host.Private("/run/maintenance")
	third := f.Net.Host("web3", "192.168.0.104/24", "fd00::104/64")
	farm.SetUpNodeByHand(third, farm.VIP4)
	f.Nodes = append(f.Nodes, third)
	f.web = append(f.web, third.Web(":80", third.Name))
	scenario.PassChecks(f.web...)
	for n := 130; n < 133; n++ {
		f.users = append(f.users, l.addr(n))
		f.Client.AddAddr("eth0", netip.PrefixFrom(l.addr(n), l.addr(n).BitLen()).String())
	}
	switch {
	case l.mark:
		f.Client.Run("modprobe", "iptable_mangle") // the director can't, with its own /run
		f.Host.Run("iptables", "-t", "mangle", "-A", "PREROUTING", "-d", farm.VIP4, "-j", "MARK", "--set-mark", "1")
	case l.ipv6:
		f.Host.Run("ip", "address", "add", farm.VIP6, "dev", "eth0", "nodad", "preferred_lft", "0")
		for _, h := range f.Nodes {
			farm.SetUpNodeByHand(h, farm.VIP6)
		}
	case l.method == "masq":
		f.Host.SetSysctl("net.ipv4.ip_forward", "1")
		for _, h := range f.Nodes {
			h.SetSysctl("net.ipv4.conf.all.accept_redirects", "0")
			h.SetSysctl("net.ipv4.conf.eth0.accept_redirects", "0")
			h.Route("192.168.0.128/25", "192.168.0.103")
		}
	}
	return f
}

func (f *deathFarm) start(sections ...string) {
	f.T.Helper()
	f.put(defaultCF, cfDeathHead+strings.Join(sections, ""))
	f.want(0, "ldirectord start")
	lab.Eventually(f.T, "all real servers have weight", func() bool {
		return strings.Count(farm.ReadTable(f.T, f.Host), " -w 1") == 3*len(sections)
	})
}

// startSticky starts the daemon with a sticky web service and more sections, and returns the server of each user.
func (f *deathFarm) startSticky(lines string, more ...string) (sessions []string) {
	f.T.Helper()
	f.start(append(more, f.section("tcp", 80, cfSticky+lines))...)
	sessions = f.visit()
	if got := slices.Sorted(slices.Values(sessions)); !slices.Equal(got, []string{"web1", "web2", "web3"}) {
		f.T.Fatalf("the users are on %q, want one on each server", sessions)
	}
	return sessions
}

func (f *deathFarm) dial(network string, user netip.Addr, port uint16, patience time.Duration) (conn net.Conn, err error) {
	dialer := net.Dialer{Timeout: patience, LocalAddr: &net.TCPAddr{IP: user.AsSlice()}}
	if network == "udp" {
		dialer.LocalAddr = &net.UDPAddr{IP: user.AsSlice()}
	}
	err = f.Client.Do(func() (err error) {
		conn, err = dialer.Dial(network, f.vip(port))
		return err
	})
	return conn, err
}

// get returns the server that answers a user, or "".
func (f *deathFarm) get(user netip.Addr, patience time.Duration) string {
	conn, err := f.dial("tcp", user, 80, patience)
	if err != nil {
		return ""
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	fmt.Fprint(conn, "GET / HTTP/1.0\r\n\r\n") // the read fails, too
	answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return ""
	}
	return answer.Header.Get("X-Server")
}

func (f *deathFarm) visit() (servers []string) {
	for _, user := range f.users {
		servers = append(servers, f.get(user, 300*time.Millisecond))
	}
	return servers
}

// browse lets the users click for a time.
func (f *deathFarm) browse(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(min(time.Second, time.Until(end))) {
		f.visit()
	}
}

func (f *deathFarm) silence(node int, percent float64) {
	f.Nodes[node].LossIn(percent)
	f.Nodes[node].LossOut(percent)
}

// refuse closes the ports of a server for new connections, as a graceful stop does, while the users click for a time.
func (f *deathFarm) refuse(node int, d time.Duration) {
	const rule = " INPUT -p tcp --syn -j REJECT --reject-with tcp-reset"
	f.Nodes[node].Run(strings.Fields("iptables -A" + rule)...)
	f.browse(d)
	f.Nodes[node].Run(strings.Fields("iptables -D" + rule)...)
}

// wantMoved wants all clients to be served, and only those of the dead server by another one than before.
func wantMoved(t *testing.T, dead string, before, after []string) {
	t.Helper()
	for i, server := range after {
		if server == "" || server == dead || before[i] != dead && server != before[i] {
			t.Errorf("the clients were on %q and are on %q, want only that of %s on another server", before, after, dead)
			return
		}
	}
}

func wantSysctls(t *testing.T, h *lab.Host, when, want string) {
	t.Helper()
	if got := h.Sysctl(expireNodest) + " " + h.Sysctl(expireTemplate); got != want {
		t.Errorf("%s, %s and %s are %s, want %s", when, expireNodest, expireTemplate, got, want)
	}
}

func TestLdirectordMovesSessions(t *testing.T) {
	for _, l := range layouts {
		t.Run(l.name, func(t *testing.T) {
			f := newDeathFarm(t, l)
			before := f.startSticky("")
			f.web[0].Close()
			time.Sleep(deathTime)
			wantMoved(t, "web1", before, f.visit())

			before = f.visit()
			f.silence(1, 100)
			time.Sleep(deathTime)
			wantMoved(t, "web2", before, f.visit())

			f.web[0].Reopen()
			f.silence(1, 0)
			time.Sleep(deathTime)
			wantSysctls(t, f.Host, "when the servers are back", "0 0")
		})
	}
}

// Both sysctls act as on with the value 2. CI runs this on the newest kernel, too.
func TestLdirectordBorrowsSysctls(t *testing.T) {
	f := newDeathFarm(t, direct)
	before := f.startSticky("")
	f.silence(0, 100)
	// Only a repeated SYN can get an answer, and only if both the connection and the session leave the server.
	if got := f.get(f.users[slices.Index(before, "web1")], time.Minute); got == "" {
		t.Error("the user of the dead server got no answer")
	}
	wantSysctls(t, f.Host, "after the death", "2 2")
	wantMoved(t, "web1", before, f.visit())
}

func TestLdirectordMovesRepeatedSYNs(t *testing.T) {
	f := newDeathFarm(t, direct)
	farm.IsolateRecord(f.Nodes[0])
	f.Nodes[0].Run(farm.Binary(), "realserver", "setup", "--vip", farm.VIP4, "--retry", "80")
	f.start(f.section("tcp", 80, "\tquiescent=yes\n"+cfPageCheck))
	load := f.Client.Load("http://"+farm.VIP4+"/", lab.Every(200*time.Millisecond), lab.Deadline(20*time.Second))
	time.Sleep(2100 * time.Millisecond) // between two requests
	f.web[0].Close()
	time.Sleep(7 * time.Second)
	scenario.NoneFailed(t, load.Stop())
}

// serveDNS answers each query with an address, and the line of a scenario.Flow with the name of the host.
func serveDNS(t *testing.T, h *lab.Host, addr netip.Addr) net.PacketConn {
	conn, err := h.ListenPacket("udp", netip.AddrPortFrom(addr, 53).String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go func() {
		for {
			query := make([]byte, 512)
			n, from, err := conn.ReadFrom(query)
			if err != nil {
				return
			}
			answer := []byte(h.Name)
			if end := 12 + slices.Index(query[12:], 0) + 5; n >= end { // the header, the name, its type and class
				const counts, record = "\x81\x80\x00\x01\x00\x01\x00\x00\x00\x00", "\xc0\x0c\x00\x01\x00\x01\x00\x00\x00\x01\x00\x04\xc0\x00\x02\x01"
				answer = slices.Concat(query[:2], []byte(counts), query[12:end], []byte(record))
			}
			_, _ = conn.WriteTo(answer, from)
		}
	}()
	return conn
}

func TestLdirectordMovesUDPFlows(t *testing.T) {
	for _, l := range layouts {
		t.Run(l.name, func(t *testing.T) {
			f := newDeathFarm(t, l)
			var sockets []net.PacketConn
			for i, n := range []int{101, 102, 104} {
				sockets = append(sockets, serveDNS(t, f.Nodes[i], l.addr(n)), serveDNS(t, f.Nodes[i], l.addr(105)))
			}
			f.start(f.section("udp", 53, "\tquiescent=no\n\tservice=dns\n\trequest=\"example.com\"\n\treceive=\"192.0.2.1\"\n"))
			var flows []scenario.Flow
			for _, user := range f.users {
				conn, err := f.dial("udp", user, 53, time.Second)
				if err != nil {
					t.Fatal(err)
				}
				flows = append(flows, scenario.FlowOn(t, conn))
			}
			ask := func() (servers []string) {
				for _, flow := range flows {
					servers = append(servers, flow.Ask())
				}
				return servers
			}
			before := ask()
			if !slices.Contains(before, "web1") {
				t.Fatalf("the flows are on %q, want one on web1", before)
			}
			sockets[0].Close()
			sockets[1].Close()
			time.Sleep(deathTime)
			ask() // an older kernel drops the datagram that ends a flow
			wantMoved(t, "web1", before, ask())
		})
	}
}

// As with ldirectord, a working server keeps its sessions and connections. The file has a service with quiescent=no, too.
func TestLdirectordKeepsClientsOfWorkingServer(t *testing.T) {
	const echoByPage = "\tcheckport=80\n" + cfPageCheck
	maintain := func(f *deathFarm) {
		f.put("/run/maintenance/192.168.0.101", "")
		f.browse(12 * time.Second)
		f.Host.Run("rm", "/run/maintenance/192.168.0.101")
	}
	killThird := func(f *deathFarm) {
		f.web[2].Close()
		f.browse(deathTime)
	}
	for _, tt := range []struct {
		name      string
		echoCheck string
		mayMove   string // the server whose user need not stay
		story     func(f *deathFarm)
	}{
		{name: "all servers are unreachable", echoCheck: echoByPage, story: func(f *deathFarm) {
			for _, percent := range []float64{100, 0} {
				for node := range f.Nodes {
					f.silence(node, percent)
				}
				f.browse(deathTime)
			}
		}},
		{name: "deploy", echoCheck: echoByPage, story: func(f *deathFarm) {
			scenario.FailChecks(f.web[0])
			f.browse(10 * time.Second)
			f.refuse(0, 4*time.Second)
			f.browse(10 * time.Second)
			scenario.PassChecks(f.web[0])
		}},
		{name: "graceful stop", echoCheck: "\tchecktype=connect\n", mayMove: "web1", story: func(f *deathFarm) {
			f.refuse(0, deathTime)
			lab.Eventually(f.T, "the log says that web1 is back", func() bool {
				return strings.Count(f.read(defaultLdLog), "Added real server: 192.168.0.101:7 ") == 2
			})
		}},
		{name: "maintenance beside a death", echoCheck: "\tchecktype=connect\n", mayMove: "web3", story: func(f *deathFarm) {
			killThird(f)
			wantSysctls(f.T, f.Host, "before the maintenance", "2 2")
			maintain(f)
		}},
		{name: "chores beside a death", echoCheck: echoByPage, mayMove: "web3", story: func(f *deathFarm) {
			killThird(f)
			scenario.FailChecks(f.web[0])
			f.browse(12 * time.Second)
			scenario.PassChecks(f.web[0])
			f.browse(6 * time.Second)
			f.silence(0, 100)
			f.browse(3 * time.Second)
			f.silence(0, 0)
			f.put(defaultCF, strings.ReplaceAll(f.read(defaultCF), "101:80 gate", "101:80 gate 0"))
			f.want(0, "ldirectord reload")
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			f := newDeathFarm(t, direct)
			for _, h := range f.Nodes {
				h.Echo("tcp", ":7", h.Name)
			}
			before := f.startSticky("", f.section("tcp", 7, "\tquiescent=no\n"+tt.echoCheck))
			var holds []*lab.Hold
			for range f.Nodes {
				holds = append(holds, f.Client.Hold("tcp", f.vip(7), time.Second))
			}
			tt.story(f)
			f.browse(2 * deathTime) // after a pause of deathTime, TCP waits almost as long again for its next retransmission
			for i, server := range f.visit() {
				if before[i] != tt.mayMove && server != before[i] {
					t.Errorf("the user of %s is on %q", before[i], server)
				}
			}
			mayDie := func(h *lab.Hold) bool { return h.Report().Server == "web3" }
			scenario.NoneBroken(t, "afterward", slices.DeleteFunc(holds, mayDie))
		})
	}
}

// A port that only the checks use is closed for maintenance, while the server works.
func TestLdirectordKeepsSessionsBesideClosedHealthPort(t *testing.T) {
	for _, l := range []layout{direct, marked} {
		t.Run(l.name, func(t *testing.T) {
			f := newDeathFarm(t, l)
			var health []*lab.Web
			for _, h := range f.Nodes {
				health = append(health, h.Web(":81", h.Name))
			}
			scenario.PassChecks(health...)
			before := f.startSticky("\tcheckport=81\n")
			health[0].Close()
			f.browse(deathTime)
			if got := f.visit(); !slices.Equal(got, before) {
				t.Errorf("the users are on %q, want %q", got, before)
			}
		})
	}
}

// However the daemon ends, the sysctls end as the operator had them.
func TestLdirectordReturnsSysctls(t *testing.T) {
	f := newDeathFarm(t, direct)
	kill := func() {
		pid := f.pid("ldirectord")
		f.kill(pid, syscall.SIGKILL)
		lab.Eventually(t, "the daemon has ended", func() bool { return hasEnded(pid) })
	}
	f.put("/etc/ha.d/own.toml", `director = { manage_addresses = false, state_dir = "/run" }
		sysctl = { manage = false }
		virtual = [{ address = "192.168.0.106:80", real = ["192.168.0.102"] }]`)
	f.startSticky("\tcleanstop=no\n")
	f.web[0].Close()
	for _, tt := range []struct {
		name string
		end  func()
	}{
		{"a stop", func() { f.want(0, "ldirectord stop") }},
		{"a kill and a stop", func() { kill(); f.want(0, "ldirectord stop") }},
		{"a kill and the removal of the package", func() { kill(); f.want(0, "ipvsd ldirectord-daemons end") }},
		{"a kill and a clean", func() { kill(); f.want(0, "ipvsd clean --state-dir /var/log") }},
		{"a kill and a start with TOML", func() {
			kill()
			other := f.Host.Start(farm.Binary(), "director", "-c", "/etc/ha.d/own.toml")
			time.Sleep(2 * time.Second)
			other.Kill()
		}},
	} {
		f.want(0, "ldirectord start")
		time.Sleep(deathTime)
		wantSysctls(t, f.Host, "before "+tt.name, "2 2")
		tt.end()
		wantSysctls(t, f.Host, "after "+tt.name, "0 0")
	}

	f.Host.Run("ipvsadm", "-D", "-t", "192.168.0.106:80")
	f.want(0, "ldirectord start")
	time.Sleep(deathTime)
	f.Host.SetSysctl(expireNodest, "1")
	f.Host.SetSysctl(expireTemplate, "1")
	f.want(0, "ldirectord stop")
	wantSysctls(t, f.Host, "with the operator's values", "1 1")
}

func TestLdirectordLeavesSysctls(t *testing.T) {
	for name, prepare := range map[string]func(f *deathFarm){
		"beside another daemon": func(f *deathFarm) {
			f.put("/etc/ha.d/second.cf", cfHead+cfOther)
			f.want(0, "ldirectord second.cf start")
		},
		"in shadow mode": func(f *deathFarm) {
			f.kill(f.pid("ldirectord"), syscall.SIGUSR2)
			time.Sleep(time.Second)
			scenario.StartShadow(f.Farm, defaultCF)
		},
		"with a read-only /proc/sys": func(f *deathFarm) {
			f.Host.Run("unshare", "-m", "sh", "-ec", `mount --bind -o ro /proc/sys /proc/sys; "$0" restart`, f.ours)
			f.T.Cleanup(func() {
				if got := strings.Count(f.read(defaultLdLog), "sysctl not set"); got != 2 {
					f.T.Errorf("the log has %d warnings, want one for each sysctl", got)
				}
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDeathFarm(t, direct)
			f.startSticky("")
			prepare(f)
			f.web[0].Close()
			time.Sleep(deathTime)
			wantSysctls(t, f.Host, "after a death", "0 0")
		})
	}
}

// A standby that runs the same file moves a copied session, too, and keeps the others.
func TestLdirectordMovesSynchronizedSessions(t *testing.T) {
	f := newDeathFarm(t, direct)
	standby := f.Net.Host("standby", "192.168.0.111/24")
	standby.Private("/run", "/var/log", "/var/lib/ipvsd-ldirectord")
	standby.Start(f.ours, "-d", f.Save("standby.cf", cfDeathHead+f.section("tcp", 80, cfSticky)), "start")
	standby.Run("ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0")
	f.Host.SetSysctl("net.ipv4.vs.sync_threshold", "0 1")
	f.Host.Run("ipvsadm", "--start-daemon", "master", "--mcast-interface", "eth0")
	lab.Eventually(t, "the standby has its table", func() bool { return strings.Count(farm.ReadTable(t, standby), " -w 1") == 3 })
	before := f.startSticky("")
	f.web[0].Close()
	time.Sleep(deathTime)
	wantSysctls(t, standby, "on the standby", "2 2")

	f.Host.Cut()
	standby.AddAddr("eth0", farm.VIP4+"/32")
	standby.Announce(f.addr(105))
	time.Sleep(time.Second)
	wantMoved(t, "web1", before, f.visit())
}

// heartbeat stops the daemon at a failover, so the director that it leaves has its sysctls back.
func TestHeartbeatMovesSessions(t *testing.T) {
	p := startHeartbeats(t)
	p.write(defaultCF, strings.Replace(ldirectordFile(farm.VIP4), "quiescent=no", "quiescent=yes", 1)+"\tpersistent=600\n")
	p.one.sh("ldirectord ldirectord.cf reload")
	get := func() string {
		server, _ := p.client.Get("http://"+farm.VIP4+"/", time.Second)
		return server
	}
	before := get()
	p.webs[slices.IndexFunc(p.webs, func(w *lab.Web) bool { return w.Name == before })].Close()
	time.Sleep(deathTime)
	wantMoved(t, before, []string{before}, []string{get()})

	p.one.Run("/usr/share/heartbeat/hb_standby")
	p.await("lb2 serves", func() bool { return p.two.has(farm.VIP4) && get() != "" })
	wantSysctls(t, p.one.Host, "on the former director", "0 0")
}

package migration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// managedPair is two directors whose addresses belong to a cluster manager, with ipvsd as their ldirectord, two web nodes
// and a client. A VIP that both directors have at any moment fails the test.
type managedPair struct {
	t        *testing.T
	client   *lab.Host
	webs     []*lab.Web
	one, two *managedNode
	vips     []string
}

// managedNode is a director with its own /etc, /run and /var.
type managedNode struct {
	*lab.Host
	t *testing.T
}

// managerPatience is how long a cluster manager may take for a step, in the lab's time.
const managerPatience = 3 * time.Minute

// managerLogs are shown after a failure.
const managerLogs = `cd /var/log; tail -n 60 ldirectord.log ha-log; grep -E '(notice|warning|error|crit):' pacemaker/pacemaker.log | tail -n 80`

func newManagedPair(t *testing.T, vips ...string) *managedPair {
	n := lab.New(t)
	p := &managedPair{t: t, client: n.Host("client", "192.168.0.1/24"), vips: vips}
	for i := range 2 {
		h := n.Host(fmt.Sprintf("web%d", i+1), fmt.Sprintf("192.168.0.%d/24", 101+i))
		farm.SetUpNodeByHand(h, vips...)
		p.webs = append(p.webs, h.Web(":80", h.Name))
	}
	p.one, p.two = newManagedNode(t, n.Host("lb1", "192.168.0.103/24")), newManagedNode(t, n.Host("lb2", "192.168.0.104/24"))
	p.neverOnBoth(p.one, p.two)
	p.neverOnBoth(p.two, p.one)
	return p
}

// newManagedNode lays out the programs as the package ipvsd-ldirectord does.
func newManagedNode(t *testing.T, h *lab.Host) *managedNode {
	n := &managedNode{Host: h, t: t}
	h.Own("/etc", "/var/lib", "/usr/bin", "/usr/sbin")
	h.Private("/run", "/dev/shm", "/var/log")
	n.sh(`touch /usr/bin/ipvsd; mount --bind "$IPVSD_BINARY" /usr/bin/ipvsd`) // other users can't follow a link into its directory
	n.sh(`mv /usr/sbin/ldirectord /usr/sbin/ldirectord.distrib
		ln -s ../bin/ipvsd /usr/sbin/ldirectord
		mkdir -p /run/lock/subsys /run/resource-agents /run/heartbeat/ccm /run/heartbeat/crm /run/heartbeat/dopd
		groupadd -f ipvsd; chmod 1777 /dev/shm; install -d -o hacluster -g haclient /var/log/pacemaker`)
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := h.Try("sh", "-c", managerLogs)
			t.Logf("%s:\n%s", h.Name, out)
		}
		n.powerOff()
	})
	return n
}

func (n *managedNode) sh(script string) string {
	n.t.Helper()
	return n.Run("sh", "-ec", script)
}

// onBoth runs a script on lb2, and then on lb1.
func (p *managedPair) onBoth(script string) {
	p.t.Helper()
	p.two.sh(script)
	p.one.sh(script)
}

// write writes a file on both directors.
func (p *managedPair) write(path, text string) {
	p.t.Helper()
	for _, n := range []*managedNode{p.one, p.two} {
		if err := n.Do(func() error { return os.WriteFile(path, []byte(text), 0o600) }); err != nil {
			p.t.Fatal(err)
		}
	}
}

// ldirectordFile is an ldirectord.cf for a VIP.
func ldirectordFile(vip string) string {
	return "checktimeout=3\ncheckinterval=2\nquiescent=no\nvirtual=" + vip + `:80
	real=192.168.0.101:80 gate
	real=192.168.0.102:80 gate
	scheduler=rr
	protocol=tcp
	checktype=connect
`
}

// neverOnBoth fails the test if a director gets a VIP that the other one has.
func (p *managedPair) neverOnBoth(n, other *managedNode) {
	updates, done := make(chan netlink.AddrUpdate, 64), make(chan struct{})
	if err := n.Do(func() error { return netlink.AddrSubscribe(updates, done) }); err != nil {
		p.t.Fatal(err)
	}
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case u := <-updates:
				if vip := u.LinkAddress.IP.String(); u.NewAddr && slices.Contains(p.vips, vip) && other.has(vip) {
					p.t.Errorf("%s got %s while %s had it", n.Name, vip, other.Name)
				}
			case <-done:
				return
			}
		}
	})
	p.t.Cleanup(func() { close(done); wg.Wait() })
}

func (n *managedNode) has(vip string) bool {
	return farm.HasAddress(n.Host, "eth0", vip)
}

// reals counts the real servers of a VIP that get traffic.
func (n *managedNode) reals(vip string) (count int) {
	for line := range strings.Lines(farm.ReadTable(n.t, n.Host)) {
		if strings.HasPrefix(line, "-a -t "+vip+":80 ") && strings.Contains(line, " -w 1") {
			count++
		}
	}
	return count
}

// daemon returns the pid and the program of the ldirectord that runs a file, or 0.
func (n *managedNode) daemon(file string) (pid int, program string) {
	_ = n.Do(func() error {
		text, _ := os.ReadFile("/run/ldirectord." + file + ".pid")
		pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return nil
	})
	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	if err != nil {
		return 0, ""
	}
	return pid, program
}

// runsIPVSD tells whether ipvsd runs a file.
func (n *managedNode) runsIPVSD(file string) bool {
	_, program := n.daemon(file)
	return filepath.Base(program) == filepath.Base(farm.Binary())
}

// killDaemon kills the ipvsd that runs a file, and waits for its end.
func (p *managedPair) killDaemon(n *managedNode, file string) {
	p.t.Helper()
	pid, _ := n.daemon(file)
	if pid == 0 || syscall.Kill(pid, syscall.SIGKILL) != nil {
		p.t.Fatalf("%s runs no daemon for %s", n.Name, file)
	}
	p.await("the daemon has ended", func() bool { now, _ := n.daemon(file); return now != pid })
}

// powerOff ends all processes of the director at once, and leaves it without a network.
func (n *managedNode) powerOff() {
	n.Cut()
	var own string
	_ = n.Do(func() (err error) { own, err = os.Readlink("/proc/thread-self/ns/net"); return err })
	for _, signal := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		processes, _ := filepath.Glob("/proc/[0-9]*")
		for _, dir := range processes {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			if network, err := os.Readlink(dir + "/ns/net"); err == nil && network == own && pid != os.Getpid() {
				_ = syscall.Kill(pid, signal)
			}
		}
	}
	n.Run("ip", "address", "flush", "dev", "eth0")
}

// await asks only twice a second: cluster managers are slow, and each question costs processor time.
func (p *managedPair) await(what string, ok func() bool) {
	p.t.Helper()
	if !scenario.Poll(managerPatience, ok) {
		p.t.Fatalf("waited %v in vain for: %s", managerPatience, what)
	}
}

// awaitActive waits until a director has the VIPs with both real servers, and clients are served.
func (p *managedPair) awaitActive(n *managedNode, vips ...string) {
	p.t.Helper()
	for _, vip := range vips {
		p.await(n.Name+" serves "+vip, func() bool {
			if !n.has(vip) || n.reals(vip) != 2 {
				return false
			}
			_, err := p.client.Get("http://"+vip+"/", time.Second)
			return err == nil
		})
	}
}

// managerOutage is how long a failover may interrupt clients. That time is the cluster manager's, and depends on its scripts.
const managerOutage = time.Minute

// underTraffic does something while clients use all VIPs. None may be out of service for longer than outage; with 0, no
// request may fail.
func (p *managedPair) underTraffic(what string, outage time.Duration, do func()) {
	p.t.Helper()
	var loads []*lab.Load
	for _, vip := range p.vips {
		loads = append(loads, p.client.Load("http://"+vip+"/", lab.Every(250*time.Millisecond), lab.Deadline(3*time.Second)))
	}
	time.Sleep(time.Second)
	do()
	time.Sleep(2 * time.Second)
	for i, load := range loads {
		r := load.Stop()
		if r.OK == 0 || r.Outage.Open || r.Outage.Duration() > outage {
			p.t.Errorf("%s: %s may be away for %v: %v", what, p.vips[i], outage, r)
		}
		p.t.Logf("%s: %s: %d of %d requests failed, outage %v", what, p.vips[i], len(r.Failed), r.Sent, r.Outage.Duration())
	}
}

// checksWork stops a web node, which the director must take out of all its virtual services.
func (p *managedPair) checksWork(n *managedNode) {
	p.t.Helper()
	p.webs[0].Close()
	for _, vip := range p.vips {
		p.await(n.Name+" takes the dead real server out of "+vip, func() bool { return n.reals(vip) == 1 })
	}
}

// backAndForth replaces a director's daemons by Debian's and again by ipvsd, as removing and installing the package does.
func (p *managedPair) backAndForth(n *managedNode, files ...string) {
	p.t.Helper()
	n.Run("../../../deploy/ldirectord/daemons", "give-back")
	for _, file := range files {
		p.await("Debian's ldirectord runs "+file, func() bool { _, program := n.daemon(file); return strings.Contains(program, "perl") })
	}
	time.Sleep(3 * time.Second)
	n.Run("../../../deploy/ldirectord/daemons", "take-over")
	for _, file := range files {
		if !n.runsIPVSD(file) {
			p.t.Fatalf("%s: ipvsd has not taken over %s", n.Name, file)
		}
	}
}

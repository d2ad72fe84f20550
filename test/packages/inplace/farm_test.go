package inplace

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/builds"
	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	vip        = "192.0.2.10"
	standbyVIP = "192.0.2.20"
	vip6       = "2001:db8::10"
	gatewayVIP = "10.0.0.1" // of the real servers, with NAT

	webPort    = 80
	stickyPort = 81
	busyPort   = 7
	idlePort   = 9
)

var ports = []int{webPort, stickyPort, busyPort, idlePort}

// setup is a farm before the switch, and the way through the page.
type setup struct {
	old         program
	single      bool // there is no lb2
	nat         bool
	ipv6        bool // keepalived has a second instance, for vip6
	syncDaemon  bool // keepalived has lvs_sync_daemon
	unit        bool // ldirectord.service checks the real servers, and keepalived only moves the VIPs
	dropIn      bool // ldirectord is that of ipvsd-ldirectord
	addressLast bool // the cluster manager starts ldirectord before the VIPs
	proxy       bool // keepalived has no virtual servers, and HAProxy serves on the directors

	script   string // the commands in scriptFile
	global   string // more text for keepalived's file
	instance string // more text for its IPv4 instance
	ownVIP   bool   // lb2 is the master of standbyVIP

	skip []int // the steps that the operator leaves out
}

// address is a VIP as the old program has it.
type address struct{ ip, bits, device string }

func (a address) String() string { return a.ip + "/" + a.bits }

func (s setup) addresses() []address {
	list := []address{{vip, "24", "eth0"}}
	if s.nat {
		list = append(list, address{gatewayVIP, "24", "eth1"})
	}
	if s.ipv6 {
		list = append(list, address{vip6, "128", "eth0"})
	}
	return list
}

func (s setup) realServers() []string {
	if s.nat {
		return []string{"10.0.0.11", "10.0.0.12"}
	}
	return []string{"192.0.2.11", "192.0.2.12"}
}

// farm has a client that is also the gateway, two real servers, and the directors.
type farm struct {
	setup
	t          *testing.T
	net        *lab.Net
	client     *lab.Host
	webs       []*lab.Web
	adoptFlags string    // the operator adds them to each "ipvsd adopt"
	lb1, lb2   *director // lb2 is nil for a single director
	directors  []*director
}

// newFarm returns when the old program serves on lb1, and lb2 is its standby.
func newFarm(t *testing.T, s setup) *farm {
	f := &farm{setup: s, t: t, net: lab.New(t)}
	f.client = f.net.Host("client", "192.0.2.1/24", "2001:db8::1/64")
	for i, ip := range s.realServers() {
		f.addRealServer(i+1, ip)
	}
	f.lb1 = f.addDirector("lb1", 3)
	if !s.single {
		f.lb2 = f.addDirector("lb2", 4)
	}
	for _, d := range f.directors {
		d.sh(f.installation())
		d.write(s.old.files(s, d))
		d.sh(s.old.prepare)
		if s.script != "" {
			d.writeScript(s.script)
		}
		if s.proxy {
			d.startProxy()
		}
	}
	for _, d := range f.directors {
		d.sh(f.units() + "; systemctl start $old")
		// As systemctl enable does, without the slow update-rc.d.
		d.sh(f.units() + "; for unit in $old; do ln -sf /lib/systemd/system/$unit.service " + wants + "; done")
	}
	f.awaitOldCluster()
	f.awaitOnlyHolder(f.lb1)
	return f
}

const wants = "/etc/systemd/system/multi-user.target.wants"

func (f *farm) addRealServer(number int, ip string) {
	h := f.net.Bare(fmt.Sprint("web", number))
	if f.nat {
		h.Attach("back", "eth0", ip+"/24")
		h.Route("default", gatewayVIP)
	} else {
		h.Attach("lan", "eth0", ip+"/24", fmt.Sprintf("2001:db8::1%d/64", number))
		h.SetSysctl("net.ipv4.conf.all.arp_ignore", "1")
		h.SetSysctl("net.ipv4.conf.all.arp_announce", "2")
		h.AddAddr("lo", vip+"/32")
		h.AddAddr("lo", vip6+"/128")
	}
	f.webs = append(f.webs, h.Web(fmt.Sprint(":", webPort), h.Name))
	h.Web(fmt.Sprint(":", stickyPort), h.Name)
	h.Echo("tcp", fmt.Sprint(":", busyPort), h.Name)
	h.QuietServer(fmt.Sprint(":", idlePort))
}

func (f *farm) installation() string {
	folder := os.Getenv(folderVar)
	packages := builds.Deb(folder, builds.Newer)
	if f.dropIn {
		packages += " " + filepath.Join(folder, "ipvsd-ldirectord_*_all.deb")
	}
	return "mkdir -p " + wants + "; dpkg -i " + packages
}

// await asks only twice a second: cluster managers are slow, and each question costs processor time.
func (f *farm) await(what string, ok func() bool) {
	f.t.Helper()
	const patience = 3 * time.Minute
	for end := time.Now().Add(patience); !ok(); time.Sleep(500 * time.Millisecond) {
		if time.Now().After(end) {
			f.t.Fatalf("timeout after %v: %s", patience, what)
		}
	}
}

func (f *farm) awaitOldCluster() {
	f.t.Helper()
	for _, d := range f.directors {
		f.await(f.old.name+" has settled on "+d.name, func() bool { return d.succeeds(f.old.settled) })
	}
}

// holders lists the directors that have any VIP.
func (f *farm) holders() (list []*director) {
	for _, d := range f.directors {
		if slices.ContainsFunc(f.addresses(), d.has) {
			list = append(list, d)
		}
	}
	return list
}

// serves reports whether a director has all VIPs and real servers, and a client gets an answer.
func (f *farm) serves(d *director) bool {
	for _, a := range f.addresses() {
		if !d.has(a) {
			return false
		}
	}
	for _, ip := range f.realServers() {
		for _, port := range ports {
			if !f.proxy && !d.uses(ip, port) {
				return false
			}
		}
	}
	_, err := f.client.Get("http://"+vip+"/", time.Second)
	return err == nil
}

func (f *farm) awaitOnlyHolder(d *director) {
	f.t.Helper()
	f.await("only "+d.name+" has the VIPs, and serves", func() bool { return len(f.holders()) == 1 && f.serves(d) })
}

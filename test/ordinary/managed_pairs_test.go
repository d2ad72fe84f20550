package ordinary

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// managedPair is a healthy pair whose VIP another program moves. The zero value is a group of heartbeat or Pacemaker:
// the real agent IPaddr2, and ipvsd's command ldirectord on the active director. The test calls both in the manager's place.
type managedPair struct {
	setup
	agentKeys  string // more variables for IPaddr2
	keepalived string // its command line, if it moves the VIP
	script     string // prepares each director
	clone      bool   // the standby runs a daemon, too
	twoFiles   bool
	ownFile    bool // the daemon is "ipvsd director" with manage_addresses = false
	original   bool // the daemon is still Debian's ldirectord
	shadow     bool
}

const (
	lvsSupport  = "OCF_RESKEY_lvs_support=true"
	syncDaemons = "for role in master backup; do ipvsadm --start-daemon $role --mcast-interface eth3 --syncid 7; done"
	firstFile   = "/etc/ha.d/ldirectord.cf"
)

var managedPairs = []managedPair{
	{setup: setup{name: "pair-group"}, agentKeys: "OCF_RESKEY_iflabel=web"},
	{setup: setup{name: "pair-clone"}, clone: true},
	{setup: setup{name: "pair-clone-nat", forward: "nat"}, clone: true, script: "sysctl -w net.ipv4.ip_forward=1"},
	{setup: setup{name: "pair-sync-daemons"}, clone: true, script: syncDaemons},
	{setup: setup{name: "pair-saved-table"}, script: "echo '-A -t 10.1.0.100:80 -s rr\n-A -t 10.1.0.102:25' | ipvsadm-restore"},
	{setup: setup{name: "pair-two-files"}, twoFiles: true},
	{setup: setup{name: "pair-marks", build: byFirewallMark}, clone: true},
	{setup: setup{name: "pair-own-file"}, clone: true, ownFile: true},
	{setup: setup{name: "pair-keepalived", sample: "advice"}, clone: true, keepalived: "keepalived"},
	{setup: setup{name: "pair-keepalived-vrrp"}, clone: true, keepalived: "keepalived --vrrp"},
	{setup: setup{name: "pair-before-migration", sample: "advice"}, original: true},
	{setup: setup{name: "pair-shadow"}, original: true, shadow: true},
	{setup: setup{name: "pair-lvs-support", build: directorsAreServers, nodeScript: quietARP + vipOnLo}, agentKeys: lvsSupport},
	{setup: setup{name: "pair-lvs-support-after-setup", build: directorsAreServers}, agentKeys: lvsSupport},
	{
		setup:     setup{name: "pair-lvs-support-clone", build: directorsAreServers, nodeScript: quietARP + vipOnLo},
		agentKeys: lvsSupport, clone: true, script: "sysctl -w net.ipv4.vs.backup_only=1",
	},
	{setup: setup{name: "pair-marks-serving", sample: "advice", build: func(f *testFarm) {
		directorsAreServers(f)
		byFirewallMark(f)
	}}},
}

func managedCells() (cells []cell) {
	for _, p := range managedPairs {
		cells = append(cells, cell{p.setup, column{name: "advice", run: p.run}, p.sample == "advice"})
	}
	return cells
}

// run follows the advice on all machines. Then it moves the VIP, because harm to the standby shows only there.
func (p managedPair) run(t *testing.T, s setup) {
	f := newFarm(t, s, nil)
	first, second := f.directors[0], f.directors[1]
	p.prepare(first)
	p.prepare(second)
	release := p.takeOver(first)

	load := f.client.Load(f.url(f.vip), lab.Every(f.pace))
	p.consult(first, true)
	p.consult(second, false)
	f.followServers()
	f.expectLoss(load.Stop(), 0)

	release()
	p.takeOver(second)
	load = f.client.Load(f.url(f.vip), lab.Every(f.pace))
	time.Sleep(time.Second)
	f.expectLoss(load.Stop(), 0)
}

func (p managedPair) prepare(d *director) {
	f := d.farm
	d.DefaultPaths = !p.ownFile
	d.Host.Own("/run")
	d.Host.Private("/etc/ha.d", "/etc/keepalived", "/var/log", "/var/lib/ipvsd-ldirectord")
	sh(d.Host, "mkdir /run/resource-agents\n%s", p.script)
	f.afterWrite(d)
	f.ldirectord = roundRobin
	for i, file := range p.files() {
		d.Host.Run("cp", d.Save("farm.cf", f.ldirectordFile(f.ports()[i])), file)
	}
	if p.clone {
		p.daemons(d, "start")
		d.syncAsBackup("start")
	}
}

// syncAsBackup starts or stops the sync daemon without which backup_only has no effect.
func (d *director) syncAsBackup(action string) {
	if d.Host.Sysctl("net.ipv4.vs.backup_only") == "1" {
		sh(d.Host, "ipvsadm --%s-daemon backup", action)
	}
}

func (p managedPair) files() []string {
	if p.twoFiles {
		return []string{firstFile, "/etc/ha.d/second.cf"}
	}
	return []string{firstFile}
}

func (p managedPair) daemons(d *director, action string) {
	f := d.farm
	switch {
	case p.ownFile:
		d.DirectorKeys = "manage_addresses = false"
		d.StartReady(fmt.Sprintf("[[virtual]]\n%s\nreal = [%q, %q]\n", f.match(f.vip, webPort), f.servers[0].addr, f.servers[1].addr))
	case p.original:
		sh(d.Host, "ldirectord ldirectord.cf %s", action)
	default:
		for _, file := range p.files() {
			d.Host.Run(d.Binary, "ldirectord", file, action)
		}
	}
}

// takeOver makes a director the active one, and returns the opposite.
func (p managedPair) takeOver(d *director) (release func()) {
	f := d.farm
	removeVIP := p.addVIP(d)
	d.syncAsBackup("stop")
	if !p.clone {
		p.daemons(d, "start")
	}
	for range 2 { // before its first checks, Debian's ldirectord gives each server its weight for a moment
		f.awaitAnswer(f.vip, f.servers[0].Name)
		f.awaitAnswer(f.vip, f.servers[1].Name)
	}
	return func() {
		if !p.clone {
			p.daemons(d, "stop")
		}
		d.syncAsBackup("start")
		removeVIP()
	}
}

func (p managedPair) addVIP(d *director) (remove func()) {
	if p.keepalived == "" {
		p.callAgent(d, "start")
		return func() { p.callAgent(d, "stop") }
	}
	conf := fmt.Sprintf("vrrp_instance web {\ninterface eth0\nvirtual_router_id 7\nvirtual_ipaddress {\n%s\n}\n}\n", d.farm.vip)
	sh(d.Host, "cd /etc/keepalived; echo 'include *.vrrp' >keepalived.conf; echo '%s' >web.vrrp", conf)
	keepalived := d.Host.Start(strings.Fields(p.keepalived + " --dont-fork")...)
	return func() {
		keepalived.Signal(syscall.SIGTERM)
		lab.Eventually(d.T, "keepalived has ended", func() bool { return !keepalived.Running() })
	}
}

func (p managedPair) callAgent(d *director, action string) {
	segments := []int{front}
	if p.forward == "nat" {
		segments = append(segments, back)
	}
	for _, segment := range segments {
		sh(d.Host, "OCF_ROOT=/usr/lib/ocf OCF_RESOURCE_INSTANCE=vip OCF_RESKEY_ip=%s OCF_RESKEY_cidr_netmask=24 OCF_RESKEY_nic=%s %s "+
			"/usr/lib/ocf/resource.d/heartbeat/IPaddr2 %s", d.farm.addr(segment, 100), eth(segment), p.agentKeys, action)
	}
}

// consult asks the status and the doctor on one director.
func (p managedPair) consult(d *director, active bool) {
	hasDaemon := p.clone || (active && !p.original)
	if p.shadow && active {
		farm.LogOnFailure(d.T, "the shadow", d.Host.Start(d.Argv("director", "--shadow", "-c", firstFile)...))
		hasDaemon = true
	}
	if hasDaemon {
		lab.Eventually(d.T, "the status of "+d.Name+" has no problem", func() bool {
			time.Sleep(time.Second)
			_, exit := d.Try("status")
			return exit == 0
		})
		if out := d.Must("status", "--nagios"); !active && strings.Contains(out, "OK - active") {
			d.T.Errorf("on the standby: %s", out)
		}
	}
	if !hasDaemon && !p.original {
		if out := d.WantExit(0, "doctor"); !strings.Contains(out, "may be normal") {
			d.T.Errorf("the doctor doesn't recognize the standby:\n%s", out)
		}
	}
	file := firstFile
	if p.ownFile {
		file = d.Config()
	}
	d.farm.followDoctor(d, "-c", file)
}

package migration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// Three set-ups share one cluster, because its start costs more than all that follows.
const (
	groupVIP = "192.168.0.105" // in a group with ocf:heartbeat:ldirectord
	cloneVIP = "192.168.0.106" // beside a clone of it
	plainVIP = "192.168.0.107" // beside an ipvsd director that runs on both nodes, unknown to Pacemaker
)

const corosyncFile = `totem {
	version: 2
	cluster_name: lab
	token: 10000
	crypto_cipher: none
	crypto_hash: none
}
system {
	sched_rr: no
	move_to_root_cgroup: no
}
logging {
	to_syslog: no
}
quorum {
	provider: corosync_votequorum
	two_node: 1
}
nodelist {
	node {
		name: lb1
		nodeid: 1
		ring0_addr: 192.168.0.103
	}
	node {
		name: lb2
		nodeid: 2
		ring0_addr: 192.168.0.104
	}
}
`

const besidePacemaker = `[director]
manage_addresses = false

[http]
listen = ":9118"

[[virtual]]
address = "` + plainVIP + `:80"
scheduler = "rr"
  [virtual.check]
  type = "connect"
  [[virtual.real]]
  address = "192.168.0.101"
  [[virtual.real]]
  address = "192.168.0.102"
`

// besideJob scrapes that director on lb1, which still answers when the pair has no daemon.
const besideJob = `  - {job_name: ipvsd-beside, static_configs: [{targets: ["192.168.0.103:9118"]}]}`

// pacemakerResources is the cluster's configuration. Only the ldirectord resources have a monitor.
func pacemakerResources() string {
	primitive := func(id, agent, operations string, params ...string) string {
		var pairs string
		for i := 0; i < len(params); i += 2 {
			pairs += fmt.Sprintf(`<nvpair id="%s-%s" name="%[2]s" value="%s"/>`, id, params[i], params[i+1])
		}
		return fmt.Sprintf(`<primitive id="%s" class="ocf" provider="heartbeat" type="%s">
			<instance_attributes id="%[1]s-params">%[3]s</instance_attributes>%[4]s</primitive>`, id, agent, pairs, operations)
	}
	address := func(id, vip string) string {
		return primitive(id, "IPaddr2", "", "ip", vip, "cidr_netmask", "24", "nic", "eth0")
	}
	ldirectord := func(id, file string) string {
		operations := fmt.Sprintf(`<operations><op id="%s-monitor" name="monitor" interval="20s"/></operations>`, id)
		return primitive(id, "ldirectord", operations, "configfile", "/etc/ha.d/"+file)
	}
	return `<cib validate-with="pacemaker-3.0" admin_epoch="1" epoch="1" num_updates="0"><configuration>
	<crm_config><cluster_property_set id="options">
		<nvpair id="fencing" name="stonith-enabled" value="false"/><nvpair id="deadtime" name="dc-deadtime" value="10s"/>
	</cluster_property_set></crm_config>
	<op_defaults><meta_attributes id="defaults"><nvpair id="timeout" name="timeout" value="120s"/></meta_attributes></op_defaults>
	<nodes><node id="1" uname="lb1"/><node id="2" uname="lb2"/></nodes>
	<resources>
		<group id="group">` + address("group-vip", groupVIP) + ldirectord("group-ld", "ldirectord.cf") + `</group>
		<clone id="clone">` + ldirectord("clone-ld", "clone.cf") + `</clone>` +
		address("clone-vip", cloneVIP) + address("plain-vip", plainVIP) + `
	</resources>
	<constraints>
		<rsc_location id="prefer-group" rsc="group" node="lb1" score="10"/>
		<rsc_location id="prefer-clone" rsc="clone-vip" node="lb1" score="10"/>
		<rsc_colocation id="with-clone" rsc="clone-vip" with-rsc="clone" score="INFINITY"/>
		<rsc_colocation id="with-plain" rsc="plain-vip" with-rsc="clone-vip" score="INFINITY"/>
	</constraints></configuration><status/></cib>`
}

// TestPacemaker: Debian's Pacemaker runs ipvsd through its unchanged agent ocf:heartbeat:ldirectord.
func TestPacemaker(t *testing.T) {
	p := newManagedPair(t, groupVIP, cloneVIP, plainVIP)
	one, two := p.one, p.two
	files := []string{"ldirectord.cf", "clone.cf"}
	p.write("/etc/corosync/corosync.conf", corosyncFile)
	p.write("/var/lib/pacemaker/cib/cib.xml", pacemakerResources())
	p.write("/etc/ha.d/ldirectord.cf", ldirectordFile(groupVIP))
	p.write("/etc/ha.d/clone.cf", ldirectordFile(cloneVIP))
	p.write("/etc/plain.toml", besidePacemaker)
	for _, n := range []*managedNode{one, two} {
		// Without these rights corosync doesn't lock its memory, which takes long in the lab.
		n.sh(`chown hacluster:haclient /var/lib/pacemaker/cib/cib.xml
			ulimit -l 0; setpriv --bounding-set -ipc_lock,-sys_resource corosync >/dev/null 2>&1`)
		n.Start("env", "PCMK_logfacility=none", "pacemakerd")
		n.Start("/usr/bin/ipvsd", "director", "-c", "/etc/plain.toml")
	}
	p.awaitActive(one, p.vips...)
	p.await("the standby has the clone's table", func() bool { return two.reals(cloneVIP) == 2 })
	if !one.runsIPVSD(files[0]) || !one.runsIPVSD(files[1]) || two.reals(groupVIP) > 0 || two.reals(plainVIP) != 2 {
		t.Fatalf("after the start, lb1 has\n%s\nand lb2\n%s", farm.PrintTable(one.Host), farm.PrintTable(two.Host))
	}

	p.underTraffic("the package is removed and installed", 0, func() {
		one.Run("crm_attribute", "--name", "maintenance-mode", "--update", "true")
		one.Run("crm_resource", "--wait")
		p.backAndForth(one, files...)
		one.Run("crm_attribute", "--name", "maintenance-mode", "--delete")
		one.Run("crm_resource", "--wait")
	})

	monitors := p.startMonitors(besideJob)

	// Only the addresses move; the daemons of lb1 continue, and must not take them back.
	p.underTraffic("addresses move", managerOutage, func() {
		one.Run("crm_resource", "--resource", "clone-vip", "--move", "--node", "lb2")
		p.awaitActive(two, cloneVIP, plainVIP)
		time.Sleep(10 * time.Second)
	})
	if one.has(cloneVIP) || one.has(plainVIP) || one.reals(cloneVIP) != 2 || one.reals(plainVIP) != 2 {
		t.Errorf("lb1 must keep its tables without the addresses; it has %v and\n%s", one.Addrs("eth0"), farm.PrintTable(one.Host))
	}

	p.underTraffic("planned failover", managerOutage, func() {
		one.Run("crm_attribute", "--node", "lb1", "--name", "standby", "--update", "on")
		p.awaitActive(two, p.vips...)
		p.await("lb1 has stopped its daemons", func() bool { return one.reals(groupVIP)+one.reals(cloneVIP) == 0 })
	})
	monitors.stayQuiet()
	if out := two.Run("crm_mon", "--one-shot"); strings.Contains(out, "Failed") {
		t.Errorf("Pacemaker reports a failure:\n%s", out)
	}

	p.underTraffic("restart after SIGKILL", 0, func() {
		for _, file := range files {
			p.killDaemon(two, file)
		}
		p.await("Pacemaker starts both again", func() bool { return two.runsIPVSD(files[0]) && two.runsIPVSD(files[1]) })
	})

	p.underTraffic("the active director loses power", managerOutage, func() {
		two.powerOff()
		one.Run("crm_attribute", "--node", "lb1", "--name", "standby", "--update", "off")
		p.awaitActive(one, p.vips...)
	})
	p.checksWork(one)
	one.Run("crm_resource", "--resource", "group", "--meta", "--set-parameter", "target-role", "--parameter-value", "Stopped")
	monitors.raiseAlarm()
}

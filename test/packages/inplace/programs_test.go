package inplace

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// program is what moves the VIPs before the switch.
type program struct {
	name    string // as in the page's table of units
	page    string // has the command that imports its files
	files   func(setup, *director) map[string]string
	prepare string // runs before its first start
	settled string // succeeds when the node has its role

	takeover time.Duration // longer than it waits for a silent partner, also at boot
}

var (
	keepalived = program{
		name:    "keepalived",
		page:    "migrating-from-keepalived.md",
		files:   keepalivedFiles,
		settled: keepalivedLog + " | grep -q 'Entering .* STATE'",

		takeover: 6 * time.Second,
	}
	heartbeat = program{
		name:  "heartbeat",
		page:  "migrating-from-heartbeat.md",
		files: heartbeatFiles,
		// After a death, two of heartbeat's scripts write to its FIFO at once, line by line. If the lines mix, it takes nothing over.
		prepare: `chmod 600 /etc/ha.d/authkeys
			sed -i 's/| cat - >> $HA_FIFO/| dd bs=4096 iflag=fullblock status=none >> $HA_FIFO/' /etc/ha.d/shellfuncs`,
		settled: `cl_status rscstatus | grep -qx -e all -e local -e foreign -e none
			[ "$(cl_status nodestatus lb1) $(cl_status nodestatus lb2)" = "active active" ]
			sleep 3; ! cl_status rscstatus | grep -q transition`,

		takeover: 25 * time.Second,
	}
	pacemaker = program{
		name:    "Pacemaker",
		page:    "migrating-from-ldirectord.md",
		files:   pacemakerFiles,
		prepare: "chown hacluster:haclient /var/lib/pacemaker/cib/cib.xml; install -d -o hacluster -g haclient /var/log/pacemaker",
		settled: `sleep 2; crm_mon --one-shot | grep -qF 'Online: [ lb1 lb2 ]'`,

		takeover: 15 * time.Second,
	}
)

// keepalivedLog prints what the running keepalived has logged.
const keepalivedLog = `journalctl -q _SYSTEMD_INVOCATION_ID="$(systemctl show -P InvocationID keepalived)"`

func keepalivedFiles(s setup, d *director) map[string]string {
	var b strings.Builder
	b.WriteString(s.global)
	if s.ownVIP {
		const instance = "vrrp_instance own {\n priority %d\n interface eth0\n virtual_router_id 60\n virtual_ipaddress {\n  %s\n }\n}\n"
		fmt.Fprintf(&b, instance, 100+d.number, standbyVIP)
	}
	if s.syncDaemon {
		b.WriteString("global_defs {\n lvs_sync_daemon eth0 VI_4 id 7\n}\n")
	}
	state, priority := "MASTER", 150
	if d.name == "lb2" {
		state, priority = "BACKUP", 100
	}
	addresses := map[int]string{}
	for _, a := range s.addresses() {
		family := 4
		if a.ip == vip6 {
			family = 6
		}
		addresses[family] += fmt.Sprintf("  %s dev %s\n", a, a.device)
	}
	for _, family := range []int{4, 6}[:len(addresses)] {
		fmt.Fprintf(&b, "vrrp_instance VI_%d {\n state %s\n priority %d\n interface eth0\n virtual_router_id 5%[1]d\n", family, state, priority)
		if family == 4 {
			b.WriteString(s.instance)
		}
		fmt.Fprintf(&b, " virtual_ipaddress {\n%s }\n}\n", addresses[family])
	}
	if s.proxy {
		return map[string]string{"/etc/keepalived/keepalived.conf": b.String()}
	}
	if s.unit {
		return map[string]string{"/etc/keepalived/keepalived.conf": b.String(), "/etc/ha.d/ldirectord.cf": ldirectordFile(s)}
	}
	for _, port := range ports {
		b.WriteString(keepalivedService(s, vip, port, s.realServers()))
	}
	if s.ipv6 {
		b.WriteString("vrrp_sync_group both {\n group {\n  VI_4\n  VI_6\n }\n}\n")
		b.WriteString(keepalivedService(s, vip6, webPort, []string{"2001:db8::11", "2001:db8::12"}))
	}
	return map[string]string{"/etc/keepalived/keepalived.conf": b.String()}
}

func keepalivedService(s setup, ip string, port int, realServers []string) string {
	method := "DR"
	if s.nat {
		method = "NAT"
	}
	text := fmt.Sprintf("virtual_server %s %d {\n delay_loop 6\n lb_algo rr\n lb_kind %s\n protocol TCP\n", ip, port, method)
	if port == stickyPort {
		text += " persistence_timeout 900\n"
	}
	for _, server := range realServers {
		text += fmt.Sprintf(" real_server %s %d {\n  TCP_CHECK {\n   connect_timeout 3\n  }\n }\n", server, port)
	}
	return text + "}\n"
}

func haproxyFile(s setup) string {
	text := "global\n maxconn 200\n nbthread 1\ndefaults\n mode tcp\n timeout connect 3s\n timeout client 1h\n timeout server 1h\n"
	for _, port := range ports {
		text += fmt.Sprintf("listen port%d\n bind :%[1]d\n balance roundrobin\n", port)
		if port == stickyPort {
			text += " stick-table type ip size 100\n stick on src\n"
		}
		for _, server := range s.realServers() {
			text += fmt.Sprintf(" server %s %[1]s:%d\n", server, port)
		}
	}
	return text
}

func ldirectordFile(s setup) string {
	method := "gate"
	if s.nat {
		method = "masq"
	}
	text := "checktimeout=3\ncheckinterval=5\nquiescent=no\n"
	for _, port := range ports {
		text += fmt.Sprintf("virtual=%s:%d\n\tscheduler=rr\n\tprotocol=tcp\n\tchecktype=connect\n", vip, port)
		if port == stickyPort {
			text += "\tpersistent=900\n"
		}
		for _, server := range s.realServers() {
			text += fmt.Sprintf("\treal=%s:%d %s\n", server, port, method)
		}
	}
	return text
}

// inOrder joins a cluster manager's resources in the order of their start.
func (s setup) inOrder(addresses []string, ldirectord string) string {
	if s.addressLast {
		return strings.Join(slices.Insert(addresses, 0, ldirectord), " ")
	}
	return strings.Join(append(addresses, ldirectord), " ")
}

const heartbeatFile = `keepalive 1
deadtime 10
initdead 20
ucast eth0 192.0.2.3
ucast eth0 192.0.2.4
auto_failback off
realtime off
use_logd no
logfile /var/log/ha-log
node lb1 lb2
`

func heartbeatFiles(s setup, _ *director) map[string]string {
	var addresses []string
	for _, a := range s.addresses() {
		addresses = append(addresses, fmt.Sprintf("IPaddr2::%s/%s", a, a.device))
	}
	return map[string]string{
		"/etc/ha.d/ha.cf":         heartbeatFile,
		"/etc/ha.d/authkeys":      "auth 1\n1 sha1 lab\n",
		"/etc/ha.d/haresources":   "lb1 " + s.inOrder(addresses, "ldirectord::ldirectord.cf") + "\n",
		"/etc/ha.d/ldirectord.cf": ldirectordFile(s),
	}
}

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
quorum {
	provider: corosync_votequorum
	two_node: 1
}
nodelist {
	node {
		name: lb1
		nodeid: 1
		ring0_addr: 192.0.2.3
	}
	node {
		name: lb2
		nodeid: 2
		ring0_addr: 192.0.2.4
	}
}
`

// cibFile needs the resources of its group.
const cibFile = `<cib validate-with="pacemaker-3.0" admin_epoch="1" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="options">
	<nvpair id="fencing" name="stonith-enabled" value="false"/><nvpair id="deadtime" name="dc-deadtime" value="10s"/>
</cluster_property_set></crm_config>
<op_defaults><meta_attributes id="defaults"><nvpair id="timeout" name="timeout" value="120s"/></meta_attributes></op_defaults>
<nodes><node id="1" uname="lb1"/><node id="2" uname="lb2"/></nodes>
<resources><group id="group">%s</group></resources>
<constraints><rsc_location id="prefer" rsc="group" node="lb1" score="10"/></constraints>
</configuration><status/></cib>`

func pacemakerFiles(s setup, _ *director) map[string]string {
	var addresses []string
	for _, a := range s.addresses() {
		addresses = append(addresses, primitive("vip-"+a.device, "IPaddr2", "ip="+a.ip, "cidr_netmask="+a.bits, "nic="+a.device))
	}
	ldirectord := primitive("checks", "ldirectord", "configfile=/etc/ha.d/ldirectord.cf")
	return map[string]string{
		"/etc/corosync/corosync.conf":    corosyncFile,
		"/var/lib/pacemaker/cib/cib.xml": fmt.Sprintf(cibFile, s.inOrder(addresses, ldirectord)),
		"/etc/ha.d/ldirectord.cf":        ldirectordFile(s),
	}
}

func primitive(id, agent string, parameters ...string) string {
	var pairs string
	for _, parameter := range parameters {
		name, value, _ := strings.Cut(parameter, "=")
		pairs += fmt.Sprintf(`<nvpair id="%s-%s" name="%[2]s" value="%s"/>`, id, name, value)
	}
	return fmt.Sprintf(`<primitive id="%s" class="ocf" provider="heartbeat" type="%s">
		<instance_attributes id="%[1]s-parameters">%[3]s</instance_attributes>
		<operations><op id="%[1]s-monitor" name="monitor" interval="60s"/></operations></primitive>`, id, agent, pairs)
}

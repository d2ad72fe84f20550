package scorecard

import (
	"fmt"
	"strings"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

func (d *director) ipvsdTOML(withRetry bool) string {
	text := fmt.Sprintf("[director]\nmanage_addresses = false\nmaintenance_dir = %q\n", d.maintenanceDir) + d.setup.ipvsdService()
	if withRetry && d.setup.forward == "nat" {
		text += "retry = true\n"
	}
	return text
}

func (s setup) ipvsdService() string {
	var b strings.Builder
	b.WriteString("[[virtual]]\nname = \"web\"\n")
	if s.has(marked) {
		fmt.Fprintf(&b, "address = \"%s:%d,%d\"\nfwmark = 1\n", s.vip(), port, securePort)
	} else {
		fmt.Fprintf(&b, "address = \"%s:%d\"\n", s.vip(), port)
	}
	if s.has(snat) {
		b.WriteString("snat = true\n")
	}
	fmt.Fprintf(&b, "scheduler = %q\nforward = %q\n", s.scheduler, s.forward)
	b.WriteString("real = [\n")
	for _, addr := range serverAddrs {
		fmt.Fprintf(&b, "{ address = %q, weight = %d },\n", addr, s.weight())
	}
	b.WriteString("]\n")
	if s.has(sticky) {
		b.WriteString("persistence = \"5m\"\n")
	}
	check := `type = "connect"`
	if s.has(httpChecks) {
		check = `type = "http", request = "/"`
	}
	if s.has(initChecks) {
		check = fmt.Sprintf(`type = "http", request = "/", port = %d, timeout = "2s", fall = 2`, checkPort)
	}
	fmt.Fprintf(&b, "check = { %s, interval = %q }\n", check, s.interval)
	return b.String()
}

func (d *director) ldirectordCF() string {
	s := d.setup
	var b strings.Builder
	b.WriteString("supervised=yes\nquiescent=yes\nchecktimeout=5\nnegotiatetimeout=5\n")
	fmt.Fprintf(&b, "checkinterval=%.0f\nmaintenancedir=%s\n", s.interval.Seconds(), d.maintenanceDir)
	fmt.Fprintf(&b, "virtual=%s:%d\n\tprotocol=%s\n\tscheduler=%s\n", s.vip(), port, s.protocol(), s.scheduler)
	if s.rivalsRemove() {
		b.WriteString("\tquiescent=no\n")
	}
	method := map[string]string{"dr": "gate", "nat": "masq"}[s.forward]
	for _, addr := range serverAddrs {
		fmt.Fprintf(&b, "\treal=%s:%d %s %d\n", addr, port, method, s.weight())
	}
	if s.has(sticky) {
		b.WriteString("\tpersistent=300\n")
	}
	if s.has(httpChecks) {
		b.WriteString("\tchecktype=negotiate\n\tservice=http\n\trequest=\"/\"\n")
	} else {
		b.WriteString("\tchecktype=connect\n")
	}
	return b.String()
}

func (s setup) keepalivedService() string {
	var b strings.Builder
	realPort := port
	if s.has(marked) {
		realPort = 0 // each connection keeps its port
		b.WriteString("virtual_server fwmark 1 {\nip_family inet\n")
	} else {
		fmt.Fprintf(&b, "virtual_server %s %d {\nprotocol %s\n", s.vip(), port, strings.ToUpper(s.protocol()))
	}
	fmt.Fprintf(&b, "delay_loop %.0f\n", s.interval.Seconds())
	fmt.Fprintf(&b, "lb_algo %s\nlb_kind %s\n", s.scheduler, strings.ToUpper(s.forward))
	if s.has(sticky) {
		b.WriteString("persistence_timeout 300\n")
	}
	check := "TCP_CHECK {"
	if s.has(httpChecks) || s.has(initChecks) {
		check = "HTTP_GET {\nurl {\npath /\n}"
	}
	limits := "connect_timeout 5\nretry 0"
	if s.has(initChecks) {
		limits = fmt.Sprintf("connect_port %d\nconnect_timeout 2\nretry 1\ndelay_before_retry 2", checkPort)
	}
	if s.has(marked) { // like ipvsd, it checks both ports
		limits = fmt.Sprintf("connect_port %d\n%s\n}\nTCP_CHECK {\nconnect_port %d\n%[2]s", port, limits, securePort)
	}
	if !s.rivalsRemove() {
		check = "inhibit_on_failure\n" + check
	}
	for _, addr := range serverAddrs {
		fmt.Fprintf(&b, "real_server %s %d {\nweight %d\n%s\n%s\n}\n}\n", addr, realPort, s.weight(), check, limits)
	}
	return b.String() + "}\n"
}

// rivalRules are the rules for nft that ipvsd writes by itself.
func (s setup) rivalRules() string {
	chain := "type nat hook postrouting priority srcnat; ip saddr " + inSubnet(outside(0)) + " masquerade"
	if s.has(marked) {
		const format = "type filter hook prerouting priority mangle; ip daddr %s tcp dport { %d, %d } meta mark set 1"
		chain = fmt.Sprintf(format, s.vip(), port, securePort)
	}
	return "table ip rival {\nchain web {\n" + chain + "\n}\n}\n"
}

func (c *cluster) ipvsdTOML(m *member) string {
	var join []string
	for i := range c.setup.directors() {
		join = append(join, c.setup.front(firstDirector+byte(i)).String())
	}
	text := farm.ClusterTable(m.name(), c.key, join...)
	if c.setup.forward == "nat" {
		text += fmt.Sprintf("[[vip]]\naddress = %q\n", serversGateway)
	}
	return text + c.setup.ipvsdService()
}

// keepalivedConf has nopreempt and the sync daemon, because ipvsd does the same by default.
func (c *cluster) keepalivedConf(m *member) string {
	instance := func(ifname string, vip fmt.Stringer) string {
		const format = "vrrp_instance %s {\nstate BACKUP\nnopreempt\ninterface %[1]s\nvirtual_router_id 7\npriority %d\n" +
			"virtual_ipaddress {\n%s\n}\n}\n"
		return fmt.Sprintf(format, ifname, m.priority, vip)
	}
	text := "global_defs {\nlvs_sync_daemon eth0 eth0\n}\n" + instance("eth0", c.setup.vip())
	if c.setup.forward == "nat" {
		text += instance("eth1", serversGateway) + "vrrp_sync_group both {\ngroup {\neth0\neth1\n}\n}\n"
	}
	return text + c.setup.keepalivedService()
}

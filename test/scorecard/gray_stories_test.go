package scorecard

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// A grayStory is a fault of a cluster that is neither a clean death nor a clean partition. Clients send requests while it plays.
type grayStory struct {
	prepare func(*cluster) // runs before the directors start
	play    func(*cluster)
	random  bool // chance decides which packets are lost

	// unknowable says why no director can know that all clients fail. The status may then stay OK, but only until play returns.
	unknowable string

	// mayOnlyWarn describes a known fault: all clients fail, and the status is only a warning. It must not be OK.
	mayOnlyWarn string
}

var grayStories = map[string]grayStory{
	"unheard":        {play: blockOneWay("all")},
	"no-udp":         {play: blockOneWay("udp")},
	"no-tcp":         {play: blockOneWay("tcp")},
	"never-udp":      {prepare: block("udp"), play: unblockLater},
	"never-tcp":      {prepare: block("tcp"), play: unblockLater},
	"loss5":          {play: loss((*cluster).active, 5, 5, faultTime), random: true},
	"loss30":         {play: loss((*cluster).active, 30, 30, time.Minute), random: true},
	"loss60":         {play: loss((*cluster).active, 60, 60, time.Minute), random: true, mayOnlyWarn: someChecksPass},
	"standby-loss60": {play: loss((*cluster).standby, 60, 60, faultTime), random: true},
	"standby-mute":   {play: loss((*cluster).standby, 0, 100, faultTime)},
	"mute":           {play: loss((*cluster).active, 0, 100, faultTime)},
	"deaf":           {play: loss((*cluster).active, 100, 0, faultTime)},
	"deaf75":         {play: loss((*cluster).active, 100, 0, 75*time.Second)}, // the deaf director announces the VIP again
	"freeze1":        {play: freezeMachine(time.Second)},
	"freeze5":        {play: freezeMachine(5 * time.Second)},
	"freeze60":       {play: freezeMachine(time.Minute)},
	"stop5":          {play: stopProcess(5 * time.Second)},
	"switch":         {play: rebootSwitch},
	"uplink":         {prepare: prepareUplink, play: uplinkReturnsLast, unknowable: uplinkIsDown},
	"flaps":          {play: flapLink},
	"clone":          {play: runClone},
	"full-disk":      {play: deathAfter(fillDisk)},
	"readonly-disk":  {play: deathAfter(protectDisk)},
	"firewall":       {play: deathAfter(addFirewall)},
	"crashes":        {play: crashRepeatedly},
}

// These are all exceptions to the farm's property.
const (
	uplinkIsDown   = "the directors reach each other and the real servers, and a silent router may only drop pings"
	someChecksPass = "some checks pass by chance, and the director doesn't always notice that its few clients fail"
)

// faultTime is longer than the outage after which the farm's property wants a critical status.
const faultTime = 25 * time.Second

// block lets the standby drop the active director's packets of a protocol.
func block(protocol string) func(*cluster) {
	return func(c *cluster) {
		c.standby().filter(fmt.Sprintf("-s %s -p %s -j DROP", c.setup.front(c.active().number), protocol))
	}
}

func unblockLater(c *cluster) {
	time.Sleep(faultTime)
	c.standby().Host.Run("iptables", "-F")
}

func blockOneWay(protocol string) func(*cluster) {
	return func(c *cluster) {
		block(protocol)(c)
		unblockLater(c)
	}
}

// loss drops so many percent of the frames to and from a director.
func loss(director func(*cluster) *member, in, out float64, d time.Duration) func(*cluster) {
	return func(c *cluster) {
		director(c).lose(in, out)
		time.Sleep(d)
		director(c).lose(0, 0)
	}
}

func freezeMachine(d time.Duration) func(*cluster) {
	return func(c *cluster) {
		c.active().signal(syscall.SIGSTOP)
		loss((*cluster).active, 100, 100, d)(c)
		c.active().signal(syscall.SIGCONT)
	}
}

func stopProcess(d time.Duration) func(*cluster) {
	return func(c *cluster) {
		c.active().signal(syscall.SIGSTOP)
		time.Sleep(d)
		c.active().signal(syscall.SIGCONT)
	}
}

// switchedHosts returns the real servers and the directors.
func (c *cluster) switchedHosts() []*lab.Host {
	hosts := slices.Clone(c.servers)
	for _, m := range c.members {
		hosts = append(hosts, m.Host)
	}
	return hosts
}

// cutPorts cuts the eth0 of some hosts for a time.
func cutPorts(hosts []*lab.Host, d time.Duration) {
	for _, h := range hosts {
		h.Cut("eth0")
	}
	time.Sleep(d)
	for _, h := range hosts {
		h.Heal("eth0")
	}
}

// rebootSwitch takes all ports down for 20 s, in which about 80 requests must fail.
// The router sends no ICMP errors. They shift TCP's retransmissions, so chance would decide whether a long connection breaks.
func rebootSwitch(c *cluster) {
	c.router.Run("iptables", "-A", "OUTPUT", "-p", "icmp", "--icmp-type", "destination-unreachable", "-j", "DROP")
	cutPorts(append(c.switchedHosts(), c.router), 20*time.Second)
}

// prepareUplink makes the director active that loses an election by its name.
// The router keeps its ARP entries for hours, as hardware routers do.
func prepareUplink(c *cluster) {
	slices.Reverse(c.members)
	c.router.SetSysctl("net.ipv4.neigh.eth0.base_reachable_time_ms", "14400000")
}

// uplinkReturnsLast reboots the switch in 10 s, and its uplink forwards another 10 s later. The router keeps its carrier.
func uplinkReturnsLast(c *cluster) {
	c.router.LossIn(100, "eth0")
	c.router.LossOut(100, "eth0")
	cutPorts(c.switchedHosts(), 10*time.Second)
	time.Sleep(10 * time.Second)
	c.router.LossIn(0, "eth0")
	c.router.LossOut(0, "eth0")
	time.Sleep(5 * time.Second) // from then on, a director must serve or report the outage
}

func flapLink(c *cluster) {
	for range 6 {
		cutPorts([]*lab.Host{c.active().Host}, time.Second)
		time.Sleep(3 * time.Second)
	}
}

// runClone starts a copy of the active director, with the same name and address, but another MAC address and no connections.
func runClone(c *cluster) {
	clone := c.addMember(c.active().number)
	clone.priority = c.active().priority
	clone.start()
	time.Sleep(faultTime)
}

// deathAfter does something to all directors. Later, the active one loses its power.
func deathAfter(harm func(*member)) func(*cluster) {
	return func(c *cluster) {
		for _, m := range c.members {
			harm(m)
		}
		time.Sleep(10 * time.Second)
		c.active().powerOff()
	}
}

func fillDisk(m *member) {
	m.Host.Run("sh", "-c", `mount -o remount,size=1m "$0" && ! cp /dev/zero "$0"`, m.StateDir())
}

// protectDisk makes the state directory read-only. Files that are open stay writable.
func protectDisk(m *member) { m.Host.Run("mount", "--bind", "-o", "ro", m.StateDir(), m.StateDir()) }

// addFirewall allows only the virtual service, and the answers to the director's own packets.
func addFirewall(m *member) {
	m.filter("-m conntrack --ctstate ESTABLISHED,RELATED -j ACCEPT")
	m.filter(fmt.Sprintf("-p tcp --dport %d -j ACCEPT", port))
	m.filter("! -i lo -j DROP")
}

func crashRepeatedly(c *cluster) {
	for range 5 {
		c.active().signal(syscall.SIGKILL)
		time.Sleep(2 * time.Second)
		c.active().start()
		time.Sleep(3 * time.Second)
	}
}

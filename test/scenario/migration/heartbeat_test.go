package migration

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

const heartbeatFile = `keepalive 1
deadtime 10
initdead 20
ucast eth0 192.168.0.103
ucast eth0 192.168.0.104
auto_failback off
realtime off
use_logd no
logfile /var/log/ha-log
node lb1 lb2
`

// startHeartbeats starts Debian's heartbeat on both directors, and waits until the first one serves.
func startHeartbeats(t *testing.T) *managedPair {
	p := newManagedPair(t, farm.VIP4)
	p.write("/etc/ha.d/ha.cf", heartbeatFile)
	p.write("/etc/ha.d/authkeys", "auth 1\n1 sha1 lab\n")
	p.write("/etc/ha.d/haresources", "lb1 ldirectord::ldirectord.cf IPaddr2::"+farm.VIP4+"/24/eth0\n")
	p.write("/etc/ha.d/ldirectord.cf", ldirectordFile(farm.VIP4))
	for _, n := range []*managedNode{p.one, p.two} {
		// After a death, two of heartbeat's scripts write to its FIFO at once, line by line. If the lines mix, it takes nothing over.
		n.sh(`sed -i 's/| cat - >> $HA_FIFO/| dd bs=4096 iflag=fullblock status=none >> $HA_FIFO/' /etc/ha.d/shellfuncs
			grep -q fullblock /etc/ha.d/shellfuncs`)
		// heartbeat closes every possible file descriptor before it runs a script.
		n.sh("chmod 644 /etc/ha.d/ha.cf /etc/ha.d/haresources; ulimit -n 128; /usr/libexec/heartbeat/heartbeat >/dev/null 2>&1")
	}
	p.awaitActive(p.one, farm.VIP4)
	time.Sleep(15 * time.Second) // heartbeat refuses a failover until it has settled
	return p
}

// TestHeartbeat: Debian's heartbeat runs ipvsd as ldirectord::ldirectord.cf.
func TestHeartbeat(t *testing.T) {
	const file = "ldirectord.cf"
	p := startHeartbeats(t)
	if !p.one.runsIPVSD(file) || p.two.runsIPVSD(file) || p.two.reals(farm.VIP4) > 0 {
		t.Fatal("ipvsd must run on lb1, and only there")
	}
	p.underTraffic("the package is removed and installed", 0, func() { p.backAndForth(p.one, file) })

	// heartbeat doesn't monitor its resources. This is what it runs to acquire them: status, then start.
	p.underTraffic("restart after SIGKILL", 0, func() {
		p.killDaemon(p.one, file)
		p.one.Run("/usr/share/heartbeat/ResourceManager", "takegroup", "ldirectord::"+file)
		if !p.one.runsIPVSD(file) {
			t.Fatal("heartbeat took the killed daemon for a running one")
		}
	})

	p.two.looksLikeStandby()
	p.one.saysChangesAreLocal()
	monitors := p.startMonitors("")
	p.keepOutDuring(func() {
		p.underTraffic("planned failover", managerOutage, func() {
			p.one.Run("/usr/share/heartbeat/hb_standby")
			p.await("lb2 serves", func() bool { return p.two.has(farm.VIP4) && p.two.reals(farm.VIP4) > 0 })
		})
	})
	monitors.stayQuiet()
	p.one.looksLikeStandby()
	if p.one.runsIPVSD(file) || p.one.reals(farm.VIP4) > 0 || !p.two.runsIPVSD(file) {
		t.Error("after the failover, ipvsd must run on lb2, and only there")
	}

	p.underTraffic("the active director loses power", managerOutage, func() {
		p.two.powerOff()
		p.awaitActive(p.one, farm.VIP4)
	})
	p.checksWork(p.one)
	p.killDaemon(p.one, file)
	monitors.raiseAlarm()
}

// TestFromHeartbeat replaces heartbeat and ldirectord by a cluster of ipvsd, on one machine after the other.
func TestFromHeartbeat(t *testing.T) {
	p := startHeartbeats(t)
	key := p.one.sh("ipvsd cluster keygen 2>/dev/null")
	for _, n := range []*managedNode{p.one, p.two} {
		n.sh(`mkdir -p /etc/ipvsd; cd /etc/ha.d
			ipvsd config import ha.cf haresources authkeys ldirectord.cf >/etc/ipvsd/ipvsd.toml || test $? = 3`)
	}
	p.write("/etc/ipvsd/cluster.key", key)
	replace := func(n *managedNode) {
		n.Run("/usr/libexec/heartbeat/heartbeat", "-k")
		n.Start("/usr/bin/ipvsd", "director")
		p.await("ipvsd on "+n.Name+" has checked the real servers", func() bool { return n.reals(farm.VIP4) == 2 })
	}
	p.underTraffic("the standby switches", 0, func() {
		replace(p.two)
		time.Sleep(10 * time.Second)
	})
	p.underTraffic("the active director switches", managerOutage, func() {
		replace(p.one)
		p.awaitActive(p.two, farm.VIP4)
	})
}

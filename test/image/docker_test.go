//go:build image

package image

import (
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

const (
	containerPage = root + "/docs/container.md"
	upgradePage   = root + "/docs/upgrade-from-earlier.md"
	composeFile   = root + "/deploy/container/compose.yaml"
)

// TestDockerSingleDirector follows container.md for a director with nat, and restarts it under traffic.
func TestDockerSingleDirector(t *testing.T) {
	host, client := newNATFarm(t)
	d := newDockerHost(t, host)
	d.copy(built("first.tar"), "ipvsd_oci.tar")
	d.copy(composeFile, "compose.yaml")
	d.write("ipvsd.toml", natFile)
	d.follow(containerPage, "load", "module", "start")
	awaitSysctl(t, host, expireNoDest, "1")
	expect(t, "Docker's rules", d.shell("iptables -S FORWARD"), "-P FORWARD DROP")
	d.follow(containerPage, "firewall")
	awaitAnswer(t, client)

	d.write("ipvsd.toml", strings.Replace(natFile, "forward", `scheduler = "rr", forward`, 1))
	d.shell("docker exec ipvsd ipvsd apply")
	expect(t, "the table", d.shell("ipvsadm -Sn"), "-s rr")

	load := client.Load("http://"+vip+"/", lab.Every(100*time.Millisecond), lab.Deadline(900*time.Millisecond))
	d.follow(containerPage, "restart")
	d.awaitNoProblem()
	if starts := strings.Count(d.shell("docker logs ipvsd"), "msg=starting"); starts != 2 {
		t.Errorf("the director started %d times, want 2", starts)
	}
	if r := load.Stop(); r.OK == 0 || len(r.Failed) > 0 {
		t.Errorf("the restart interrupted the traffic: %v", r)
	}
}

// TestDockerUpgrade upgrades a cluster of release 0.5 under traffic. The standby first gets only the new image, and serves with
// its old files. Then each director follows the notes in upgrade-from-earlier.md.
func TestDockerUpgrade(t *testing.T) {
	n, client := newFarm(t)
	first, second := startOldCluster(t, n)
	load := client.Load("http://"+vip+"/", lab.Every(200*time.Millisecond))
	hold := client.Hold("tcp", vip+":7", time.Second)

	second.copy(built("first.tar"), "ipvsd_oci.tar")
	second.follow(containerPage, "load", "restart")
	second.awaitNoProblem()

	first.follow(containerPage, "failover")
	first.followUpgradeNotes()
	lab.Eventually(t, "only lb2 holds the VIP", func() bool { return holds(second.Host, vip) && !holds(first.Host, vip) })
	awaitBothServers(t, load, "through the new image with the old files")

	second.follow(containerPage, "failover")
	second.followUpgradeNotes()
	awaitBothServers(t, load, "after the upgrade")
	awaitEcho(t, hold)
	if r := load.Stop(); len(r.Failed) > 0 {
		t.Errorf("requests failed in the upgrade: %v", r)
	}
}

// startOldCluster starts two directors with the image, the Compose file and the sysctl step of release 0.5.
func startOldCluster(t *testing.T, n *lab.Net) (active, standby *dockerHost) {
	active = newDockerHost(t, n.Host("lb1", "192.0.2.3/24"))
	standby = newDockerHost(t, n.Host("lb2", "192.0.2.4/24"))
	both := []*dockerHost{active, standby}
	for _, d := range both {
		d.copy(built("0.5.tar"), "ipvsd_oci.tar")
		d.copy(built("0.5/deploy/container/compose.yaml"), "compose.yaml")
		d.write("ipvsd.toml", clusterFile+"[sysctl]\nmanage = false   # /proc/sys is read-only in a container\n")
		d.follow(containerPage, "load")
	}
	active.follow(containerPage, "key")
	standby.write("cluster.key", active.shell("cat /etc/ipvsd/cluster.key"))
	for _, d := range both {
		d.follow(containerPage, "start")
		d.shell("until docker logs ipvsd 2>&1 | grep -q 'ready:'; do sleep 1; done")
		lab.Eventually(t, "lb1 holds the VIP", func() bool { return holds(active.Host, vip) })
		d.follow(built("0.5/docs/container.md"), "sysctls")
		expect(t, acceptLocal, d.Sysctl(acceptLocal), "1")
	}
	standby.awaitNoProblem()
	return active, standby
}

// followUpgradeNotes also checks their result: the director restores a sysctl, and accept_local stays off after a boot.
func (d *dockerHost) followUpgradeNotes() {
	d.copy(built("first.tar"), "ipvsd_oci.tar")
	d.copy(composeFile, "compose.yaml")
	d.follow(containerPage, "load")
	d.follow(upgradePage, "manage", "accept_local")
	d.follow(containerPage, "restart")
	d.awaitNoProblem()

	d.SetSysctl(expireNoDest, "0")
	awaitSysctl(d.t, d.Host, expireNoDest, "1")
	d.shell("sysctl -p /etc/sysctl.d/60-ipvsd.conf")
	expect(d.t, acceptLocal, d.Sysctl(acceptLocal), "0")
}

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

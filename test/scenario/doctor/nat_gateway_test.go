package doctor

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestGatewayStays has a pair whose real server has the first director's own address as its gateway.
func TestGatewayStays(t *testing.T) {
	c := farm.NewCluster(t, 2)
	for i, d := range c.Directors {
		d.Host.Attach("inside", "eth1", fmt.Sprintf("10.0.0.%d/24", 2+i))
	}
	server := c.Net.Bare("inside").Attach("inside", "eth0", "10.0.0.11/24")
	server.Route("default", "10.0.0.2")
	server.Web(":80", "inside")
	first, second := c.Directors[0], c.Directors[1]
	warns := func(s status.Status) bool {
		return slices.ContainsFunc(s.Problems, func(p status.Problem) bool { return p.Code == "gateway_stays" })
	}
	served := func() bool {
		_, err := c.Client.Get("http://192.168.0.105/", time.Second)
		return err == nil
	}
	silent := func() bool { return !warns(first.Status()) && !warns(second.Status()) }

	c.StartServices(scenario.WebByNAT)
	lab.Eventually(t, "the first director serves", served)
	lab.Within(t, 10*time.Second, "the status warns before a failover", func() bool { return warns(first.Status()) })

	scenario.ForceFailover(c, second.Name)
	if served() {
		t.Error("a client is served after the failover, so there is nothing to warn about")
	}
	lab.Within(t, 10*time.Second, "the new director warns", func() bool { return warns(second.Status()) })

	second.Host.Run("iptables", "-t", "nat", "-A", "POSTROUTING", "-o", "eth1", "-j", "MASQUERADE")
	if !scenario.ExamineDirector(second).Reports("nat-gateway") {
		t.Error("the doctor counts on source NAT that doesn't apply to IPVS")
	}
	second.Host.SetSysctl("net.ipv4.vs.conntrack", "1")
	lab.Eventually(t, "with the operator's source NAT, a client is served", served)
	if scenario.ExamineDirector(second).Reports("nat-gateway") {
		t.Error("the doctor warns in spite of the operator's source NAT")
	}
	second.Host.Run("iptables", "-t", "nat", "-F")

	second.Host.AddAddr("eth1", "10.0.0.1/24")
	server.Run("ip", "route", "replace", "default", "via", "10.0.0.1")
	lab.Within(t, 15*time.Second, "a gateway of another program ends the warning", silent)
	second.Host.DelAddr("eth1", "10.0.0.1/24")
	if !scenario.ExamineDirector(second).Reports("nat-gateway") {
		t.Error("the doctor finds nothing without that gateway")
	}

	for i, d := range c.Directors {
		d.Reload(c.Head(i, farm.Witnessed) + scenario.WebByNAT + "[[vip]]\naddress = \"10.0.0.1\"\ninterface = \"eth1\"\n")
	}
	scenario.ForceFailover(c, first.Name)
	lab.Eventually(t, "with a VIP as the gateway, a client is served after a failover", served)
	if scenario.ExamineDirector(first).Reports("nat-gateway") {
		t.Error("the doctor still finds the gateway")
	}
}

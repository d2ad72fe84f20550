package cluster

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// The ports of a director in a natCluster.
const (
	outerPort = "eth0"
	innerPort = "eth1"
	cablePort = "eth2"
)

const (
	natGateway  = "10.8.0.1"
	outerRouter = "192.168.0.254"

	natChecks = "[check]\ninterval = \"1s\"\ntimeout = \"1s\"\nfall = 2\n"
)

// With natChecks, the loss of the real server settles within 10 s, and a handover may watch the clients for 2 s.
var takeoverLimits = map[string]time.Duration{outerPort: 15 * time.Second, innerPort: 12 * time.Second}

// natCluster has the VIP and the router on an outer network, and the real server and its gateway address on an inner one.
type natCluster struct {
	*farm.Cluster
	router *lab.Host
	web    *lab.Web
}

// startNATCluster starts directors that send the cluster's messages through one of their ports. No director serves "retired".
func startNATCluster(t *testing.T, directors int, messages string) *natCluster {
	c := &natCluster{Cluster: farm.NewCluster(t, directors)}
	c.router = c.Net.Host("router", outerRouter+"/24")
	server := c.Net.Bare("inside").Attach("inside", "eth0", "10.8.0.11/24")
	server.Route("default", natGateway)
	c.web = server.Web(":80", "inside")
	var join []string
	for i, d := range c.Directors {
		d.Host.Attach("inside", innerPort, fmt.Sprintf("10.8.0.%d/24", 111+i))
		d.Host.Attach("cable", cablePort, fmt.Sprintf("10.7.0.%d/24", 111+i))
		d.Host.Route("default", outerRouter)
		join = append(join, d.Host.Addrs(messages)[0].Addr().String())
	}
	c.StartWith(func(i int) string {
		return farm.ClusterTable(c.Directors[i].Name, c.Key, join...) + natChecks +
			"[[vip]]\naddress = \"10.8.0.1\"\n" + scenario.WebBy("nat", "10.8.0.11", "") +
			"[[virtual]]\nname = \"retired\"\naddress = \"192.168.0.105:81\"\nforward = \"nat\"\nreal = [\"10.8.0.11\"]\n"
	})
	time.Sleep(8 * time.Second)
	return c
}

// silencePorts makes ports of a host forward nothing, although they keep their carrier.
func silencePorts(h *lab.Host, ports ...string) {
	h.LossIn(100, ports...)
	h.LossOut(100, ports...)
}

func repairPorts(h *lab.Host, ports ...string) {
	h.LossIn(0, ports...)
	h.LossOut(0, ports...)
}

func (c *natCluster) onlyHolder(holder *farm.Director) bool {
	return !slices.ContainsFunc(c.Directors, func(d *farm.Director) bool {
		want := d == holder
		return d.HoldsVIP() != want || farm.HasAddress(d.Host, innerPort, natGateway) != want
	})
}

func (c *natCluster) awaitTakeover(successor *farm.Director, limit time.Duration, after string) {
	c.T.Helper()
	began := time.Now()
	lab.Within(c.T, limit, after+": only "+successor.Name+" has the addresses", func() bool { return c.onlyHolder(successor) })
	c.T.Logf("%s: %s took over after %v", after, successor.Name, time.Since(began).Round(100*time.Millisecond))
	time.Sleep(100 * time.Millisecond) // for the announcements
}

func (c *natCluster) wantNoMove(holder *farm.Director, while string) {
	c.T.Helper()
	before := holder.Group("default").Since
	time.Sleep(13 * time.Second)
	if g := holder.Group("default"); !c.onlyHolder(holder) || !g.Since.Equal(before) {
		c.T.Fatalf("%s: %s is %s (%s), want it to be the only holder all the time", while, holder.Name, g.State, g.Reason)
	}
}

func (c *natCluster) wantServed(holder *farm.Director, while string) {
	c.T.Helper()
	load := c.Client.Load("http://"+farm.VIP4+"/", lab.Every(250*time.Millisecond))
	c.wantNoMove(holder, while)
	if report := load.Stop(); len(report.Failed) > 0 {
		c.T.Errorf("%s: %v, want no failure", while, report)
	}
}

// silenceEachPort silences a port of the standby and then that of the holder, for each network.
func silenceEachPort(t *testing.T, messages string) {
	c := startNATCluster(t, 2, messages)
	holder, standby := c.Directors[0], c.Directors[1]
	for _, port := range []string{outerPort, innerPort} {
		silencePorts(standby.Host, port)
		c.wantServed(holder, "the standby's "+port+" is silent")
		repairPorts(standby.Host, port)
		c.wantServed(holder, "the standby's "+port+" is repaired")

		silencePorts(holder.Host, port)
		c.awaitTakeover(standby, takeoverLimits[port], "the holder's "+port+" is silent")
		holder, standby = standby, holder
		c.wantServed(holder, "the former holder's "+port+" is silent")
		repairPorts(standby.Host, port)
		c.wantServed(holder, "the former holder's "+port+" is repaired")
	}
}

func TestSilentNetworkMessagesOutside(t *testing.T) { silenceEachPort(t, outerPort) }
func TestSilentNetworkMessagesInside(t *testing.T)  { silenceEachPort(t, innerPort) }
func TestSilentNetworkMessagesOnCable(t *testing.T) { silenceEachPort(t, cablePort) }

// Without messages, nothing moves for a fault that both directors have. Evidence still counts, also that of a new process.
func TestSilentNetworkNeedsEvidence(t *testing.T) {
	c := startNATCluster(t, 2, cablePort)
	holder, standby := c.Directors[0], c.Directors[1]
	silencePorts(holder.Host, cablePort)
	c.wantServed(holder, "the holder's cable is silent")
	repairPorts(holder.Host, cablePort)
	silencePorts(standby.Host, cablePort)

	silencePorts(c.router)
	c.wantServed(holder, "the witness is silent for both")
	repairPorts(c.router)
	c.web.Close()
	c.wantNoMove(holder, "the witness is back, and the real server is down")
	c.web.Reopen()
	standby.StopWith(syscall.SIGUSR2, 10*time.Second)
	standby.LaunchReady()
	c.wantNoMove(holder, "the real server is back")

	silencePorts(holder.Host, innerPort)
	c.awaitTakeover(standby, takeoverLimits[innerPort], "the holder's inner port is silent")
	c.wantServed(standby, "the cable and an inner port are silent")
}

// The former holder gets only its inner port back, so two directors answer for the gateway address and exchange no messages.
func TestSilentNetworkHalfRepaired(t *testing.T) {
	c := startNATCluster(t, 2, outerPort)
	former, successor := c.Directors[0], c.Directors[1]
	silencePorts(former.Host)
	time.Sleep(10 * time.Second)
	repairPorts(former.Host, innerPort)
	c.awaitTakeover(successor, takeoverLimits[outerPort], "the inner port is repaired")
	time.Sleep(1500 * time.Millisecond) // until the successor announces the addresses again
	c.wantServed(successor, "only the inner port is repaired")
}

// The votes travel on the inner network, so only the witness shows that two of three directors have lost the outer one.
func TestSilentNetworkWithMajority(t *testing.T) {
	c := startNATCluster(t, 3, innerPort)
	silencePorts(c.Directors[1].Host, outerPort)
	silencePorts(c.Directors[0].Host, outerPort)
	c.awaitTakeover(c.Directors[2], takeoverLimits[outerPort], "two outer ports are silent")
	c.wantServed(c.Directors[2], "two outer ports are silent")
}

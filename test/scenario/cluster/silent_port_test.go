package cluster

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestSilentPortWithLimitedPings has a firewall whose limit for pings looks like packet loss.
func TestSilentPortWithLimitedPings(t *testing.T) {
	for method, rate := range map[string]string{"dr": "5/second", "nat": "1/second"} {
		t.Run(method, func(t *testing.T) {
			f := scenario.NewLimitedFarm(t, method)
			node := f.Nodes[0]
			node.Run("iptables", "-A", "INPUT", "-p", "icmp", "-m", "limit", "--limit", rate, "-j", "ACCEPT")
			node.Run("iptables", "-A", "INPUT", "-p", "icmp", "-j", "DROP")
			f.StartReady(scenario.PairFile("scheduler = \"rr\"\nforward = \""+method+"\"", false))
			f.Client.Load("http://"+farm.VIP4, lab.Deadline(4*time.Second))
			time.Sleep(time.Second)

			node.Run("iptables", "-I", "INPUT", "-p", "tcp", "--dport", "80", "-j", "DROP")
			lab.Within(t, time.Second, "the server has weight 0", func() bool { return !scenario.AllServe(f.Farm) })
			node.Run("iptables", "-D", "INPUT", "1")
			lab.Within(t, time.Second, "the server has its weight again", func() bool { return scenario.AllServe(f.Farm) })
			f.NeverRejected("a silent port")
		})
	}
}

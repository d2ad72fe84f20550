package monitoring

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestServerAnswersForUnmanagedVIP: of the machines that answer for the VIP of another program, only a real server counts.
func TestServerAnswersForUnmanagedVIP(t *testing.T) {
	for _, tt := range []struct {
		name, selector string
		ipv6           bool
	}{
		{"IPv4", "address = '192.168.0.105:80'", false},
		{"IPv6", "address = '[fd00::105]:80'", true},
		{"firewall mark", "fwmark = 1\nfamily = 'ipv4'", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			text, prefix := func(s string) string { return s }, farm.VIP4+"/32"
			if tt.ipv6 {
				text, prefix = scenario.InIPv6, farm.VIP6+"/128"
			}
			f := farm.New(t, 2)
			f.StartWebs()
			f.Host.Run("ip", "address", "add", prefix, "dev", "eth0", "preferred_lft", "0", "nodad")
			f.DirectorKeys = scenario.LeaveAddresses
			f.StartReady("[[virtual]]\n" + tt.selector + text("\nreal = ['192.168.0.101', '192.168.0.102']\ncheck = { port = 80 }\n"))

			f.Net.Host("switch", prefix)
			time.Sleep(scenario.NoticeWithin)
			awaitProblem(f.Director, scenario.HasConflict)
			if scenario.ExamineDirector(f.Director).Reports("arp-answer") {
				t.Error("the doctor reports a machine that is no real server")
			}

			f.Nodes[0].AddAddr("eth0", prefix)
			awaitProblem(f.Director, scenario.HasConflict, "address "+prefix+": another machine", text("192.168.0.101"))
			reason, _ := scenario.ExamineDirector(f.Director).Finding("arp-answer")
			scenario.Says(t, reason, text("real server 192.168.0.101 answers"))

			f.Nodes[0].DelAddr("eth0", prefix)
			awaitProblem(f.Director, scenario.HasConflict)
		})
	}
}

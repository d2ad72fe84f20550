package doctor

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
)

// TestNeedlessTracking: the doctor notes connection tracking only where the firewall works without it, and its cure keeps the clients.
func TestNeedlessTracking(t *testing.T) {
	f, _ := farm.NewDR(t, 2)
	f.StartReady(scenario.OnBothNodes("web", `address = "192.168.0.105:80"`))
	look := func(when string, want bool) scenario.Diagnosis {
		t.Helper()
		d := scenario.ExamineDirector(f.Director)
		if d.Reports("tracking") != want {
			t.Errorf("%s: %+v", when, d.Findings)
		}
		return d
	}
	look("without a firewall", false)
	f.Host.Run("sh", "-ec", `iptables -A INPUT -m conntrack --ctstate NEW,ESTABLISHED -j ACCEPT; iptables -P INPUT DROP`)
	look("with a firewall that needs the state", false)
	f.Host.Run("iptables", "-A", "INPUT", "-p", "tcp", "--dport", "80", "-j", "ACCEPT")
	const redirect = " PREROUTING -d 192.168.0.105 -p tcp -j REDIRECT"
	f.Host.Run("sh", "-c", "iptables -t nat -A"+redirect)
	look("with a rule that changes the address", false)
	f.Host.Run("sh", "-c", "iptables -t nat -D"+redirect)
	look("with an open port", true).Follow("tracking", f.Host)
	look("after the cure", false)
	if _, err := f.Client.Get("http://192.168.0.105/", time.Second); err != nil {
		t.Errorf("after the cure: %v", err)
	}
}

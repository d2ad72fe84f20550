package scenario

import (
	"testing"
	"time"
)

// TestNeedlessTracking: the doctor notes connection tracking only where the firewall works without it, and its cure keeps the clients.
func TestNeedlessTracking(t *testing.T) {
	f, _ := drFarm(t, 2)
	f.start(onBothNodes("web", `address = "192.168.0.105:80"`))
	look := func(when string, want bool) diagnosis {
		t.Helper()
		d := examine(t, f.director, "-c", f.file(), "--socket", f.socket())
		if d.reports("tracking") != want {
			t.Errorf("%s: %+v", when, d.Findings)
		}
		return d
	}
	look("without a firewall", false)
	f.director.Run("sh", "-ec", `iptables -A INPUT -m conntrack --ctstate NEW,ESTABLISHED -j ACCEPT; iptables -P INPUT DROP`)
	look("with a firewall that needs the state", false)
	f.director.Run("iptables", "-A", "INPUT", "-p", "tcp", "--dport", "80", "-j", "ACCEPT")
	look("with an open port", true).follow("tracking", f.director)
	look("after the cure", false)
	if _, err := f.client.Get("http://192.168.0.105/", time.Second); err != nil {
		t.Errorf("after the cure: %v", err)
	}
}

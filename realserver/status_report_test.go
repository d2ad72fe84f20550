package realserver

import (
	"strings"
	"testing"
)

// TestStatusWithoutVIP: the ARP settings come before the address that needs them.
func TestStatusWithoutVIP(t *testing.T) {
	r, err := newHost(t).Status(mustGoal(t, Options{VIPs: []string{"192.168.0.105"}}))
	want := []string{"answers ARP for every VIP that it has", "can have the VIP as sender", "no firewall rule that redirects them"}
	if err != nil || len(r.Missing) != len(want) {
		t.Fatalf("%v, missing %v", err, r.Missing)
	}
	for i, f := range r.Missing {
		if !strings.Contains(f.Why, want[i]) {
			t.Errorf("%s: why is %q, want %q in it", f.What, f.Why, want[i])
		}
	}
}

func TestAdviceForNeighborCaches(t *testing.T) {
	for _, c := range []struct {
		name                string
		addrs               []Addr
		isQuiet, wantAdvice bool
	}{
		{"no sysctls", []Addr{vipOnLoopback}, false, true},
		{"the VIP on the card", []Addr{vipOnCard}, true, true},
		{"a healthy node", []Addr{vipOnLoopback}, true, false},
		{"a new node", nil, false, false},
	} {
		h := newHost(t)
		h.kernel.state.Addrs = append(h.kernel.state.Addrs, c.addrs...)
		if c.isQuiet {
			setARPSysctls(h.kernel.state)
		}
		if text := h.statusText(t, "dr"); strings.Contains(text, "arping -U") != c.wantAdvice {
			t.Errorf("%s: want the advice: %v\n%s", c.name, c.wantAdvice, text)
		}
	}
}

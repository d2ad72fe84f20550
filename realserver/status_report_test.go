package realserver

import (
	"net/netip"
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

func TestServerOnOwnAddressOnly(t *testing.T) {
	const sure, unsure = "nothing is missing\n", "the notes say what to test\n"
	for listeners, want := range map[string]string{
		"192.168.0.101:80":                  unsure,
		"192.168.0.101:80 0.0.0.0:22":       unsure,
		"192.168.0.101:80 [::]:9100":        unsure,
		"192.168.0.101:80 192.168.0.105:80": sure,
		"0.0.0.0:80 192.168.0.101:22":       sure,
		"0.0.0.0:80 127.0.0.1:3306":         sure,
	} {
		h := newHost(t)
		h.kernel.state.Addrs = append(h.kernel.state.Addrs, vipOnLoopback)
		setARPSysctls(h.kernel.state)
		h.Sockets = func() (list []Socket, _ error) {
			for addr := range strings.FieldsSeq(listeners) {
				list = append(list, Socket{"tcp", netip.MustParseAddrPort(addr)})
			}
			return list, nil
		}
		if text := h.statusText(t, "dr"); !strings.HasSuffix(text, want) {
			t.Errorf("%s: want the verdict %q:\n%s", listeners, want, text)
		}
	}
}

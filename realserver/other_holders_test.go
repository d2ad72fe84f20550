package realserver

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
)

const otherMAC = "02:00:00:00:00:07"

// newBalancingNode has the address and an IPVS table for it. Another machine answers for each VIP.
func newBalancingNode(t *testing.T, a Addr) *testNode {
	h := newHost(t)
	s := &h.kernel.state
	s.Links["kube-ipvs0"] = Link{Up: true, kind: "dummy", noARP: true}
	s.Addrs = append(s.Addrs, a, Addr{Prefix: netip.MustParsePrefix("fd00::101/64"), Link: "eth0"})
	s.Balance = []LocalService{{Service: netip.AddrPortFrom(a.Prefix.Addr(), 80)}}
	h.OtherHolders = func(string, []netip.Addr) (map[netip.Addr]string, error) {
		return map[netip.Addr]string{a.Prefix.Addr(): otherMAC}, nil
	}
	return h
}

func TestOtherHolder(t *testing.T) {
	for _, c := range []struct {
		name, prefix, link string
		change             func(State) State
		wantFault          bool
	}{
		{"kube-proxy", "192.168.0.105/32", "kube-ipvs0", nil, true},
		{"kube-proxy in another subnet", "203.0.113.5/32", "kube-ipvs0", nil, true},
		{"a table that was left behind", "192.168.0.105/24", "eth0", nil, true},
		{"the same with IPv6", "fd00::105/64", "eth0", nil, true},
		{"IPv6 on a dummy interface", "fd00::105/128", "kube-ipvs0", nil, false},
		{"a standby", "192.168.0.105/32", "lo", func(s State) State { setARPSysctls(s); return s }, false},
		{"a mute card", "192.168.0.105/24", "eth0", func(s State) State { s.Sysctls[conf4("eth0", "arp_ignore")] = "8"; return s }, false},
		{"active-active", "203.0.113.5/32", "lo", func(s State) State { s.balancesWithoutNAT = true; return s }, false},
	} {
		prefix := netip.MustParsePrefix(c.prefix)
		h := newBalancingNode(t, Addr{Prefix: prefix, Link: c.link})
		have, err := h.read()
		if err != nil {
			t.Fatal(err)
		}
		if c.change != nil {
			have = c.change(have)
		}
		faults := Check(have, mustGoal(t, Options{VIPs: []string{prefix.Addr().String()}}), nil).Missing
		if hasFault := len(faults) > 0; hasFault != c.wantFault {
			t.Errorf("%s: faults %+v, want one: %v", c.name, faults, c.wantFault)
		}
		for _, f := range faults {
			if f.Cure != "" || !strings.Contains(f.What, otherMAC) {
				t.Errorf("%s: %+v, want the other machine's MAC address and no command", c.name, f)
			}
		}
	}
}

func TestStatusWithoutRightToProbe(t *testing.T) {
	h := newBalancingNode(t, vipOnCard)
	h.OtherHolders = func(string, []netip.Addr) (map[netip.Addr]string, error) { return nil, errors.New("this needs root") }
	text := h.statusText(t, "dr")
	if !strings.Contains(text, "note: could not probe whether another machine answers ARP on eth0: this needs root") {
		t.Errorf("no note says that the probe failed:\n%s", text)
	}
	if strings.Contains(text, "missing:") {
		t.Errorf("a fault without evidence:\n%s", text)
	}
}

func TestSetupSendsNoProbe(t *testing.T) {
	for method, a := range map[string]Addr{"dr": vipOnCard, "nat": vipOnLoopback} {
		h := newBalancingNode(t, a)
		if _, err := h.setup(t, Options{VIPs: []string{"192.168.0.105"}, Method: method}); err != nil {
			t.Errorf("%s: another machine's answer stops the setup: %v", method, err)
		}
	}
}

package realserver

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

var (
	vipOnCard     = Addr{Prefix: netip.MustParsePrefix("192.168.0.105/24"), Link: "eth0"}
	vipOnLoopback = Addr{Prefix: netip.MustParsePrefix("192.168.0.105/32"), Link: "lo"}
)

func TestDeletionFromCard(t *testing.T) {
	own := Addr{Prefix: netip.MustParsePrefix("192.168.0.101/24"), Link: "eth0"}
	const deletion = "ip addr del 192.168.0.105/24 dev eth0"
	for _, c := range []struct {
		name  string
		addrs []Addr
		rules ruleset
		want  string
	}{
		{"second address", []Addr{own, vipOnCard}, ruleset{}, deletion},
		{"first address", []Addr{vipOnCard, own}, ruleset{}, "sysctl -w net.ipv4.conf.eth0.promote_secondaries=1 && " + deletion},
		{"only address", []Addr{vipOnCard}, ruleset{}, ""},
		{"unknown rules", []Addr{own, vipOnCard}, ruleset{unread: "not root"}, ""},
	} {
		have := newFake().withEthernet().state
		have.Addrs = c.addrs
		faults := newDiagnosis(have, VIP{vipOnCard.Prefix.Addr(), DR}, func() ruleset { return c.rules }).removeMisplaced()
		if len(faults) != 1 || faults[0].Cure != c.want {
			t.Errorf("%s: %+v, want one fault with the fix %q", c.name, faults, c.want)
		}
	}
}

// A cluster manager may take the VIP off lo while the director is active. ipvsd never does.
func TestActiveDirectorWithoutVIPOnLoopback(t *testing.T) {
	goal := mustGoal(t, Options{VIPs: []string{"192.168.0.105"}})
	have := newFake().withEthernet().state
	have.Held = []Addr{vipOnCard}
	if check(have, goal, goal, nil).OK() {
		t.Error("no fault although ipvsd holds the VIP")
	}
	have.Held = nil
	have.Addrs = append(have.Addrs, vipOnCard)
	have.balancesMarks = true
	r := check(have, goal, goal, nil)
	if slices.ContainsFunc(r.Notes, func(f Finding) bool { return f.Repair }) {
		t.Errorf("the doctor would undo the manager's work: %+v", r.Notes)
	}
	var text strings.Builder
	if err := r.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(text.String(), "the notes say what to test\n") {
		t.Errorf("under a cluster manager, want only notes:\n%s", &text)
	}
}

func TestActiveDirectorThatWasPreparedByHand(t *testing.T) {
	goal := mustGoal(t, Options{VIPs: []string{"192.168.0.105"}})
	for _, c := range []struct {
		name       string
		held       Addr
		others     []Addr
		isQuiet    bool
		wantFaults int
	}{
		{"complete", vipOnCard, []Addr{vipOnLoopback}, true, 0},
		{"without the sysctls", vipOnCard, []Addr{vipOnLoopback}, false, 2},
		{"without the VIP on lo", vipOnCard, nil, true, 1},
		{"ipvsd holds the VIP on lo", vipOnLoopback, nil, false, 0},
	} {
		have := newFake().withEthernet().state
		have.Held = []Addr{c.held}
		have.Addrs = append(have.Addrs, c.others...)
		if c.isQuiet {
			setARPSysctls(have)
		}
		if got := Check(have, goal, nil).Missing; len(got) != c.wantFaults {
			t.Errorf("%s: %+v, want %d faults", c.name, got, c.wantFaults)
		}
	}
}

func TestSingleDirectorThatServes(t *testing.T) {
	goal := mustGoal(t, Options{VIPs: []string{"192.168.0.105"}})
	for _, c := range []struct {
		name     string
		isSingle bool
		recorded Goal
		others   []Addr
		wantOK   bool
	}{
		{name: "not prepared", isSingle: true, wantOK: true},
		{name: "without the sysctls", isSingle: true, others: []Addr{vipOnLoopback}, wantOK: true},
		{name: "not known to be single"},
		{name: "the setup is lost", isSingle: true, recorded: goal},
		{name: "the whole subnet is on lo", isSingle: true, others: []Addr{{Prefix: vipOnCard.Prefix, Link: "lo"}}},
	} {
		have := newFake().withEthernet().state
		have.Held = []Addr{vipOnCard}
		have.Addrs = append(have.Addrs, c.others...)
		have.isSingle = func(netip.Addr) bool { return c.isSingle }
		if r := check(have, goal, c.recorded, nil); r.OK() != c.wantOK {
			t.Errorf("%s: faults: %+v, want none: %v", c.name, r.Missing, c.wantOK)
		}
	}
}

func setARPSysctls(s State) {
	s.Sysctls[conf4("all", "arp_ignore")] = "1"
	s.Sysctls[conf4("all", "arp_announce")] = "2"
}

func TestNoDeletionBesideAddressManager(t *testing.T) {
	for managed, want := range map[bool]bool{false: true, true: false} {
		h := newHost(t)
		h.kernel.state.Addrs = append(h.kernel.state.Addrs, vipOnCard)
		h.AddressManagerRuns = func() bool { return managed }
		if text := h.statusText(t, "dr"); strings.Contains(text, "ip addr del") != want {
			t.Errorf("a manager runs: %v; want a deletion: %v\n%s", managed, want, text)
		}
	}
}

func TestRuleReplacesNoRecordedAddress(t *testing.T) {
	goal := mustGoal(t, Options{VIPs: []string{"192.168.0.105"}})
	rules := ruleset{rules: []rule{{redirectsPackets, vipOnCard.Prefix, "DNAT"}}}
	for _, recorded := range []bool{false, true} {
		d := newDiagnosis(newFake().withEthernet().state, goal.VIPs[0], func() ruleset { return rules })
		d.isRecorded = recorded
		d.run(goal, desiredFor(goal, d.have).Addrs)
		if hasFault := len(d.faults) > 0; hasFault != recorded {
			t.Errorf("recorded: %v; faults: %+v", recorded, d.faults)
		}
	}
}

func TestTunnelNodeWithMethodDR(t *testing.T) {
	h := newHost(t)
	h.kernel.state.Links["tunl0"] = Link{Up: true, kind: "ipip"}
	h.kernel.state.Addrs = append(h.kernel.state.Addrs, Addr{Prefix: netip.MustParsePrefix("192.168.0.105/32"), Link: "tunl0"})
	if _, err := h.setup(t, Options{VIPs: []string{"192.168.0.105"}}); err == nil || !strings.Contains(err.Error(), "--method tun") {
		t.Errorf("setup: %v, want a refusal that names the method", err)
	}
	if text := h.statusText(t, "dr"); !strings.Contains(text, "--method tun") {
		t.Errorf("the status doesn't name the method:\n%s", text)
	}
}

func TestStatusForAnotherMethodThanRecorded(t *testing.T) {
	h := newHost(t)
	if _, err := h.setup(t, Options{VIPs: []string{"192.168.0.105"}}); err != nil {
		t.Fatal(err)
	}
	if text := h.statusText(t, "tun"); !strings.Contains(text, "checked for dr, not for tun") {
		t.Errorf("the status hides the difference:\n%s", text)
	}
}

func (h *testNode) statusText(t *testing.T, method string) string {
	t.Helper()
	r, err := h.Status(mustGoal(t, Options{VIPs: []string{"192.168.0.105"}, Method: method}))
	if err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	if err := r.WriteText(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

func TestDirectorWithVIPOnlyOnLoopback(t *testing.T) {
	for _, managed := range []bool{false, true} {
		h := newHost(t)
		h.kernel.state.Addrs = append(h.kernel.state.Addrs, Addr{Prefix: netip.MustParsePrefix("192.168.0.105/32"), Link: "lo"})
		h.kernel.state.Balance = []LocalService{{Service: netip.MustParseAddrPort("192.168.0.105:80")}}
		h.AddressManagerRuns = func() bool { return managed }
		if text := h.statusText(t, "dr"); strings.Contains(text, "sysctl -w") != managed {
			t.Errorf("a manager runs: %v; only its standby may be silenced:\n%s", managed, text)
		}
	}
}

func TestVIPAsGateway(t *testing.T) {
	goal := mustGoal(t, Options{VIPs: []string{"192.168.0.1"}, Method: "nat", Gateway: "192.168.0.1"})
	if r := Check(newFake().withEthernet().state, goal, nil); !r.OK() {
		t.Errorf("faults: %+v", r.Missing)
	}
}

func TestTableThatWasLeftBehind(t *testing.T) {
	h := newHost(t)
	h.kernel.state.Addrs = append(h.kernel.state.Addrs, vipOnCard)
	h.kernel.state.Balance = []LocalService{{Service: netip.MustParseAddrPort("192.168.0.105:80")}}
	if text := h.statusText(t, "dr"); !strings.Contains(text, "arping") {
		t.Errorf("no note says how to test who answers ARP:\n%s", text)
	}
}

package realserver

import (
	"slices"
	"strings"
	"testing"
)

func TestRetryPorts(t *testing.T) {
	for _, c := range []struct {
		lists []string
		want  string
	}{
		{[]string{"443,80,80"}, "80,443"},
		{[]string{"80, 443", "65535"}, "80,443,65535"},
		{[]string{"none"}, ""},
	} {
		if got := formatPorts(mustGoal(t, Options{Retry: c.lists}).Retry); got != c.want {
			t.Errorf("%q: got %q, want %q", c.lists, got, c.want)
		}
	}
	for _, list := range []string{"", "0", "65536", "-1", "80,", "http", "80-90", "80/tcp", "80 443", "none,80"} {
		if _, err := (Options{Retry: []string{list}}).Goal(); err == nil || !strings.Contains(err.Error(), "is not a port") {
			t.Errorf("%q: got %v, want an error", list, err)
		}
	}
}

func TestUplinks(t *testing.T) {
	have := State{Links: map[string]Link{
		"lo": {kind: "device", Loopback: true}, "enp1s0": {kind: "device"}, "bond0": {kind: "bond"}, "eth0.7": {kind: "vlan"},
		"docker0": {kind: "bridge"}, "veth1a2b": {kind: "veth"}, "vnet0": {kind: "tuntap"}, "eth1": {kind: "veth"},
	}}
	if got, want := have.uplinks(), []string{"enp1s0", "eth1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestRetryWithoutModules: the fake kernel refuses each filter. The VIP works, and the setup at boot succeeds.
func TestRetryWithoutModules(t *testing.T) {
	h := newHost(t, unitNode...)
	h.kernel.state.Links["eth0"] = Link{Up: true, kind: "device"}
	if _, err := h.setup(t, Options{VIPs: []string{"192.168.0.105"}, Retry: []string{"80"}, Persist: true}); err == nil {
		t.Error("setup --retry has succeeded, want an error")
	}
	if out, err := h.setup(t, Options{}); err != nil || !strings.Contains(out, "note: tc qdisc add") {
		t.Errorf("setup without flags: got %v and %q, want only a note", err, out)
	}
	if r, err := h.Status(Goal{}); err != nil || !r.OK() {
		t.Errorf("status: got %v and %v, want nothing missing", err, r.Missing)
	}
}

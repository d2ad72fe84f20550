package pair

import (
	"testing"
	"testing/fstest"

	"github.com/ipvsd/ipvsd/director/status"
)

func TestMayHaveManager(t *testing.T) {
	visible := file("proc/1/comm", "systemd\n")
	process := func(name string) fstest.MapFS { return file("proc/7/comm", name+"\n") }
	enabled := func(name string) fstest.MapFS {
		return file("etc/systemd/system/multi-user.target.wants/"+name+".service", "")
	}
	for _, tt := range []struct {
		name, root string
		want       bool
	}{
		{"none", machine(t, visible, process("nginx"), enabled("ipvsd")), false},
		{"hidden processes", machine(t, process("nginx")), true},
		{"heartbeat", machine(t, visible, process("heartbeat")), true},
		{"Pacemaker", machine(t, visible, process("pacemakerd")), true},
		{"keepalived", machine(t, visible, process("keepalived")), true},
		{"Pacemaker that is stopped for now", machine(t, visible, enabled("pacemaker")), true},
	} {
		if got := mayHaveManager(tt.root); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestAddedWithoutCluster(t *testing.T) {
	for _, tt := range []struct {
		name   string
		change func(*status.Status)
		want   int
	}{
		{"single director", func(*status.Status) {}, 1},
		{"refused file", func(st *status.Status) { st.Config.Error = "[cluster] needs a restart" }, 0},
		{"VIP of the machine", func(st *status.Status) { st.Addresses[0].State = status.AddressOwn }, 0},
		{"VIP of another program", func(st *status.Status) { st.Addresses[0].Unmanaged = true }, 0},
	} {
		st := status.Status{Addresses: []status.Address{{Address: "192.0.2.10/32", State: status.AddressAdded}}}
		tt.change(&st)
		if got := addedWithoutCluster(&st); len(got) != tt.want {
			t.Errorf("%s: got %v, want %d VIPs", tt.name, got, tt.want)
		}
	}
}

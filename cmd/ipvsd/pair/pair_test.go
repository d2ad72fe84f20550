package pair

import (
	"io/fs"
	"maps"
	"os"
	"testing"
	"testing/fstest"

	"github.com/ipvsd/ipvsd/director/status"
)

const leaves = "[director]\nmanage_addresses = false\n"

func file(path, text string) fstest.MapFS { return fstest.MapFS{path: {Data: []byte(text)}} }

func machine(t *testing.T, parts ...fstest.MapFS) (root string) {
	t.Helper()
	all := fstest.MapFS{}
	for _, part := range parts {
		maps.Copy(all, part)
	}
	root = t.TempDir()
	if err := os.CopyFS(root, all); err != nil {
		t.Fatal(err)
	}
	return root
}

func TestMayBeStandby(t *testing.T) {
	toml := func(text string) fstest.MapFS { return file("etc/ipvsd/ipvsd.toml", text) }
	process := func(name string) fstest.MapFS { return file("proc/7/comm", name+"\n") }
	dropIn := fstest.MapFS{"usr/sbin/ldirectord": {Mode: fs.ModeSymlink, Data: []byte("../bin/ipvsd")}}
	node := file("var/lib/ipvsd-realserver/realserver.json", "")
	enabled := file("etc/systemd/system/multi-user.target.wants/ipvsd.service", "")
	cluster := toml("[cluster]\njoin = [\"192.0.2.1\", \"192.0.2.2\"]\n[[vip]]\naddress = \"192.0.2.10\"\n")
	for _, tt := range []struct {
		name, root string
		want       bool
	}{
		{"new machine", machine(t), false},
		{"Debian's ldirectord", machine(t, file("usr/sbin/ldirectord", "#!/usr/bin/perl")), false},
		{"standby that was never active", machine(t, dropIn), true},
		{"standby that also serves", machine(t, dropIn, node), true},
		{"ipvsd ldirectord has run", machine(t, file("var/lib/ipvsd-ldirectord/web.cf/events", "")), true},
		{"real server with its own Pacemaker", machine(t, node, process("pacemakerd")), false},
		{"Pacemaker with a file elsewhere", machine(t, process("pacemakerd")), true},
		{"single director", machine(t, toml("")), false},
		{"single director after a conversion", machine(t, toml(""), dropIn), false},
		{"single director beside keepalived", machine(t, toml(""), process("keepalived")), false},
		{"TOML under heartbeat", machine(t, toml(""), process("heartbeat")), true},
		{"TOML that leaves the VIPs", machine(t, toml(leaves)), true},
		{"service for all nodes", machine(t, toml(leaves), enabled, process("pacemakerd")), false},
		{"cluster that replaces heartbeat", machine(t, cluster, dropIn, process("heartbeat")), false},
	} {
		if got := MayBeStandby(tt.root); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestActsAlone(t *testing.T) {
	for _, tt := range []struct {
		name string
		st   status.Status
		want bool
	}{
		{"another program's VIP", status.Status{Addresses: []status.Address{{Unmanaged: true}}}, true},
		{"its own VIP", status.Status{Addresses: []status.Address{{}}}, false},
		{"only marks", status.Status{}, false},
		{"only marks, with manage_addresses = false", status.Status{Config: status.Config{Unmanaged: true}}, true},
	} {
		if got := ActsAlone(&tt.st); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

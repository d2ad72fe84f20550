package keepalived

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert"
)

// TestRoleHooks runs the imported commands: each program runs for its own addresses only, whatever another one returns.
func TestRoleHooks(t *testing.T) {
	block := func(name, priority, address, more string) string {
		return "vrrp_instance " + name + " {\npriority " + priority + "\nvirtual_ipaddress {\n" + address + "\n}\n" + more + "\n}\n"
	}
	conf := block("WRITER", "100", "192.0.2.10", "notify_master \"/bin/echo 'promote it'\"\nnotify_stop \"/bin/echo stop\"") +
		block("READER", "150", "192.0.2.20", "notify_master /bin/false\nnotify /bin/echo") +
		block("IDLE", "50", "192.0.2.30", "") +
		block("EMPTY", "60", "", `notify_master "/bin/echo never"`) +
		"vrrp_sync_group DB {\ngroup {\nWRITER\n}\nnotify_master \"/bin/echo group\"\n}\n"
	r := Convert([]convert.File{{Name: "x", Data: []byte(conf)}}, convert.Options{})
	cfg, _, err := config.Parse("out", r.TOML())
	if err != nil {
		t.Fatal(err)
	}
	hooks := cfg.Cluster.Hooks
	for _, c := range []struct {
		command, group, want string
		fails                bool
	}{
		{hooks.Active, "vip-192.0.2.10", "promote it\ngroup\n", false},
		{hooks.Active, "vip-192.0.2.20", "INSTANCE READER MASTER 150\n", true},
		{hooks.Active, "vip-192.0.2.30", "", false},
		{hooks.Standby, "vip-192.0.2.10", "", false},
		{hooks.Fault, "vip-192.0.2.20", "INSTANCE READER FAULT 150\n", false},
		{hooks.Stop, "", "stop\nINSTANCE READER STOP 150\n", false},
	} {
		argv := strings.Split(c.command, "\x00")
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Env = []string{"IPVSD_GROUP=" + c.group}
		if out, err := cmd.Output(); string(out) != c.want || (err != nil) != c.fails {
			t.Errorf("%q for %s: %q, %v; want %q", argv, c.group, out, err, c.want)
		}
	}
	if notes := string(printed(r.Notes)); hooks.Retries != 0 || !strings.Contains(notes, "EMPTY has no [[group]]") {
		t.Errorf("%d retries; %s", hooks.Retries, notes)
	}
}

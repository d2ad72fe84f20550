package main

import (
	"fmt"
	"io/fs"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

func importedConfig(t *testing.T, from convert.Format, text string, opts convert.Options) *config.Config {
	t.Helper()
	result := importers[from]([]convert.File{{Name: "old", Data: []byte(text)}}, opts)
	cfg, _, err := config.Parse("ipvsd.toml", result.TOML())
	if err != nil {
		t.Fatalf("%v\n%s", err, result.TOML())
	}
	return cfg
}

// TestImportQuiescent: a failed check resets connections only where the old file or the service needs a removal.
func TestImportQuiescent(t *testing.T) {
	cf := func(virtual, real, more string) string {
		return fmt.Sprintf("virtual=%s\n\treal=%s masq\n\t%s\n", virtual, real, more)
	}
	conf := func(virtual, real, more string) string {
		return fmt.Sprintf("virtual_server %s {\nprotocol TCP\n%s\nreal_server %s {\nPING_CHECK {\n}\n}\n}\n", virtual, more, real)
	}
	const (
		vip, server = "192.0.2.1:80", "10.0.0.1:80"
		ldirectord  = convert.Ldirectord
		keepalived  = convert.Keepalived
	)
	for _, tt := range []struct {
		name string
		from convert.Format
		text string
		want bool
	}{
		{"web", ldirectord, cf(vip, server, "scheduler=rr"), true},
		{"sticky", ldirectord, cf(vip, server, "persistent=300"), true},
		{"written", ldirectord, cf(vip, server, "quiescent=no"), false},
		{"written for all", ldirectord, "quiescent=no\n" + cf(vip, server, "scheduler=rr"), false},
		{"udp", ldirectord, cf(vip, server, "protocol=udp"), false},
		{"mark", ldirectord, cf("7", server, "protocol=fwm"), false},
		{"dh", ldirectord, cf(vip, server, "scheduler=dh"), false},
		{"sh", ldirectord, cf(vip, server, "scheduler=sh"), true},
		{"sticky sh", ldirectord, cf(vip, server, "scheduler=sh\n\tpersistent=300"), false},
		{"database", ldirectord, cf("192.0.2.1:3306", server, "checktype=connect"), false},
		{"database that says yes", ldirectord, cf("192.0.2.1:3306", server, "checktype=connect\n\tquiescent=yes"), true},
		{"database by its check", ldirectord, cf(vip, server, "service=pgsql\n\tlogin=\"a\"\n\trequest=\"SELECT 1\""), false},
		{"web", keepalived, conf("192.0.2.1 80", "10.0.0.1 80", ""), true},
		{"ipv6", keepalived, conf("2001:db8::1 80", "2001:db8::2 80", ""), true},
		{"written", keepalived, conf("192.0.2.1 80", "10.0.0.1 80", "inhibit_on_failure off"), false},
		{"mark", keepalived, conf("fwmark 7", "10.0.0.1 80", ""), false},
		{"all ports", keepalived, conf("192.0.2.1 0", "10.0.0.1 0", ""), false},
		{"sticky mh", keepalived, conf("192.0.2.1 80", "10.0.0.1 80", "lvs_sched mh\npersistence_timeout 300"), false},
		{"database behind nat", keepalived, conf("192.0.2.1 5000", "10.0.0.1 5432", ""), false},
	} {
		t.Run(string(tt.from)+" "+tt.name, func(t *testing.T) {
			if got := importedConfig(t, tt.from, tt.text, convert.Options{}).Virtuals[0].Quiescent; got != tt.want {
				t.Errorf("quiescent is %t, want %t", got, tt.want)
			}
		})
	}
}

// TestImportSync: connection sync is on, unless /etc/default/ipvsadm starts the kernel's sync daemons.
func TestImportSync(t *testing.T) {
	files := map[convert.Format]string{
		convert.Keepalived: "vrrp_instance A {\ninterface eth0\nvirtual_ipaddress {\n192.0.2.1\n}\n}\n",
		convert.Heartbeat:  "lb1 192.0.2.1/24/eth0\n",
	}
	for defaults, want := range map[string]bool{
		"": true, // no file
		"# daemon method (none|master|backup)\nDAEMON=\"none\"\n": true,
		"#DAEMON=master\nAUTO=true # DAEMON=both\n":               true,
		"DAEMON=master\nDAEMON=none\n":                            true,
		"DAEMON=\"\"\nMY_DAEMON=master\n":                         true,

		"AUTO=\"true\"\nDAEMON=\"both\"\n":                false,
		"DAEMON=none\n  export DAEMON='backup' # lb2\n":   false,
		"AUTO=false; DAEMON=master\n":                     false,
		"DAEMON=$ROLE\n":                                  false,
		"DAEMON=both\n[ -e /etc/alone ] && DAEMON=none\n": false,
	} {
		read := func(path string, _ safefile.ReadOptions) ([]byte, error) {
			if path != "/etc/default/ipvsadm" || defaults == "" {
				return nil, fs.ErrNotExist
			}
			return []byte(defaults), nil
		}
		for from, text := range files {
			if got := importedConfig(t, from, text, convert.Options{ReadProgram: read}).Cluster.Sync.Enabled; got != want {
				t.Errorf("%s with %q: sync is %t, want %t", from, defaults, got, want)
			}
		}
	}
}

// TestImportMixedFamilies: sync is off if rules beside the cluster's files have a real server of the other family.
func TestImportMixedFamilies(t *testing.T) {
	for real, want := range map[string]bool{"10.0.0.1": true, "[2001:db8::1]": false} {
		result := convertAll(map[convert.Format][]convert.File{
			convert.Heartbeat: {{Name: "haresources", Data: []byte("lb1 192.0.2.1/24/eth0\n")}},
			convert.Ipvsadm:   {{Name: "rules", Data: []byte("-A -t 192.0.2.1:80\n-a -t 192.0.2.1:80 -r " + real + ":80 -i\n")}},
		}, convert.Options{})
		cfg, _, err := config.Parse("ipvsd.toml", result.TOML())
		if err != nil {
			t.Fatalf("%v\n%s", err, result.TOML())
		}
		if got := cfg.Cluster.Sync.Enabled; got != want {
			t.Errorf("with %s, sync is %t, want %t", real, got, want)
		}
	}
}

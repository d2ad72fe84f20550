package keepalived

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert"
)

func vrrp(name, vip, more string) string {
	const peers = "interface eth0\nunicast_src_ip 192.0.2.3\nunicast_peer {\n192.0.2.4\n}\n"
	return "vrrp_instance " + name + " {\n" + peers + "virtual_ipaddress {\n" + vip + "\n}\n" + more + "\n}\n"
}

func checked(port, checker string) string {
	return "virtual_server 192.0.2.10 443 {\nprotocol TCP\nlb_kind DR\nreal_server 192.0.2.11 " + port + " {\n" + checker + "\n}\n}\n"
}

func imported(t *testing.T, conf string) *config.Config {
	t.Helper()
	cfg, _, err := config.Parse("out", Convert([]convert.File{{Name: "x", Data: []byte(conf)}}, convert.Options{}).TOML())
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// TestSameGroups: the files of two directors differ in priorities, names and orders, but must give the same groups.
func TestSameGroups(t *testing.T) {
	const web, mail = "192.0.2.30\n192.0.2.31", "192.0.2.40"
	want := []string{"vip-192.0.2.30 [192.0.2.30 192.0.2.31]", "vip-192.0.2.40 [192.0.2.40]"}
	for _, conf := range []string{
		vrrp("ONE", web, "priority 120") + vrrp("TWO", mail, "priority 80"),
		vrrp("ONE", web, "") + vrrp("TWO", mail, ""),
		vrrp("ONE", mail, "") + vrrp("TWO", "192.0.2.31\n192.0.2.30", ""),
	} {
		var got []string
		for _, g := range imported(t, conf).Groups {
			got = append(got, fmt.Sprint(g.Name, " ", g.VIPs))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s(-want +got):\n%s", conf, diff)
		}
	}
}

// TestCheckArguments runs the imported checks as the director does, with four more arguments.
func TestCheckArguments(t *testing.T) {
	program := filepath.Join(t.TempDir(), "check")
	if err := os.WriteFile(program, []byte("#!/bin/sh\nIFS=,; echo \"$*\"\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{
		"PROGRAM": "",
		"PROGRAM -f http://192.0.2.11/up?a=1&b=$HOME * 443": "-f,http://192.0.2.11/up?a=1&b=$HOME,*,443",
		"PROGRAM a || b":                  "a,||,b",
		"/usr/bin/env A=1 PROGRAM a":      "a",
		"/bin/sh -c 'PROGRAM a $1 b|cat'": "a,b",
	} {
		line = strings.Replace(line, "PROGRAM", program, 1)
		cfg := imported(t, checked("443", "MISC_CHECK {\nmisc_path \""+line+"\"\n}"))
		argv := append(strings.Split(cfg.Virtuals[0].Reals[0].Check.Command, "\x00"), "192.0.2.10", "443", "192.0.2.11", "443")
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Env = append(os.Environ(), "IPVSD_REAL=192.0.2.11")
		if out, err := cmd.Output(); string(out) != want+"\n" || err != nil {
			t.Errorf("%s: the arguments are %q, %v; want %q", line, out, err, want)
		}
	}
}

// TestMeaning has files that are easy to read in another way than keepalived 2.2 does.
func TestMeaning(t *testing.T) {
	const vip, tracks, root = "192.0.2.30", "track_script {\ns\n}\n", "need root"
	script := func(line, more string) string { return "vrrp_script s {\nscript " + line + "\n" + more + "\n}\n" }
	tracked := func(line string) string { return script(line, "") + vrrp("A", vip, tracks) }
	weighted := script(`"killall -0 named"`, "weight -30")
	synced := func(inGroup, inInstance string) string {
		return "vrrp_sync_group G {\ngroup {\nA\nB\n}\n" + inGroup + "\n}\n" + vrrp("A", vip, inInstance) + vrrp("B", "192.0.2.40", inInstance)
	}
	process := func(lines string) string {
		return "vrrp_track_process p {\n" + lines + "\n}\n" + vrrp("A", vip, "track_process {\np\n}")
	}
	for _, c := range []keyword{
		{name: "URL", conf: tracked(`"/usr/bin/wget http://[::1]/?a&b"`), want: `command = ["/usr/bin/wget", "http://[::1]/?a&b"]`, lost: []string{root}},
		{name: "part of a name", conf: tracked(`"pgrep php"`), want: `command = ["/usr/bin/env", "pgrep", "php"]`, lost: []string{root}},
		{name: "pipe", conf: tracked(`"/bin/a | b"`), want: `command = ["/bin/a", "|", "b"]`, lost: []string{"passes | to the program"}},
		{name: "bash", conf: tracked(`"[[ ! -e /run/off ]]"`), want: `command = ["/bin/bash", "-c", "[[ ! -e /run/off ]]"]`, lost: []string{"keepalived 2 disables it"}},
		{name: "no quotes", conf: tracked("/bin/a -q"), want: `command = ["/bin/a"]`, lost: []string{`"-q" is not passed`}},
		{name: "script below", conf: vrrp("A", vip, tracks) + script("/bin/a", ""), not: "[[cluster.track]]", lost: []string{"is defined after A, so keepalived ignores it"}},
		{name: "weight in a sync group", conf: weighted + synced("", tracks), not: "[[cluster.track]]", lost: []string{"keepalived ignores a track"}},
		{name: "weight of a sync group", conf: weighted + synced(tracks, ""), want: "weight = 30"},
		{name: "weight allowed", conf: weighted + synced("sync_group_tracking_weight", tracks), want: "weight = 30"},
		{name: "weight of an interface", conf: synced("", "track_interface {\neth3 weight -9\n}"), want: "weight = 0", told: "takes this weight as 0"},
		{name: "weight of an owner", conf: weighted + vrrp("A", vip, tracks+"priority 255"), not: "[[cluster.track]]", lost: []string{"with priority 255"}},
		{name: "own interface", conf: vrrp("A", vip+" dev eth5", ""), want: "[[cluster.track]]\ninterface = \"eth0\"\nweight = 0"},
		{name: "own interface tracked", conf: vrrp("A", vip+" dev eth5", "track_interface {\neth0\n}"), want: "[[cluster.track]]"},
		{name: "own interface with the address", conf: vrrp("A", vip, ""), not: "[[cluster.track]]"},
		{name: "notify of a group", conf: synced("notify /bin/a", ""), want: `active = ["/bin/a", "GROUP", "G", "MASTER", "0"]`, lost: []string{root}},
		{name: "old spelling", conf: vrrp("A", vip, "lvs_sync_daemon_inteface eth0"), lost: []string{"did you mean lvs_sync_daemon_interface?"}},
		{name: "full command", conf: process("process /opt/a\nfull_command"), want: `command = ["/usr/bin/pgrep", "-fx", "/opt/a( .*)?"]`},
		{name: "path of a process", conf: process("process /opt/a"), want: `process = "a"`, lost: []string{"which has no path"}},
		{name: "port with DR", conf: checked("8443", "TCP_CHECK {\n}"), want: "port = 8443", told: "only checks use port 8443"},
		{name: "nb_get_retry", conf: checked("443", "TCP_CHECK {\nnb_get_retry 9\ndelay_before_retry 60\n}"), want: "fall = 2", told: "ignores it in TCP_CHECK"},
		{name: "connect_ip of a program", conf: checked("443", "MISC_CHECK {\nmisc_path /bin/a\nconnect_ip 192.0.2.9\n}"), not: "check = ", told: "ignores it in MISC_CHECK", lost: []string{root}},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(t, c.conf) })
	}
}

func TestTooManyRealServers(t *testing.T) {
	conf := "virtual_server 192.0.2.10 80 {\n" + strings.Repeat("real_server 10.0.0.1 80\n", maxReals+1) + "}\n"
	keyword{not: "[[virtual]]", lost: []string{"the maximum is 100000"}}.run(t, conf)
}

// TestCostOfRoutes counts allocations, which don't depend on the load of the machine.
func TestCostOfRoutes(t *testing.T) {
	cost := func(n int) float64 {
		var vips, routes strings.Builder
		for i := range n {
			fmt.Fprintf(&vips, "10.1.%d.%d\n", i/200, 1+i%200)
			fmt.Fprintf(&routes, "10.2.%d.%d via 10.1.9.9 src 10.1.%[1]d.%[2]d\n", i/200, 1+i%200)
		}
		files := []convert.File{{Name: "x", Data: []byte(vrrp("A", vips.String(), "virtual_routes {\n"+routes.String()+"}"))}}
		return testing.AllocsPerRun(1, func() { Convert(files, convert.Options{}) })
	}
	if few, many := cost(100), cost(1000); many > 11*few {
		t.Errorf("%.0f allocations for 100 routes, and %.0f for 1000", few, many)
	}
}

// TestWhatKeepalivedIgnores has statements that "keepalived -t" (2.2.7) reports as ignored or reset.
func TestWhatKeepalivedIgnores(t *testing.T) {
	const v4, v6, family = "192.0.2.10", "2001:db8::10", "either IPv4 or IPv6"
	one := func(more string) string { return vrrp("A", v4, more) }
	bare := func(body string) string { return "vrrp_instance A {\ninterface eth0\n" + body + "\n}\n" }
	three := one("") + vrrp("B", "192.0.2.11", "") + vrrp("C", "192.0.2.12", "")
	const strict, firstTwo = "global_defs {\nvrrp_strict\n}\n", `vips = ["192.0.2.10", "192.0.2.11"]`
	for _, c := range []keyword{
		{name: "IPv6 after IPv4", conf: vrrp("A", v4+"\n"+v6, ""), want: `address = "192.0`, not: `address = "2001`, lost: []string{family}},
		{
			name: "IPv4 after IPv6", conf: bare("virtual_ipaddress {\n" + v6 + "\n" + v4 + "\n}"), not: `address = "192`,
			lost: []string{family},
		},
		{name: "IPv6 with IPv4 peers", conf: vrrp("A", v6, ""), not: `address = "2001`, lost: []string{family}},
		{
			name: "native_ipv6", conf: bare("native_ipv6\nvirtual_ipaddress {\n" + v4 + "\n}"), not: `address = "192.0.2.10`,
			lost: []string{family},
		},
		{name: "excluded", conf: one("virtual_ipaddress_excluded {\n" + v6 + "\n}"), want: `address = "2001`},

		{name: "owner", conf: one("state BACKUP\npriority 255\nnopreempt"), want: "preempt = true", told: "with priority 255"},
		{name: "owner's delay", conf: one("priority 255\npreempt_delay 5"), not: "preempt_delay", told: "no state"},
		{name: "delay as backup", conf: one("state BACKUP\npriority 255\nnopreempt\npreempt_delay 5"), want: `preempt_delay = "5s"`},
		{name: "second owner", conf: one("nopreempt") + vrrp("B", "192.0.2.11", "priority 255\nnopreempt"), lost: []string{"one preempt"}},
		{name: "preempt comes last", conf: one("nopreempt\npreempt"), want: "preempt = true"},
		{name: "strict", conf: strict + one("preempt_delay 5"), not: "preempt_delay", told: "strict mode"},
		{name: "not strict", conf: strict + one("strict_mode off\npreempt_delay 5"), want: `preempt_delay = "5s"`},
		{name: "long delay", conf: one("preempt_delay 1001"), not: "preempt_delay", told: "above 1000 s"},

		{name: "two states", conf: one("state MASTER\nstate BACKUP"), want: "priority = 255", lost: []string{"ignores this line"}},
		{name: "two programs", conf: one("notify_master /a\nnotify_master /b"), want: `active = ["/a"]`, lost: []string{"ignores this line"}},
		{name: "the same twice", conf: one("state MASTER\nstate MASTER")},
		{
			name: "two processes",
			conf: "vrrp_track_process p {\nprocess a\nprocess b\nweight -3\nweight -4\n}\n" + one("track_process {\np\n}"),
			want: "process = \"a\"\nweight = 3", lost: []string{"ignores this line"},
		},
		{name: "one name twice", conf: one("") + vrrp("A", "192.0.2.11", ""), lost: []string{"a second A"}},
		{name: "no braces", conf: one("track_interface eth1"), lost: []string{"between { and }"}},

		{name: "group in one line", conf: "vrrp_sync_group S {\ngroup { A B }\n}\n" + three, want: firstTwo},
		{
			name: "two lists", conf: "vrrp_sync_group S {\ngroup { A B }\ngroup { C }\n}\n" + three, want: firstTwo,
			lost: []string{"one list"},
		},
		{
			name: "in two groups", conf: "vrrp_sync_group S {\ngroup { A B }\n}\nvrrp_sync_group T {\ngroup { B C }\n}\n" + three,
			want: firstTwo, lost: []string{"B is in S already"},
		},
	} {
		t.Run(c.name, func(t *testing.T) { c.run(t, c.conf) })
	}
}

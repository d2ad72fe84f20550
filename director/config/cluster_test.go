package config

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// machine is one with a name and addresses.
func machine(name string, addrs ...string) *hostInfo {
	return &hostInfo{
		hostname: func() (string, error) { return name, nil },
		addresses: func() (map[netip.Addr]bool, error) {
			all := map[netip.Addr]bool{}
			for _, a := range addrs {
				all[netip.MustParsePrefix(a).Addr()] = true
			}
			return all, nil
		},
	}
}

// TestSelf: who a director is that its file doesn't say.
func TestSelf(t *testing.T) {
	unknown := &hostInfo{
		hostname:  func() (string, error) { return "", errors.New("no name") },
		addresses: func() (map[netip.Addr]bool, error) { return nil, errors.New("no addresses") },
	}
	const insecure = "\ninsecure = true\n"
	tests := []struct {
		name string
		file string
		here *hostInfo
		want string // name, listen, join and quorum; or the error
	}{
		{
			"loadb1 by one file", `join = ["192.0.2.3", "192.0.2.4"]`, machine("loadb1", "127.0.0.1/8", "192.0.2.3/24"),
			"loadb1 192.0.2.3:7946 192.0.2.4:7946 witness",
		},
		{
			"loadb2 by the same", `join = ["192.0.2.3", "192.0.2.4"]`, machine("loadb2.example.com", "192.0.2.4/32", "198.51.100.1/24"),
			"loadb2 192.0.2.4:7946 192.0.2.3:7946 witness",
		},
		{
			"of three, IPv6", `join = ["2001:db8::3", "2001:db8::4", "[2001:db8::5]:1"]`, machine("lb", "fe80::1/64", "2001:db8::5/64"),
			"lb [2001:db8::5]:1 [2001:db8::3]:7946, [2001:db8::4]:7946 majority",
		},
		{
			"all said", "name = \"a\"\nlisten = \"192.0.2.3\"\njoin = [\"192.0.2.4\"]", unknown,
			"a 192.0.2.3:7946 192.0.2.4:7946 witness",
		},
		{
			"alone", `join = ["192.0.2.3"]`, machine("a", "192.0.2.3/24"),
			"a 192.0.2.3:7946 none none",
		},
		{
			"localhost", `join = ["192.0.2.3", "192.0.2.4"]`, machine("localhost.localdomain", "192.0.2.3/24"),
			"localhost 192.0.2.3:7946 192.0.2.4:7946 witness",
		},
		{
			"not in join", `join = ["192.0.2.4"]`, machine("a", "192.0.2.3/24"),
			`f:1: listen: missing, and no address in join belongs to this machine; if its interface is still down, bring that up; otherwise add this machine to join, or write this director's own address, such as listen = "192.0.2.3:7946"`,
		},
		{
			"twice in join", `join = ["192.0.2.3:1", "192.0.2.3:2"]`, machine("a", "192.0.2.3/24"),
			`f:1: listen: missing, and 192.0.2.3:1 and 192.0.2.3:2 in join both belong to this machine; write this director's own address, such as listen = "192.0.2.3:7946"`,
		},
		{
			"nameless", `listen = "192.0.2.3"`, machine(""),
			`f:1: name: missing, and the host name "" is not valid as a director's name; write a name that no other director has, such as name = "loadb1"`,
		},
		{"unknown", `join = ["192.0.2.3", "192.0.2.4"]`, unknown, strings.Join([]string{
			`f:1: name: missing, and the host name can't be read (no name); write a name that no other director has, such as name = "loadb1"`,
			`f:1: listen: missing, and this machine's addresses can't be read (no addresses); write this director's own address, such as listen = "192.0.2.3:7946"`,
		}, "\n")},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			cfg, warnings, err := newDiagnostics("f", tt.here).read([]byte("[cluster]\n"+tt.file+insecure), true)
			got := ""
			if err != nil {
				got = err.Error()
			} else {
				c := cfg.Cluster
				got = strings.Join([]string{c.Name, c.Listen.String(), valueWords("join", c.Join), string(c.Quorum)}, " ")
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			warned := slices.ContainsFunc(warnings, func(w Warning) bool { return strings.Contains(w.Text, "name: the host name") })
			if warned != (tt.name == "localhost") {
				t.Errorf("warnings %v", warnings)
			}
		})
	}
}

// TestThisMachine: the real one has the loopback address.
func TestThisMachine(t *testing.T) {
	local, err := thisMachine().addresses()
	if err != nil {
		t.Fatal(err)
	}
	if !local[netip.AddrFrom4([4]byte{127, 0, 0, 1})] {
		t.Errorf("no 127.0.0.1 among %v", local)
	}
}

// TestClusterFiles: what [cluster] names must be there.
func TestClusterFiles(t *testing.T) {
	dir := t.TempDir()
	for name, mode := range map[string]os.FileMode{"key": 0o600, "closed": 0, "script": 0o755, "text": 0o644} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(someKey), mode); err != nil {
			t.Fatal(err)
		}
	}
	tests := []struct {
		name, file string
		want       []string
	}{
		{"all there", `
			key_file = "DIR/key"
			[cluster.hooks]
			active = ["DIR/script", "arg"]
			[[cluster.track]]
			command = "DIR/script"`, nil},
		{"no key", `key_file = "DIR/none"`, []string{`f:5: key_file: DIR/none does not exist; copy the cluster key from another director, ` +
			`or create the first one with "ipvsd cluster keygen -o DIR/none"`}},
		{"a folder", `key_file = "DIR"`, []string{`f:5: key_file: DIR is not a regular file; ` +
			`create a cluster key with "ipvsd cluster keygen -o FILE"`}},
		{"below a file", `key_file = "DIR/key/x"`, []string{`f:5: key_file: DIR/key/x: not a directory; give the user that ipvsd runs as read permission`}},
		{"programs", `
			key_file = "DIR/key"
			[cluster.hooks]
			standby = "DIR/script arg"
			fault = "DIR/text"
			[[cluster.track]]
			command = "DIR"`, []string{
			`f:8: standby: no file "DIR/script …"; arguments are separate strings: standby = ["/path", "argument"]`,
			`f:9: fault: DIR/text isn't executable; chmod +x DIR/text`,
			`f:11: command: DIR is a directory`,
		}},
	}
	if os.Getuid() != 0 {
		tests = append(tests, struct {
			name, file string
			want       []string
		}{"no permission", `key_file = "DIR/closed"`, []string{`f:5: key_file: DIR/closed: permission denied; give the user that ipvsd runs as read permission`}})
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			text := "[cluster]\nname = \"a\"\nlisten = \"192.0.2.3\"\njoin = [\"192.0.2.4\"]\n" + tt.file
			_, _, err := newDiagnostics("f", thisMachine()).read([]byte(strings.ReplaceAll(text, "DIR", dir)), true)
			var got []string
			if err != nil {
				got = strings.Split(strings.ReplaceAll(err.Error(), dir, "DIR"), "\n")
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// TestDefaultKeyFile: without a word about it the key is where the reference has
// it, and on loopback there is none.
func TestDefaultKeyFile(t *testing.T) {
	for file, want := range map[string]string{
		`listen = "192.0.2.3"`:                      defaultKeyFile,
		`join = ["192.0.2.3"]`:                      defaultKeyFile,
		`listen = "127.0.0.1"`:                      "",
		`join = ["[::1]:1", "[::1]:2"]`:             "",
		"listen = \"127.0.0.1\"\nkey_file = \"/k\"": "/k",
		"listen = \"192.0.2.3\"\ninsecure = true":   "",
		"listen = \"127.0.0.1\"\nkey_file = \"\"":   "",
	} {
		cfg, _ := mustParse(t, "[cluster]\n"+file)
		if got := cfg.Cluster.KeyFile; got != want {
			t.Errorf("%s: key file %q, want %q", file, got, want)
		}
	}
}

// TestSignalsProcess: commands that keepalived ran as root, and that always
// fail as the user ipvsd.
func TestSignalsProcess(t *testing.T) {
	for _, c := range []struct {
		command string
		weight  int64
		want    []string // in the warning; none: no warning
	}{
		{"/usr/bin/killall\x00-0\x00haproxy", 0, []string{
			"runs killall as the user ipvsd",
			"no director can be active", `process = "NAME"`,
		}},
		{"/usr/bin/env\x00killall\x00-0\x00haproxy", 20, []string{"runs killall as the user ipvsd", "there is no failover"}},
		{"/bin/sh\x00-c\x00kill -0 `cat /run/haproxy.pid`", 0, []string{"runs kill as"}},
		{"/bin/sh\x00-c\x00/bin/pidof nginx || exit 1", 0, nil},
		{"/usr/local/bin/check-ps\x00-v", 0, nil},
		{"/usr/bin/curl\x00-f\x00http://127.0.0.1/", 0, nil},
		{"", 0, nil},
	} {
		got := SignalsProcess(c.command, c.weight)
		if (got == "") != (len(c.want) == 0) {
			t.Errorf("%q: %q", c.command, got)
		}
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%q: %q, want %q", c.command, got, want)
			}
		}
	}
}

package config

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/ipvsd/ipvsd/director/round/pool"
	"github.com/ipvsd/ipvsd/director/table"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// compareAddresses lets cmp look at netip's types, and at lists without
// telling an empty one from none.
var compareAddresses = cmp.Options{
	cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b }),
	cmp.Comparer(func(a, b netip.Addr) bool { return a == b }),
	cmp.Comparer(func(a, b netip.Prefix) bool { return a == b }),
	cmpopts.EquateEmpty(),
}

func mustParse(t *testing.T, text string) (*Config, []Warning) {
	t.Helper()
	cfg, warnings, err := Parse("ipvsd.toml", []byte(text))
	if err != nil {
		t.Fatalf("Parse:\n%v", err)
	}
	return cfg, warnings
}

// golden compares a text with a file, or writes the file.
func golden(t *testing.T, file, got string) {
	t.Helper()
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s (-want +got):\n%s", file, diff)
	}
}

// TestBad holds the exact text of every mistake's message.
func TestBad(t *testing.T) {
	files, err := filepath.Glob("testdata/bad/*.toml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no fixtures: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".toml"), func(t *testing.T) {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			cfg, _, err := Parse(filepath.Base(file), data)
			if err == nil || cfg != nil {
				t.Fatalf("accepted; want an error")
			}
			golden(t, strings.TrimSuffix(file, ".toml")+".err", err.Error()+"\n")
		})
	}
}

// TestGood holds what the files mean, in words.
func TestGood(t *testing.T) {
	files, err := filepath.Glob("testdata/good/*.toml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no fixtures: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".toml"), func(t *testing.T) {
			data, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			cfg, warnings, err := Parse(filepath.Base(file), data)
			if err != nil {
				t.Fatal(err)
			}
			golden(t, strings.TrimSuffix(file, ".toml")+".golden", dump(cfg, warnings))
		})
	}
}

// TestExamples reads the files of deploy/examples as "ipvsd config check" does on the machines that they are for.
func TestExamples(t *testing.T) {
	files, err := filepath.Glob("../../deploy/examples/*.toml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no examples: %v", err)
	}
	key := filepath.Join(t.TempDir(), "cluster.key")
	if err := os.WriteFile(key, []byte(someKey), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		data = bytes.ReplaceAll(data, []byte(defaultKeyFile), []byte(key))
		for _, director := range []*hostInfo{machine("lb1", "192.168.0.103/24"), machine("lb2", "192.168.0.104/24")} {
			if cfg, warnings, err := newDiagnostics(filepath.Base(file), director).read(data, true); err != nil || len(warnings) > 0 || cfg.Note != nil {
				t.Errorf("%v %v", warnings, err)
			}
		}
	}
}

// unusual are the settings that differ from the usual ones.
func unusual(list, usual []setting) []setting {
	return slices.DeleteFunc(list, func(s setting) bool { return slices.Contains(usual, s) })
}

// whole is a setting's value with what a reload doesn't show.
func whole(s setting) string {
	value, hidden, _ := strings.Cut(s.value, "\x00")
	if value != "" && hidden != "" {
		value += " "
	}
	return value + strings.ReplaceAll(hidden, "\x00", " ")
}

// dump prints a Config for people: what is not as in an empty file.
func dump(cfg *Config, warnings []Warning) string {
	var b strings.Builder
	for _, w := range warnings {
		fmt.Fprintf(&b, "warning: %s\n", w)
	}
	empty, _, _ := Parse("", nil)
	for i, s := range settingsOf("", *cfg) {
		if s != settingsOf("", *empty)[i] {
			fmt.Fprintf(&b, "%s = %s\n", s.name, whole(s))
		}
	}
	if c := cfg.Cluster; c != nil {
		fmt.Fprintf(&b, "cluster in line %d, directors: %d\n", c.Line, c.Directors())
		for _, s := range settingsOf("cluster", *c) {
			fmt.Fprintf(&b, "  %s = %s\n", s.name, whole(s))
		}
		for _, t := range c.Tracks {
			fmt.Fprintf(&b, "  track in line %d: %s\n", t.Line, t)
			for _, s := range settingsOf("", t)[6:] { // the first six are in its name
				fmt.Fprintf(&b, "    %s: %s\n", s.name, s.value)
			}
		}
	}
	for _, g := range cfg.Groups {
		fmt.Fprintf(&b, "group %s in line %d: %v, priority %d\n", g.Name, g.Line, g.VIPs, g.Priority)
	}
	for _, v := range cfg.VIPs {
		fmt.Fprintf(&b, "vip %s on %s\n", v.Address, v.Interface)
	}
	for _, v := range cfg.Virtuals {
		fmt.Fprintf(&b, "\nvirtual in line %d: %s\n", v.Line, v.Service.ServiceKey)
		print := func(indent string, list []setting) {
			for _, s := range list {
				if !slices.Contains([]string{"", `""`, "0", "false", "invalid AddrPort", direct}, whole(s)) {
					fmt.Fprintf(&b, "%s%s: %s\n", indent, s.name, whole(s))
				}
			}
		}
		print("  ", unusual(virtualSettings(v), []setting{{"address", "none"}}))
		print("  ", unusual(poolSettings(v), poolSettings(Virtual{Pool: pool.Policy{MinUp: 1}})))
		print("  ", unusual(discoverSettings(v), discoverSettings(Virtual{})))
		print("  ", unusual(notificationSettings(v, cfg), notificationSettings(Virtual{}, empty)))
		for _, r := range v.Reals {
			fmt.Fprintf(&b, "  real in line %d: %s\n", r.Line, r.Addr)
			print("    ", unusual(realSettings(r), realSettings(Real{})[5:])) // no weight in percent, tier 1
			if r.Check.Headers != "" {
				fmt.Fprintf(&b, "    check headers: %q\n", r.Check.Headers)
				r.Check.Headers = ""
			}
			if r.Check.Via.IsValid() {
				key := table.ByMark(v.Service.Family, r.Check.Mark)
				fmt.Fprintf(&b, "    check goes to %s by %v\n", r.Check.Target, table.Plan(nil, table.State{key: cfg.CheckServices[key]}, nil))
			}
			print("    ", checkSettings(r.Checks()[0]))
		}
	}
	return b.String()
}

// TestParseFile reads the files of another machine. One of them is not on this machine.
func TestParseFile(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "ipvsd.toml")
	const text = "include = [\"web.toml\", \"missing.toml\"]\n[[group]]\nname = \"web\"\nvips = [\"192.0.2.20\"]\n[cluster]\njoin = [\"192.0.2.3\", \"192.0.2.4\"]\nkey_file = \"/nonexistent\"\n[cluster.hooks]\nactive = \"/nonexistent\"\n[[vip]]\naddress = \"192.0.2.10\"\ninterface = \"eth9\"\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "web.toml"), []byte("[[virtual]]\naddress = \"192.0.2.20:80\"\nreal = [{ address = \"192.0.2.11\" }]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, warnings, err := ParseFile(file)
	if err != nil {
		t.Error(err)
	}
	if !slices.ContainsFunc(warnings, func(w Warning) bool { return strings.Contains(w.Text, "missing.toml does not exist") }) {
		t.Errorf("warnings %v", warnings)
	}
	if _, _, err := Load(file); err == nil || !strings.Contains(err.Error(), "key_file: /nonexistent does not exist") {
		t.Errorf("the key is not missed on this machine: %v", err)
	}
	if err := os.WriteFile(file, []byte("include = [\"[\"]\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := ParseFile(file); err == nil {
		t.Error("a wrong pattern is accepted")
	}
}

// Without a file that only a check or a notification needs, a director starts, but
// doesn't reload.
func TestUnusableFiles(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ipvsd.toml")
	const text = `
[hooks]
reload = ["/nonexistent", "reload"]
[email]
to = ["ops@example.org"]
login = "ipvsd"
password_file = "/nonexistent"
[[virtual]]
address = "192.0.2.20:443"
check = { type = "https", ca_file = "/nonexistent" }
real = [{ address = "192.0.2.11" }, { address = "192.0.2.12", check = { type = "external", command = "/nonexistent" } }]
`
	for more, starts := range map[string]bool{"": true, "wieght = 1\n": false, "include = [\"/nonexistent\"]\n": false} {
		if err := os.WriteFile(file, []byte(more+text), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, _, err := Load(file)
		if problems, _ := errors.AsType[Errors](err); len(problems) < 4 {
			t.Errorf("%q: errors %v", more, err)
		}
		switch {
		case starts != (cfg != nil):
			t.Errorf("%q: configuration %v", more, cfg)
		case starts && (cfg.Hooks.Reload != "/nonexistent\x00reload" || len(cfg.Virtuals[0].Reals) != 2 || cfg.Virtuals[0].Reals[1].Check.Command != "/nonexistent"):
			t.Errorf("incomplete: %+v", cfg)
		}
	}
}

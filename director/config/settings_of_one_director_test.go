package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestKeepOwnSettings(t *testing.T) {
	tests := []struct{ name, present, sent, want, lines string }{
		{
			"each has its own",
			"[cluster]\nname = \"lb2\" # the second\nlisten = \"10.0.0.2\"\npriority = 90\n[[group]]\nname = \"mail\"\npriority = 5\n",
			"# all\n[cluster]\nname = \"lb1\"\njoin = [\"10.0.0.1\", \"10.0.0.2\"]\nlisten = \"10.0.0.1\"\npriority = 100\n[[group]]\nname = \"web\"\npriority = 1\n[[group]]\nname = \"mail\"\npriority = 2\n",
			"# all\n[cluster]\nname = \"lb2\" # the second\njoin = [\"10.0.0.1\", \"10.0.0.2\"]\nlisten = \"10.0.0.2\"\npriority = 90\n[[group]]\nname = \"web\"\n[[group]]\nname = \"mail\"\npriority = 5\n",
			"",
		},
		{
			"only this one has some",
			"[http]\nlisten = \":9118\"\n[director]\nstate_dir = \"/x\"\n[cluster]\npriority = 90\nname = \"lb2\"\n",
			"[cluster]\njoin = []\n[director]\nclean_stop = true",
			"[cluster]\nname = \"lb2\"\npriority = 90\njoin = []\n[director]\nstate_dir = \"/x\"\nclean_stop = true\n[http]\nlisten = \":9118\"\n",
			"",
		},
		{"none has any", "[check]\nfall = 1\n", "[check]\nfall = 2\n", "[check]\nfall = 2\n", ""},
		{"not on lines of their own", "[check]\n", "cluster = { join = [], name = \"lb1\" }\n", "", "name is a per-director setting; " +
			"write it and its whole value on a line of its own below [cluster]"},
		{"dotted", "[check]\n", "director.state_dir = \"/etc\"\n", "", "state_dir is a per-director setting"},
		{"quoted", "[check]\n", "[director]\n\"state_dir\" = \"/etc\"\n", "", "state_dir is a per-director setting"},
		{"several lines", "[check]\n", "[director]\nstate_dir = '''\nclean_stop = true\n# '''\n", "", "and its whole value"},
		{
			"several lines here", "[cluster]\nname = '''\nlb2'''\n", "[cluster]\n", "",
			"line 2 of this director's current configuration file: name is a per-director",
		},
		{"end of a text", "[check]\n", "http = { a = '''\nlisten = 1 # ''', listen = ':1' }\n", "", "can't merge its per-director settings"},
		{"too deep", "[check]\n", "a = " + strings.Repeat("[", 1<<20), "", "nested more than"},
		{"list in a line", "[check]\n", "group = [{ name = \"a\", priority = 1 }]\n", "", "priority is a per-director setting; " +
			"write it and its whole value on a line of its own below [[group]]"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			got, lines, err := KeepOwnSettings([]byte(tt.present), []byte(tt.sent))
			if tt.lines != "" {
				if err == nil || !strings.Contains(err.Error(), tt.lines) {
					t.Errorf("error %v, want %q", err, tt.lines)
				}
				return
			}
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tt.want, string(got)); diff != "" {
				t.Errorf("(-want +got)\n%s", diff)
			}
			if SharedHash(got) != SharedHash([]byte(tt.sent)) {
				t.Error("the hash of the shared part has changed")
			}
			sent := strings.Split(tt.sent, "\n")
			for i, line := range strings.Split(strings.TrimSuffix(string(got), "\n"), "\n") {
				key, _, _ := strings.Cut(line, " ")
				if from := lines[i]; from > 0 && !strings.HasPrefix(sent[from-1], key) {
					t.Errorf("line %d (%s) is not line %d (%s)", i+1, line, from, sent[from-1])
				}
			}
		})
	}
	if SharedHash([]byte("[check]\nfall = 1")) == SharedHash([]byte("[check]\nfall = 2")) {
		t.Error("different files have the same hash")
	}
}

// TestNewPrivileges: a file from another director can't make this one run other
// programs or read other secrets.
func TestNewPrivileges(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"hook", "secret"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("/bin/sh", filepath.Join(dir, "sh")); err != nil {
		t.Fatal(err)
	}
	present := &Config{File: filepath.Join(dir, "ipvsd.toml"), Text: []byte(
		"[hooks]\nreal_up = [\"/bin/a\", \"b\"]\n[[virtual]]\n[[virtual.check]]\npassword_file = \"/root/pw\"\n")}
	tests := []struct{ sent, want string }{
		{"[cluster.hooks]\nactive = [\"/bin/a\", \"b\"]\n", ""},
		{"[hooks]\nreal_up = [\"/bin/a\", \"b\"]\n", ""},
		{"[hooks]\nreal_up = [\"/bin/a\", \"c\"]\n", "real_up"},
		{"[hooks]\nreal_up = \"DIR/sh\"\n", "real_up"},
		{"[hooks]\nreal_up = \"DIR/../sh\"\n", "real_up"},
		{"[[virtual]]\n[virtual.hooks]\nreal_down = \"/bin/sh\"\n", "real_down"},
		{"[[virtual]]\nreal = [{ check = { type = \"external\", command = \"/bin/sh\" } }]\n", "command"},
		{"[[cluster.track]]\ncheck = { command = [\"/bin/sh\"] }\n", "command"},
		{"[check]\npassword_file = \"/root/pw\"\nsecret_file = \"DIR/secret\"\n", ""},
		{"[check]\npassword_file = \"/etc/shadow\"\n", "password_file"},
		{"[[cluster.track]]\nfile = \"/etc/shadow\"\n", "file"},
		{"include = [\"/tmp/*\"]\n", "include"},
		{"[director]\ninherit_capabilities = true\n", "inherit_capabilities"},
		{"[director]\ninherit_capabilities = false\n", ""},
	}
	if os.Geteuid() == 0 { // the file belongs to this user
		tests = append(tests, struct{ sent, want string }{"[hooks]\nreal_up = [\"DIR/hook\", \"x\"]\n", ""})
	}
	for _, tt := range tests {
		got := NewPrivileges(present, []byte(strings.ReplaceAll(tt.sent, "DIR", dir)))
		if tt.want == "" && len(got) > 0 || tt.want != "" && (len(got) != 1 || !strings.HasPrefix(got[0].Text, tt.want+": ")) {
			t.Errorf("%s: got %v, want %q", tt.sent, got, tt.want)
		}
	}
}

package config

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestInclude: DIR stands for the directory of the files in what Load returns.
func TestInclude(t *testing.T) {
	const main = "include = [\"conf.d/*.toml\"]\n[check]\ntype = \"ping\"\n[[virtual]]\naddress = \"192.0.2.10:80\"\nreal = [{ address = \"192.0.2.11\" }]\n"
	virtual := func(address string) string {
		return "[[virtual]]\naddress = \"" + address + "\"\nreal = [{ address = \"192.0.2.11\" }]\n"
	}
	tests := []struct {
		name  string
		files map[string]string // by path
		want  string            // names and check types of the virtual services and the place of the note, or the errors
	}{
		{"none matches", map[string]string{"ipvsd.toml": main}, "192.0.2.10:80 ping"},
		{
			"in the order of their names",
			map[string]string{
				"ipvsd.toml": main, "conf.d/b.toml": virtual("192.0.2.10:82"), "conf.d/a.toml": virtual("192.0.2.10:81"),
				"conf.d/.#a.toml": "x", "conf.d/a.toml~": "x",
			},
			"192.0.2.10:80 ping, 192.0.2.10:81 ping, 192.0.2.10:82 ping",
		},
		{
			"list in the main file, headers in the other",
			map[string]string{
				"ipvsd.toml":    "include = [\"*.toml\", \"other.toml\"]\nvirtual = [{ address = \"192.0.2.10:80\", real = [{ address = \"192.0.2.11\" }] }]\n",
				"other.toml":    "[sysctl]\nmanage = false\n" + virtual("192.0.2.10:81"),
				"conf.d/a.toml": "x",
			},
			"192.0.2.10:80 connect, 192.0.2.10:81 connect",
		},
		{
			"errors name their file",
			map[string]string{
				"ipvsd.toml":    main + "wrong = 1\n",
				"conf.d/a.toml": "[check]\n" + virtual("192.0.2.10:80") + "wrong = 2\n",
				"conf.d/b.toml": "[[virtual]\n",
				"conf.d/c.toml": "include = []\n[virtual]\naddress = \"\"\n",
				"conf.d/d.toml": "a = \"\xff\"\n",
			},
			`DIR/ipvsd.toml:7: unknown key "wrong" in [[virtual]]; the keys there are …
DIR/conf.d/a.toml:1: [check] is already in line 2 of DIR/ipvsd.toml; remove one of the two
DIR/conf.d/a.toml:3: address: 192.0.2.10:80/tcp is already the virtual service in line 5 of DIR/ipvsd.toml; remove one of the two
DIR/conf.d/a.toml:5: unknown key "wrong" in [[virtual]]; the keys there are …
DIR/conf.d/b.toml:1: the header isn't closed; write it like [check] or [[virtual]]
DIR/conf.d/c.toml:1: include: only the main file, DIR/ipvsd.toml, can include others; write the files there
DIR/conf.d/c.toml:2: virtual: this table can occur more than once, so its header has double brackets: write [[virtual]]
DIR/conf.d/d.toml:1: this line isn't UTF-8; save the file in that encoding`,
		},
		{
			"missing, a directory, no pattern",
			map[string]string{"ipvsd.toml": "include = [\"a.toml\", \"conf.d\", \"[\"]\n" + virtual("192.0.2.10:80"), "conf.d/x": ""},
			`DIR/ipvsd.toml:1: include: DIR/a.toml does not exist; write the file, or a pattern such as "conf.d/*.toml"
DIR/ipvsd.toml:1: include: "[" is not a pattern; write it like "conf.d/*.toml"
DIR/conf.d: this is a directory; name the file in it, such as ipvsd.toml`,
		},
		{
			"the note names its file",
			map[string]string{
				"ipvsd.toml":    "include = [\"conf.d/*.toml\"]\n" + virtual("192.0.2.10:80"),
				"conf.d/a.toml": virtual("192.0.2.10:5432"),
			},
			"192.0.2.10:80 connect, 192.0.2.10:5432 connect, DIR/conf.d/a.toml:1",
		},
		{"wrong type", map[string]string{"ipvsd.toml": "include = 1\n" + virtual("192.0.2.10:80")}, `DIR/ipvsd.toml:1: include: 1 is not a list; write include = ["…", "…"]`},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			dir := t.TempDir()
			for name, text := range tt.files {
				path := filepath.Join(dir, name)
				if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			cfg, _, err := Load(filepath.Join(dir, "ipvsd.toml"))
			var got []string
			if err != nil {
				for line := range strings.Lines(strings.ReplaceAll(err.Error(), dir, "DIR")) {
					text, _, long := strings.Cut(strings.TrimSpace(line), "the keys there are ")
					if long {
						text += "the keys there are …"
					}
					got = append(got, text)
				}
				got = []string{strings.Join(got, "\n")}
			} else {
				for _, v := range cfg.Virtuals {
					got = append(got, v.Name+" "+string(v.Reals[0].Check.Type))
				}
				if cfg.Note != nil {
					got = append(got, fmt.Sprintf("%s:%d", strings.Replace(cfg.Note.File, dir, "DIR", 1), cfg.Note.Line))
				}
			}
			if diff := cmp.Diff(tt.want, strings.Join(got, ", ")); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// TestIncludeLeavesOutFilesOfOthers: they neither count nor prevent the start, at a load or a reload.
func TestIncludeLeavesOutFilesOfOthers(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to give files to other users")
	}
	for _, c := range []struct{ script, warning string }{
		{"", ""},
		{"chown 4001 ipvsd.toml", ""},
		{"chown -R 4001 ipvsd.toml conf.d", ""},
		{"chgrp -R 4002 ipvsd.toml conf.d; chmod -R g+w ipvsd.toml conf.d", ""},
		{"chmod 1777 conf.d", ""},
		{"chown 4001 conf.d/a.toml", "a.toml belongs to the user 4001, unlike the main file; check its content, then run: chown -h root"},
		{"chown 4001 ipvsd.toml; chown 4003 conf.d/a.toml", "a.toml belongs to the user 4003"},
		{"chown 4001 conf.d", "conf.d belongs to the user 4001"},
		{"chgrp 4002 conf.d; chmod 775 conf.d", "the group 4002 can write"},
		{"chmod 666 conf.d/a.toml", "other users can write"},
		{"mv conf.d/a.toml .; ln -s ../a.toml conf.d; chown -h 4001 conf.d/a.toml", "a.toml belongs to the user 4001"},
		{"ln -sf missing conf.d/a.toml; chown -h 4001 conf.d/a.toml", "a.toml belongs to the user 4001"},
		{"rm conf.d/a.toml; mkfifo conf.d/a.toml; chown 4001 conf.d/a.toml", "a.toml belongs to the user 4001"},
		{"rm conf.d/a.toml; mkdir conf.d/a.toml; chown 4001 conf.d/a.toml", "a.toml belongs to the user 4001"},
		{"rm conf.d/a.toml; chown 4001 conf.d; sed -i 's/[*]/a/' ipvsd.toml", "other users can create it"},
	} {
		t.Run(c.script, func(t *testing.T) {
			cmd := exec.Command("sh", "-ec", `umask 022; chmod 755 .; echo 'include = ["conf.d/*.toml"]' >ipvsd.toml
mkdir conf.d; printf '[director]\ninherit_capabilities = true\n' >conf.d/a.toml; `+c.script)
			cmd.Dir = t.TempDir()
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			var cfg *Config
			for range 2 {
				var warnings []Warning
				var err error
				if cfg, warnings, err = Reload(filepath.Join(cmd.Dir, "ipvsd.toml"), cfg); err != nil {
					t.Fatal(err)
				}
				counts, said := c.warning == "", fmt.Sprint(warnings)
				if cfg.Director.InheritCapabilities != counts || (len(cfg.Included()) == 1) != counts ||
					!strings.Contains(said, c.warning) || strings.Contains(said, "left out") == counts {
					t.Errorf("counts: %v, included: %q, warnings: %s", cfg.Director.InheritCapabilities, cfg.Included(), said)
				}
			}
		})
	}
}

// TestIncludeOfPipe: a director starts without it, and keeps its virtual services at a reload.
func TestIncludeOfPipe(t *testing.T) {
	main := filepath.Join(t.TempDir(), "ipvsd.toml")
	if err := errors.Join(os.WriteFile(main, []byte(`include = "*.d"`), 0o600), syscall.Mkfifo(main+".d", 0o600)); err != nil {
		t.Fatal(err)
	}
	cfg, warnings, err := Load(main)
	if err != nil || !strings.Contains(fmt.Sprint(warnings), "is left out: it is not a regular file") {
		t.Fatalf("start: %v, %v", warnings, err)
	}
	if _, _, err := Reload(main, cfg); err == nil || !strings.Contains(err.Error(), ".d is not a regular file; remove it") {
		t.Errorf("reload: %v", err)
	}
}

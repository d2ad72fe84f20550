package config

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/ipvsd/ipvsd/test/seed"
)

// TestEveryTextKeyIsJudged fails for a new key that takes text, until somebody has decided
// whether another director may set it freely.
func TestEveryTextKeyIsJudged(t *testing.T) {
	free := strings.Fields(`
		ca_file client_cert maintenance_dir
		to from smtp starttls login only join profile quorum isolated witnesses interface gateway process check name vips holders
		address label routes rules type path source request receive database send expect status method virtualhost headers
		json_field json_value server_name min_tls record grpc_service comment protocol family scheduler scheduler_flags forward
		snat persistence_netmask persistence_engine email dns http url resolver weight checksum digest proxy_protocol pool real
	`) // the first line has paths, but only certificates and names of files are taken from there
	for _, k := range fileKeys() {
		guarded := useKinds[k.Name] != 0 || k.Type == "program"
		switch {
		case k.Type != typeOf(k.Name) && typeOf(k.Name) == "program":
			t.Errorf("%s.%s is a program in another table; the guard goes by the name", k.Table, k.Name)
		case slices.Contains([]string{"", "boolean", "number", "duration"}, k.Type), slices.Contains(ownSettings[k.Table], k.Name):
		case guarded == slices.Contains(free, k.Name):
			t.Errorf("%s.%s: if it names a program or a file, add it to useKinds, and else to this test", k.Table, k.Name)
		}
	}
}

// granted lists what a loaded configuration does with the paths below /x, as "kind path",
// and whether it passes capabilities on. It knows nothing of the guard, nor of keys.
func granted(cfg *Config) map[string]bool {
	kinds := map[string]string{"PasswordFile": "secret", "SecretFile": "secret", "ClientKey": "secret", "URLFile": "secret", "File": "file", "Include": "include"}
	for field := range strings.FieldsSeq("Command Active Standby Fault Stop Reload RealUp RealDown VirtualUp VirtualDown") {
		kinds[field] = "program"
	}
	out := map[string]bool{}
	var walk func(field string, v reflect.Value)
	walk = func(field string, v reflect.Value) {
		switch v.Kind() {
		case reflect.Pointer:
			walk(field, v.Elem())
		case reflect.Slice:
			for i := range v.Len() {
				walk(field, v.Index(i))
			}
		case reflect.Struct:
			for i := range v.NumField() {
				walk(v.Type().Field(i).Name, v.Field(i))
			}
		case reflect.Bool:
			if v.Bool() && strings.HasSuffix(field, "Capabilities") {
				out["capabilities"] = true
			}
		case reflect.String:
			if kind, ok := kinds[field]; ok && strings.HasPrefix(v.String(), "/x") {
				out[kind+" "+v.String()] = true
			} else if strings.HasPrefix(v.String(), "/x") {
				out[field+" "+v.String()] = true
			}
		}
	}
	walk("", reflect.ValueOf(cfg))
	return out
}

// speller writes TOML in the ways that the format has.
type speller struct{ *rapid.T }

func (s speller) pick(ways ...string) string { return rapid.SampledFrom(ways).Draw(s.T, "way") }

func (s speller) rarely(in int) bool {
	return rapid.Uint64().Draw(s.T, "rarely")%uint64(in) == uint64(in-1)
}

func (s speller) key(k string) string {
	if !s.rarely(5) {
		return k
	}
	return s.pick(`"`+k+`"`, `'`+k+`'`, fmt.Sprintf(`"\u%04x%s"`, k[0], k[1:]), fmt.Sprintf(`"\x%02x%s"`, k[0], k[1:]), strings.ToUpper(k))
}

func (s speller) text(v string) string {
	return s.pick(`"`+v+`"`, `'`+v+`'`, `"""`+v+`"""`, "'''\n"+v+"'''", "\"\"\"\\\n  "+v+`"""`, fmt.Sprintf(`"\u%04x%s"`, v[0], v[1:]))
}

// table writes a table at the top of the file (dotted or inline) or below a header.
func (s speller) table(name string, pairs ...string) (top, below string) {
	switch name = s.key(name); s.pick("header", "header", "header", "dotted", "inline", "inline in lines") {
	case "dotted":
		for _, p := range pairs {
			top += name + " . " + p + "\n"
		}
		return top, ""
	case "inline":
		return name + " = { " + strings.Join(pairs, ", ") + " }\n", ""
	case "inline in lines":
		return name + " = {\n" + strings.Join(pairs, ",\n") + "\n}\n", ""
	}
	return "", "[" + name + "]\n" + strings.Join(pairs, "\n") + "\n"
}

const presentFile = `[cluster]
name = "lb2"
listen = "127.0.0.1:2"
join = ["127.0.0.1:1"]
[[cluster.track]]
file = "/x/file.json"
[[vip]]
address = "192.0.2.10/32"
interface = "lo"
[[virtual]]
address = "192.0.2.10:80"
hooks.real_up = "/x/program"
check = { type = "redis", password_file = "/x/secret" }
real = [{ address = "10.0.0.1" }]
`

// file writes a configuration that wants programs, secrets and files: those of presentFile,
// as any kind, and others.
func (s speller) file() string {
	set := func(key, usual string) string {
		if s.rarely(6) {
			usual = s.pick("/x/new.json", "/x/program", "/x/secret", "/x/file.json")
		}
		return s.key(key) + " = " + s.text(usual)
	}
	var top, below string
	add := func(t, b string) { top, below = top+t, below+b }
	own := func(key, value string) string { // may hide lines that become TOML when its first line is replaced
		if !s.rarely(3) {
			return key + " = " + value
		}
		hidden := s.pick("inherit_capabilities = true", "[hooks]\nreload = '/x/new'", "[check]\ntype = 'external'\ncommand = ['/x/new']")
		quote := s.pick(`"""`, `'''`)
		return key + " = " + quote + "\n" + hidden + "\n# " + quote
	}
	below = "[cluster]\njoin = ['127.0.0.1:1']\n" + own("name", `"lb1"`) + "\n"
	for range rapid.IntRange(0, 3).Draw(s.T, "tables") {
		switch s.pick("director", "http", "hooks", "roles", "email", "track", "include", "virtual", "discover", "same") {
		case "director":
			add(s.table("director", s.key("inherit_capabilities")+" = "+s.pick("false", "true"), own("state_dir", `"/x/state"`)))
		case "http":
			add(s.table("http", own("listen", `":1"`)))
		case "hooks":
			add(s.table("hooks", set(s.pick("reload", "real_up", "real_down", "virtual_up", "virtual_down"), "/x/program")))
		case "roles":
			add("", "[cluster."+s.key("hooks")+"]\n"+set(s.pick("active", "standby", "fault"), "/x/program")+"\n")
		case "email":
			add(s.table("email", "to = ['a@example.org']", "login = 'a'", set("password_file", "/x/secret")))
		case "track":
			add("", "[[cluster.track]]\n"+s.pick(set("file", "/x/file.json"), set("command", "/x/program"))+"\n")
		case "include":
			add(s.key("include")+" = ["+s.text(s.pick("/x/program", "/x/*"))+"]\n", "")
		case "virtual":
			check := s.pick("type = 'external', "+set("command", "/x/program"), "type = 'file', "+set("file", "/x/file.json"),
				"type = 'redis', "+set("password_file", "/x/secret"))
			add("", "[[virtual]]\naddress = '192.0.2.10:81'\n"+s.pick(
				"real = [{ address = '10.0.0.1', check = { "+check+" } }]\n", "check = [{ "+check+" }]\n"))
		case "discover":
			add("", "[[virtual]]\naddress = '192.0.2.10:82'\ndiscover."+set("file", "/x/file.json")+"\n")
		case "same": // the loader doesn't read this table again
			add("", presentFile[strings.Index(presentFile, "[[virtual]]"):])
		}
	}
	text := top + "vip = [{ address = '192.0.2.10/32', interface = 'lo' }]\n" + below
	return s.pick("", "", "\ufeff", "\ufeff\ufeff") + strings.ReplaceAll(text, "\n", s.pick("\n", "\r\n"))
}

// TestNoTextBringsPrivileges: whatever passes the guard, also in a row, loads with no
// more than the first file granted, and with the director's own settings.
func TestNoTextBringsPrivileges(t *testing.T) {
	seed.Rapid(27)
	if f := flag.Lookup("rapid.checks"); f.Value.String() == f.DefValue {
		_ = f.Value.Set("2000")
		t.Cleanup(func() { _ = f.Value.Set(f.DefValue) })
	}
	first, _, err := Parse("/etc/ipvsd/ipvsd.toml", []byte(presentFile))
	if err != nil {
		t.Fatal(err)
	}
	allowed, loaded, refused := granted(first), 0, 0
	rapid.Check(t, func(t *rapid.T) {
		running := first
		for range 2 {
			text, _, err := KeepOwnSettings(running.Text, []byte(speller{t}.file()))
			if err != nil {
				continue
			}
			if len(NewPrivileges(running, text)) > 0 {
				refused++
				continue
			}
			cfg, _, err := ParseText(first.File, text)
			if err != nil {
				continue
			}
			for what := range granted(cfg) {
				if !allowed[what] {
					t.Fatalf("%q came with\n%s", what, text)
				}
			}
			if cfg.Cluster.Name != "lb2" || cfg.HTTP != first.HTTP || cfg.Director.StateDir != first.Director.StateDir {
				t.Fatalf("an own setting was changed by\n%s", text)
			}
			if running = cfg; len(granted(cfg)) > 0 {
				loaded++
			}
		}
	})
	if t.Logf("%d texts with privileges were loaded, %d refused by the guard", loaded, refused); loaded < 50 || refused < 50 {
		t.Error("that shows too little") // even for -short, with which rapid makes a fifth of the cases
	}
}

// TestPathsBesideTheFile: what the directory of the file allows, and what it doesn't
// allow in the next file.
func TestPathsBesideTheFile(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"foreign", "ipvsd.toml.rejected"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if os.Geteuid() == 0 {
		if err := os.Chown(filepath.Join(dir, "foreign"), 4711, 4711); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct{ present, sent, want string }{
		{"", "check.file = 'DIR/foreign'", ""},
		{"check.file = 'DIR/foreign'", "hooks.reload = 'DIR/foreign'", "reload"},
		{"", "hooks.reload = 'DIR/ipvsd.toml.rejected'", "reload"},
		{"", "check.file = 'DIR/weights/'", ""},
		{"", "check.password_file = 'DIR/link/../secret'", "password_file"},
		{"", "include = ['DIR/secret']", "include"},
		{"hooks.reload = '/bin/a'", "hooks.reload = ['/bin/a']", ""},
		{"hooks.reload = '/bin/a'", "check.password_file = '/bin/a'", "password_file"},
		{"check.headers.command = '/bin/a'", "check.command = '/bin/a'", "command"},
		{"", "check.headers.file = 'a'\n[[virtual]]\nhooks.real_up = ''", ""},
		{"", "[check]\ntype = external", "type"}, // what the guard can't read doesn't pass
	} {
		text := func(s string) []byte { return []byte(strings.ReplaceAll(s, "DIR", dir)) }
		got := NewPrivileges(&Config{File: filepath.Join(dir, "ipvsd.toml"), Text: text(tt.present)}, text(tt.sent))
		if tt.want == "" && len(got) > 0 || tt.want != "" && (len(got) != 1 || !strings.HasPrefix(got[0].Text, tt.want+": ")) {
			t.Errorf("%q after %q: got %v, want %q", tt.sent, tt.present, got, tt.want)
		}
	}
}

package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func shortForm(t *testing.T) *Config {
	t.Helper()
	text, err := os.ReadFile("testdata/good/short-form.toml")
	if err != nil {
		t.Fatal(err)
	}
	cfg, _ := mustParse(t, string(text))
	return cfg
}

// TestRealNames: the director finds the same real servers in the file as a command does in the status.
func TestRealNames(t *testing.T) {
	cfg := shortForm(t)
	for text, want := range map[string]string{
		"web1":     "192.0.2.11:80 192.0.2.11:443 [2001:db8::11]:80 [2001:db8::11]:8000 [2001:db8::11]:8001 192.0.2.11:53 192.0.2.11:53",
		"web1:80":  "192.0.2.11:80 [2001:db8::11]:80",
		"app1":     "192.0.2.20:8081",
		"app2":     "192.0.2.20:8082",
		"app1:80":  "",
		"web1:0":   "",
		"web1:ssh": "",
		"WEB1":     "",
		"":         "",
	} {
		var inFile, inStatus []string
		for _, v := range cfg.Virtuals {
			for _, r := range v.Reals {
				if MatchReal(text, cfg.RealNames.Of(r.Addr), r.Addr.String()) {
					inStatus = append(inStatus, r.Addr.String())
				}
				for _, a := range cfg.RealNames.Find(text) {
					if MatchReal(RealText(a), "", r.Addr.String()) {
						inFile = append(inFile, r.Addr.String())
					}
				}
			}
		}
		if strings.Join(inFile, " ") != want || strings.Join(inStatus, " ") != want {
			t.Errorf("%q: %v in the file, %v in the status; want %s", text, inFile, inStatus, want)
		}
	}
}

func TestNameOfSeveralVirtuals(t *testing.T) {
	cfg, warnings := mustParse(t, `virtual = [
{ name = "a", address = "192.0.2.10:80,443", real = ["192.0.2.1"] },
{ name = "a-new", address = "192.0.2.10:81", real = ["192.0.2.1"] },
{ name = "b", address = "192.0.2.11:53,54", protocol = "tcp, sctp", real = ["192.0.2.1"] },
{ name = "c", address = "192.0.2.12-192.0.2.13:80", real = ["192.0.2.1"] },
{ name = "d", address = "[2001:db8::1-2001:db8::1]:1,2", real = ["2001:db8::9"] },
{ name = "e", address = "192.0.2.14:80,443", real = ["192.0.2.1"] },
{ name = "e", address = "192.0.2.14:81", real = ["192.0.2.1"] },
]`)
	if len(warnings) != 1 || !strings.HasPrefix(warnings[0].String(), `ipvsd.toml:7: name: in a command, "e" means only`) {
		t.Errorf("warnings: %v", warnings)
	}
	for name, want := range map[string]string{
		"a": "a-80 a-443", "a-443": "a-443", "b": "b-53-tcp b-53-sctp b-54-tcp b-54-sctp", "b-53": "b-53-tcp b-53-sctp",
		"c": "c-192.0.2.12 c-192.0.2.13", "d": "d-[2001:db8::1]:1 d-[2001:db8::1]:2", "e": "e", "": "", "192.0.2.10": "",
	} {
		virtuals, err := FindVirtuals(cfg, name)
		var got []string
		for _, v := range virtuals {
			got = append(got, v.Name)
		}
		if strings.Join(got, " ") != want || (err == nil) != (want != "") {
			t.Errorf("%q: %v, %v; want %s", name, got, err, want)
		}
	}
}

func TestWarningsOfTheShortForm(t *testing.T) {
	const pool = "[[pool]]\nname = 'web'\nreal = ['192.0.2.11']\n"
	const virtual = "[[virtual]]\naddress = '192.0.2.10:80,443'\npool = 'web'\n"
	for text, want := range map[string]string{
		pool + "[[vip]]\naddress = '192.0.2.10'":            "1: no virtual service uses this pool",
		"[[pool]]\nname = 'web'\nreal = []\n" + virtual:     "6: pool: it has no real server",
		pool + virtual + "check.type = 'http'":              `4: check: it runs on each port, and type = "http" is wrong for port 443`,
		pool + virtual + "check = {type='http', port=80}":   "",
		pool + virtual + "discover.dns = 'web.example.org'": "",
	} {
		_, warnings := mustParse(t, text)
		if len(warnings) != min(len(want), 1) || !strings.Contains(fmt.Sprint(warnings), want) {
			t.Errorf("%s\ngot %v, want %q", text, warnings, want)
		}
	}
}

// TestPoolCountsForTheLimit: a short file can't make the director run out of memory.
func TestPoolCountsForTheLimit(t *testing.T) {
	text := "[[virtual]]\naddress = '192.0.2.10:1-500'\nprotocol = ['tcp', 'udp']\npool = 'a'\n[[pool]]\nname = 'a'\nreal = ["
	for i := range 201 {
		text += fmt.Sprintf("'10.0.0.%d',", i+1)
	}
	if _, _, err := Parse("f", []byte(text+"]")); !strings.Contains(fmt.Sprint(err),
		"f:1: with this virtual service, the configuration has more than 200,000") {
		t.Error(err)
	}
}

// TestStartKeepsAllPorts: a director starts although a file of a check is missing, and then needs all its virtual services.
func TestStartKeepsAllPorts(t *testing.T) {
	text := "[[virtual]]\naddress = '192.0.2.10:443,8443'\nreal = ['192.0.2.11']\ncheck = { type = 'https', ca_file = '/missing/ca.pem' }"
	cfg, _, err := LoadText("f", []byte(text), nil)
	if problems, _ := err.(Errors); len(problems) != 1 || cfg == nil || len(cfg.Virtuals) != 2 {
		t.Errorf("%v, with %+v", err, cfg)
	}
}

func TestPoolInAnotherFile(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/pool.toml", []byte("[[pool]]\nname = 'b'\nreal = [\n'192.0.2.300']"), 0o644); err != nil {
		t.Fatal(err)
	}
	text := "include = ['pool.toml']\n[[pool]]\nname = 'a'\nreal = []\n[[virtual]]\naddress = '192.0.2.10:80,443'\npool = 'b'"
	_, _, err := ParseText(dir+"/ipvsd.toml", []byte(text))
	if problems, _ := err.(Errors); len(problems) != 1 || filepath.Base(problems[0].File) != "pool.toml" || problems[0].Line != 4 {
		t.Error(err)
	}
}

func TestSentPoolNeedsPrivileges(t *testing.T) {
	sent := "[[pool]]\nname = 'a'\nreal = ['192.0.2.11',\n{ address = '192.0.2.12', check = { type = 'external', command = '/x/run' } }]"
	if problems := NewPrivileges(shortForm(t), []byte(sent)); len(problems) != 1 || problems[0].Line != 4 {
		t.Error(problems)
	}
}

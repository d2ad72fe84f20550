package config

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// servicesOf returns the virtual services of a file with their real servers. The file must have neither errors nor warnings.
func servicesOf(t *testing.T, file string) string {
	t.Helper()
	cfg, warnings := mustParse(t, file)
	if len(warnings) > 0 {
		t.Errorf("%s\nhas warnings: %v", file, warnings)
	}
	var all []string
	for _, v := range cfg.Virtuals {
		all = append(all, v.Name+" ->")
		for _, r := range v.Reals {
			all = append(all, cfg.RealNames.Label(r.Addr))
		}
	}
	return strings.Join(all, " ")
}

// onlyError returns the error of a file that must have one, and no warning.
func onlyError(t *testing.T, file string) string {
	t.Helper()
	_, warnings, err := Parse("f", []byte(file))
	problems, _ := err.(Errors)
	if len(problems) != 1 || len(warnings) > 0 {
		t.Fatalf("%s\nhas not one error, but %v and %v", file, err, warnings)
	}
	return problems[0].Text
}

// TestAdviceGivesWhatWasMeant replaces a mistake by the text that its error advises, and gets what the user meant.
func TestAdviceGivesWhatWasMeant(t *testing.T) {
	const (
		virtual = "[[virtual]]\n%s\nreal = [\"192.0.2.11\"]"
		reals   = "[[virtual]]\naddress = \"192.0.2.10:80\"\n%s"
		pooled  = "[[pool]]\nname = \"web\"\nreal = [\"192.0.2.11\"]\n" + reals
		one     = "192.0.2.10:80 -> 192.0.2.11:80"
		named   = "192.0.2.10:80 -> web1 (192.0.2.11:80)"
		both    = one + " 192.0.2.10:443 -> 192.0.2.11:443"
		three   = "192.0.2.10:8000 -> 192.0.2.11:8000 192.0.2.10:8001 -> 192.0.2.11:8001 192.0.2.10:8002 -> 192.0.2.11:8002"
	)
	advised := regexp.MustCompile(`\[\[[\w.]+\]\]|\w+ = (?:"[^"]*"|\[.*\])`)
	for _, tt := range []struct{ file, mistake, want string }{
		{virtual, `address = ["192.0.2.10:80", "192.0.2.10:443"]`, both},
		{virtual, `address = ["192.0.2.10:80", 443]`, both},
		{virtual, "address = \"192.0.2.10\"\nports = [80, 443]", both},
		{virtual, "address = \"192.0.2.10\"\nport = \"8000-8002\"", three},
		{virtual, "address = \"192.0.2.10\"\nport = 25", "192.0.2.10:25 -> 192.0.2.11:25"},
		{virtual, `address = "192.0.2.10:80 443"`, both},
		{virtual, `address = "192.0.2.10:80; 443"`, both},
		{virtual, `address = "192.0.2.10:80/443"`, both},
		{virtual, `address = "192.0.2.10:80:443"`, both},
		{virtual, `address = "192.0.2.10:80，443"`, both},
		{virtual, `address = "192.0.2.10:80, 192.0.2.10:443"`, both},
		{virtual, `address = "192.0.2.10:8000:8002"`, three},
		{virtual, `address = "192.0.2.10:8000..8002"`, three},
		{virtual, `address = "192.0.2.10:8000–8002"`, three},
		{
			"[[virtual]]\n%s\nreal = [\"2001:db8::11\"]", "address = \"2001:db8::10\"\nports = [25, 587]",
			"[2001:db8::10]:25 -> [2001:db8::11]:25 [2001:db8::10]:587 -> [2001:db8::11]:587",
		},
		{reals, `real = { web1 = "192.0.2.11" }`, named},
		{reals, `real = ["web1=192.0.2.11"]`, named},
		{reals, `real = ["web1:192.0.2.11"]`, named},
		{reals, `real = "web1 192.0.2.11:80"`, named},
		{reals, `pool = "192.0.2.11"`, one},
		{pooled, `real = "web"`, one},
		{pooled, `real = ["web"]`, one},
		{"%s\nreal = [\"192.0.2.11\"]\n[[virtual]]\naddress = \"192.0.2.10:80\"\npool = \"web\"", "[pool.web]", one},
		{"%s\naddress = \"192.0.2.10:80\"\nreal = [\"192.0.2.11\"]", "[[virtual.web]]", "web -> 192.0.2.11:80"},
		{reals + "\naddress = \"192.0.2.11\"", "[virtual.real.web1]", named},
	} {
		t.Run(tt.mistake, func(t *testing.T) {
			text := onlyError(t, fmt.Sprintf(tt.file, tt.mistake))
			advice := strings.Join(advised.FindAllString(text[strings.LastIndex(text, "; "):], -1), "\n")
			if got := servicesOf(t, fmt.Sprintf(tt.file, advice)); got != tt.want {
				t.Errorf("%s\nleads to %s, want %s", text, got, tt.want)
			}
		})
	}
}

// TestAdviceInWords has the mistakes whose cure is more than a line.
func TestAdviceInWords(t *testing.T) {
	const (
		web   = "[[virtual]]\naddress = \"192.0.2.10:80\"\n"
		whole = web + "real = [\"192.0.2.11\"]\n"
	)
	for _, tt := range []struct{ file, want string }{
		{web + `real = ["192.0.2.11:8080,8443"]`, "a real server has one port"},
		{web + `real = [{ address = "192.0.2.11", port = [8080, 8443] }]`, "a real server has one port"},
		{web + `real = [{ address = ["192.0.2.11", "192.0.2.12"] }]`, "write a [[virtual.real]] for each"},
		{web + `real = { address = "192.0.2.11" }`, "put [ ] around"},
		{web + `real = ["fd0o:1::11"]`, "is not an IPv6 address"},
		{web + `pool = ["web", "db"]`, "a virtual service has one pool"},
		{web + `pool = ["192.0.2.11", "192.0.2.12"]`, "write real = [...] instead"},
		{"[[virtual]]\naddress = [\"192.0.2.10:80\", \"192.0.2.9:80\"]\nreal = [\"192.0.2.11\"]", "write a [[virtual]] for each"},
		{whole + "[pool]\nweb = [\"192.0.2.11\"]", `name = "web" and real = [...]`},

		// A key of the same name in an unrelated table means something else.
		{whole + "[webhook]\nurl = \"https://example.org/\"\nheaders = { A = \"b\" }", "put a token into its URL"},
		{whole + "[webhook]\nurl = \"https://example.org/\"\nca_file = \"/ca\"", "the keys there are"},
		{whole + "[virtual.discover]\nfile = \"/list.json\"\nheaders = { A = \"b\" }", "the keys there are"},
		{whole + "[email]\ntimeout = \"1s\"", "the keys there are"},
		{whole + "[http]\nport = 9117", `listen = "127.0.0.1:9117"`},
		{whole + "[check]\nretries = 3", "fall = 3"},
		{whole + "[check]\nretry = 3", "fall = 3"},
		{whole + "[check]\nscheduler = \"rr\"", "it belongs in [[virtual]]"},
		{whole + "[email]\nautoreload = true", "it belongs in [director]"},
	} {
		if got := onlyError(t, tt.file); !strings.Contains(got, tt.want) {
			t.Errorf("%s\nsays %s, want %s", tt.file, got, tt.want)
		}
	}
}

// TestLongName: it is an error, but a director starts with it.
func TestLongName(t *testing.T) {
	for _, length := range []int{MaxName, MaxName + 1} {
		cfg, _, err := Parse("f", fmt.Appendf(nil, "[[virtual]]\nname = %q\naddress = \"192.0.2.10:80\"", strings.Repeat("a", length)))
		if cfg == nil || (err != nil) != (length > MaxName) {
			t.Errorf("%d bytes: has a configuration: %t, error: %v", length, cfg != nil, err)
		}
	}
}

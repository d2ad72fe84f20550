package config

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/BurntSushi/toml"
	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/test/seed"
)

const someKey = "AQIDBAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyA=\n"

// Where a line stands in a file that is otherwise right.
const (
	inVirtual = "[[virtual]]\naddress = \"192.0.2.10:80\"\n%s\n[[virtual.real]]\naddress = \"192.0.2.11\"\n"
	asAddress = "[[virtual]]\n%s\n[[virtual.real]]\naddress = \"192.0.2.11\"\nforward = \"tun\"\ncheck = { port = 80 }\n"
	inReal    = "[[virtual]]\naddress = \"192.0.2.10:80\"\n[[virtual.real]]\naddress = \"192.0.2.11\"\n%s\n"
	inCheck   = inReal + "\x00[virtual.check]\ntype = \"https\"\n"
	inCluster = "[cluster]\nname = \"lb1\"\nlisten = \"192.0.2.3\"\ninsecure = true\n%s\n[[vip]]\naddress = \"192.0.2.10\"\ninterface = \"eth0\"\n"
	inVIP     = "[[vip]]\ninterface = \"eth0\"\n%s\n"
	inHTTP    = "[http]\n%s\n"
	inEmail   = "[email]\n%s\n"
)

func fileWith(place, line string) []byte {
	if before, table, ok := strings.Cut(place, "\x00"); ok {
		return []byte(fmt.Sprintf(before, table+line))
	}
	return []byte(fmt.Sprintf(place, line))
}

func meaning(t *testing.T, text []byte) string {
	t.Helper()
	cfg, warnings, err := Parse("f", text)
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return dump(cfg, warnings)
}

func TestPlainSpellings(t *testing.T) {
	for _, c := range []struct {
		place, clean string
		typed        []string
	}{
		{inVirtual, `forward = "nat"`, []string{`forward = "NAT"`, `forward = "masq"`, `forward = "Masq "`, "forward\u00a0=\u3000'nat'\u200b # B\xfcro \x1b"}},
		{inVirtual, `forward = "dr"`, []string{`forward = "gate"`, `forward = "Route"`, `forward = "-g"`}},
		{inReal, `forward = "tun"`, []string{`forward = "ipip"`, `forward = "Tunnel"`}},
		{inVirtual, `fallback = { address = "192.0.2.9:81", forward = "nat" }`, []string{`fallback = { address = "192.0.2.9:81 ", forward = "masq" }`}},
		{inVirtual, `protocol = "udp"`, []string{`protocol = "UDP"`}},
		{inVirtual, "scheduler = \"sh\"\nscheduler_flags = [\"sh-fallback\", \"sh-port\"]", []string{"scheduler = \"SH\"\nscheduler_flags = \"sh-fallback,SH-PORT\""}},
		{inVirtual, `persistence = "5m"`, []string{`persistence = "5 min"`, `persistence = "5min"`, "persistence = \"5\u00a0Minutes\"", `persistence = "300 S"`}},
		{inVirtual, `persistence = "25h30m"`, []string{`persistence = "1d 1h 30m"`, `persistence = "25.5 hours"`}},
		{inVirtual, "persistence = \"5m\"\npersistence_netmask = 24", []string{"persistence = \"5m\"\npersistence_netmask = \"/24\""}},
		{inVirtual, `quiescent = false`, []string{`quiescent = "no"`, `quiescent = "False"`, `quiescent = 0`}},
		{inVirtual, "forward = \"nat\"\nsnat = true", []string{"forward = \"nat\"\nsnat = \"yes\""}},
		{inVirtual, `check = { type = "pop" }`, []string{`check = { type = "POP3" }`}},
		{inReal, `weight = 10`, []string{`weight = "10"`, `weight = 10.0`, `weight = " 010"`}},
		{inCheck, `min_tls = "1.0"`, []string{`min_tls = 1.0`, `min_tls = "TLSv1"`}},
		{inCheck, `interval = "6500ms"`, []string{`interval = "6500 msec"`, `interval = "6.5 secs"`}},
		{asAddress, `address = "192.0.2.10:80"`, []string{"address = \" 192.0.2.10:80\u00a0\"", "address = \"192.0.2.10:80\u200b\""}},
		{asAddress, "fwmark = 16\nfamily = \"ipv4\"", []string{"fwmark = \"0x10\"\nfamily = \"inet\"", "fwmark = \"16\"\nfamily = \"IPv4\""}},
		{inCluster, `join = ["192.0.2.4", "192.0.2.5"]`, []string{`join = "192.0.2.4, 192.0.2.5"`}},
		{inCluster, "join = [\"192.0.2.4\"]\nprofile = \"fast\"", []string{"join = \"192.0.2.4\"\nprofile = \"Fast\""}},
		{inEmail, `to = ["a@example.org", "b@example.org"]`, []string{`to = "a@example.org,b@example.org"`}},
		{inEmail, `to = ["a@example.org", "b@example.org"]`, []string{`to = "a@example.org; b@example.org"`}},
		{inReal, "forward = \"nat\"\nweight = 5", []string{"forward = \"ＮＡＴ\"\nweight = \"５\""}},
		{inCheck, `status = "200-204,301"`, []string{`status = "200 – 204 301"`, `status = "200-204, 301"`}},
		{inCheck, `min_tls = "1.2"`, []string{`min_tls = "TLS 1.2"`, `min_tls = "tls1.2"`, `min_tls = "TLSv1.2"`}},
		{inCheck, "method = \"HEAD\"\nvirtualhost = \"a.example\"", []string{"method = \" head\"\nvirtualhost = \"a.example\u00a0\""}},
		{inVirtual, `check = { type = "http" }`, []string{`check = { type = "HTTP_GET" }`}},
		{inVIP, `address = "192.0.2.10/24"`, []string{`address = "192.0.2.10 / 24"`, `address = "192.0.2.10/255.255.255.0"`}},
		{inEmail, `to = ["Ops Team <a@example.org>"]`, []string{`to = "Ops Team <a@example.org>"`}},
	} {
		want := meaning(t, fileWith(c.place, c.clean))
		for _, typed := range c.typed {
			if diff := cmp.Diff(want, meaning(t, fileWith(c.place, typed))); diff != "" {
				t.Errorf("%q (-clean +typed):\n%s", typed, diff)
			}
		}
	}
}

func TestCommentsInEveryLanguage(t *testing.T) {
	for _, comment := range []string{"本番\u3000サーバー", "prix\u00a0: 5", "می\u200cخواهم", "👩\u200d💻", strings.Repeat("語", 300), "a # b"} {
		cfg, _, err := Parse("f", fileWith(inVirtual, `comment = "`+comment+`"`))
		if err != nil || cfg.Virtuals[0].Comment != comment {
			t.Errorf("%q: %v", comment, err)
		}
	}
}

func TestNamesInEveryLanguage(t *testing.T) {
	for typed, want := range map[string]string{"本番\u3000東京": "", "می\u200cخواهم": "", "👩\u200d💻": "", "web\u00a01": "web 1"} {
		cfg, _, err := Parse("f", fileWith(inVirtual, `name = "`+typed+`"`))
		if want == "" {
			want = typed
		}
		if err != nil || cfg.Virtuals[0].Name != want {
			t.Errorf("%q: %v", typed, err)
		}
	}
}

// advice finds the line that a message tells the user to write.
var advice = regexp.MustCompile(`write (\w+ = (?:"(?:[^"\\]|\\.)*"|'[^']*'|\[[^\]]*\]|\{[^}]*\}|\w+))`)

func TestMessagesNameTheCause(t *testing.T) {
	for _, c := range []struct{ place, line, want string }{
		{inCheck, `receive = “Test Page”`, `typographic quotes; write receive = "Test Page"`},
		{inCheck, `receive = "It’s up”`, `typographic quotes; write receive = "It’s up"`},
		{inCluster, `join = [‘192.0.2.4’]`, `typographic quotes; write join = ["192.0.2.4"]`},
		{inCheck, `include = ["conf.d/*.toml"]`, "move include above the first table"},
		{inCheck, `interval = "60"`, `write interval = "60s"`},
		{inCheck, `interval = "5 months"`, "is not a duration"},
		{inCheck, `interval = "1,5s"`, `"1.5s"`},
		{inCheck, `receive = 200`, `write receive = "200"`},
		{inCheck, `headers = { "X\u001b[2J" = 1 }`, `"X\x1b[2J" is not the name of a header`},
		{asAddress, `address = ":80"`, "the address before the : is missing"},
		{asAddress, `address = "*:80"`, "the address before the : is missing"},
		{asAddress, `address = "192.0.2.10 80"`, `write "192.0.2.10:80"`},
		{asAddress, `address = "192.0.2.10：80"`, `write "192.0.2.10:80"`},
		{asAddress, "address = \"192.0.2.\u200b10:80\"", `write "192.0.2.10:80"`},
		{asAddress, `address = "http://192.0.2.10:80/"`, `write "192.0.2.10:80"`},
		{asAddress, `address = "192.0.2.10:80, 192.0.2.12:80"`, "several addresses"},
		{asAddress, `address = "192.0.2.10 192.0.2.12"`, "several addresses"},
		{asAddress, `address = "2001:db8::10:80"`, `write address = "[2001:db8::10]:80"`},
		{asAddress, `address = "192.0.2.10"`, `write address = "192.0.2.10:80"`},
		{inVirtual, `scheduler = "roundrobin"`, `write scheduler = "rr"`},
		{inVirtual, `scheduler = "least_conn"`, `write scheduler = "lc"`},
		{inVirtual, `scheduler = "Source"`, `write scheduler = "sh"`},
		{inVirtual, `scheduler = "maglev"`, `write scheduler = "mh"`},
		{inCheck, `receive = 1.10`, "put it in quotes"},
		{inCheck, `status = "2xx"`, `write "200-299"`},
		{inReal, `weight = 30%`, `write weight = "30%"`},
		{inVirtual, `forward = "日本語"`, "write one of"},
		{inVirtual, "scheduler = `rr`", `write scheduler = "rr"`},
		{inVirtual, `scheduler => "rr"; // as before`, `write scheduler = "rr"`},
		{inVirtual, `; scheduler = "rr"`, "a comment begins with #"},
		{inVirtual, "```", "Markdown"},
		{inVirtual, `fallback = "192.0.2.9:81 masq"`, `write fallback = { address = "192.0.2.9:81", forward = "nat" }`},
		{inCluster, `join = [192.0.2.4, 192.0.2.5]`, `write join = ["192.0.2.4", "192.0.2.5"]`},
		{inEmail, `starttls = true`, `write starttls = "always"`},
		{inEmail, `smtp = 2525`, `write smtp = "localhost:2525"`},
		{inHTTP, `listen = 9117`, `write listen = "127.0.0.1:9117"`},
	} {
		_, _, err := Parse("f", fileWith(c.place, c.line))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %s", c.line, err, c.want)
		} else if m := advice.FindStringSubmatch(err.Error()); m != nil {
			meaning(t, fileWith(c.place, m[1]))
		}
	}
	if got := meaning(t, fileWith(inCheck, `receive = "“Test Page”"`)); !strings.Contains(got, `write receive = "Test Page"`) {
		t.Errorf("no warning about typographic quotes in a pattern:\n%s", got)
	}
	const six = "[[virtual]]\naddress = \"[2001:db8::10]:80\"\n[[virtual.real]]\naddress = \"2001:db8::11:80\"\n"
	if got := meaning(t, []byte(six)); !strings.Contains(got, `if it is the port, write "[2001:db8::11]:80"`) {
		t.Errorf("no warning about a real server's port without brackets:\n%s", got)
	}
}

func validFiles(t *testing.T) (texts []string) {
	good, _ := filepath.Glob("testdata/good/*.toml")
	examples, _ := filepath.Glob("../../deploy/examples/*.toml")
	for _, file := range append(good, examples...) {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, string(data))
	}
	return texts
}

var simpleLine = regexp.MustCompile(`^(\s*)(\w+) = ("[^"\\]*"|\d+|true|false|\["[^"\\]*"\])\s*(#.*)?$`)

// retype writes one line of a valid file as somebody else would. cause is the word that an error may have instead of the same meaning.
func retype(random *rand.Rand, line string) (typed, cause string) {
	m := simpleLine.FindStringSubmatch(line)
	if m == nil {
		return line, ""
	}
	indent, key, value, space := m[1], m[2], m[3], " "
	_, isWord := wordKeys[key]
	switch how := random.IntN(300); {
	case how == 0 && value[0] == '"':
		value, cause = "“"+strings.Trim(value, `"`)+"”", "typographic"
	case how < 30:
		indent, space = "\u00a0\u00a0", "\u00a0"
	case how < 60:
		value += " # Gr\xfc\xdfe, \"Büro\" 'x"
	case how > 200:
	case isWord || key == "profile" || key == "quorum":
		value = strings.ToUpper(value)
	case typeOf(key) == "number" || typeOf(key) == "boolean":
		value = `"` + strings.Trim(value, `"`) + `"`
	case typeOf(key) == "duration":
		value = regexp.MustCompile(`^("\d+)m"`).ReplaceAllString(value, `$1 min"`)
		value = regexp.MustCompile(`^("\d+)s"`).ReplaceAllString(value, `$1 Seconds"`)
	case typeOf(key) == "list of text":
		value = strings.Trim(value, "[]")
	}
	return indent + key + space + "=" + space + value, cause
}

// TestSpellingAndEncoding types and saves valid files in other ways. They mean the same, or the error names the cause.
func TestSpellingAndEncoding(t *testing.T) {
	same := 0
	for n, text := range validFiles(t) {
		want, text := meaning(t, []byte(text)), strings.ReplaceAll(text, "\r\n", "\n")
		for seed := range seed.Series(12) {
			random, causes := rand.New(rand.NewPCG(seed, uint64(n))), ""
			lines := strings.Split(text, "\n")
			for i := range lines {
				var cause string
				lines[i], cause = retype(random, lines[i])
				causes += cause
			}
			typed := strings.Join(lines, []string{"\n", "\r\n"}[random.IntN(2)]) + []string{"", "\n\n\n", "\r\n\u00a0\r\n"}[random.IntN(3)]
			saved := []byte([]string{"", "\ufeff"}[random.IntN(2)] + typed)
			if random.IntN(12) == 0 {
				saved, causes = nil, "UTF-16"
				for _, unit := range utf16.Encode([]rune("\ufeff" + typed)) {
					saved = append(saved, byte(unit), byte(unit>>8))
				}
			}
			cfg, warnings, err := Parse("f", saved)
			switch {
			case err == nil && dump(cfg, warnings) == want:
				same++
			case err == nil:
				t.Errorf("seed %d (-clean +typed):\n%s", seed, cmp.Diff(want, dump(cfg, warnings)))
			case causes == "" || !strings.Contains(err.Error(), causes[:6]):
				t.Errorf("seed %d: the error doesn't name the cause %q: %v", seed, causes, err)
			}
		}
	}
	if same < 100 {
		t.Errorf("only %d files were accepted", same)
	}
}

// FuzzWithoutInvisibles: valid TOML keeps its meaning and its lines.
func FuzzWithoutInvisibles(f *testing.F) {
	for _, seed := range []string{"a = \"#\\\"\u00a0\" # x", "a = '''\n#\u200b''''\nb = 'c\\' # '", "a = \"\"\"\\\"\"\"#\"\"\"\"\" #\"\n\"#\" = ''"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		plain := withoutInvisibles(text)
		if strings.Count(plain, "\n") != strings.Count(text, "\n") {
			t.Fatalf("%q has other lines than %q", plain, text)
		}
		var want, got map[string]any
		if _, tooDeep := indexFrom(text, 1); tooDeep > 0 || strings.HasPrefix(text, "\xff\xfe") || strings.HasPrefix(text, "\xfe\xff") {
			return
		}
		if _, err := toml.Decode(text, &want); err == nil {
			if _, err := toml.Decode(plain, &got); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%q became %q: %v", text, plain, err)
			}
		}
	})
}

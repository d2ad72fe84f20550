package ldirectord

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/test/seed"
)

func loadText(text string) (*config.Config, []config.Warning, error) {
	return Loader{lookups: new(testOptions())}.LoadText("x.cf", []byte(text))
}

func loaded(t *testing.T, text string) *config.Config {
	t.Helper()
	cfg, _, err := loadText(text)
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return cfg
}

const web = "# web\nvirtual=192.0.2.1:80\n\treal=10.0.0.1:80 gate\n"

func TestLoadLeavesTheMachineAlone(t *testing.T) {
	cfg := loaded(t, web)
	if !bool(cfg.Director.LeaveAddresses) || cfg.Sysctl.Manage || cfg.HTTP.Listen != "" || !cfg.Director.CleanStop || cfg.Director.AutoReload {
		t.Errorf("%+v, %+v, %+v", cfg.Director, cfg.Sysctl, cfg.HTTP)
	}
	if v := cfg.Virtuals[0]; cfg.File != "x.cf" || string(cfg.Text) != web || v.Line != 2 || v.Reals[0].Line != 3 {
		t.Errorf("%s: lines %d and %d of %q", cfg.File, v.Line, v.Reals[0].Line, cfg.Text)
	}
}

// TestLoadKeepsDefaults: unlike an import, a director with the old file removes a server that is down, as ldirectord does.
func TestLoadKeepsDefaults(t *testing.T) {
	if v := loaded(t, web).Virtuals[0]; v.Quiescent || v.QuiescentDefault {
		t.Errorf("quiescent is %t, by default: %t; want it written as false", v.Quiescent, v.QuiescentDefault)
	}
}

func TestLoadRADIUSLogin(t *testing.T) {
	cfg := loaded(t, web+"\tservice=radius\n\tlogin=\"a\"\n\tpasswd=\"b\"\n\tsecret=\"c\"\n")
	if !cfg.Virtuals[0].Reals[0].Check.UnsignedFirst {
		t.Error("the check begins with a Message-Authenticator")
	}
}

func TestLoadRefuses(t *testing.T) {
	for more, want := range map[string]string{
		"\tweight=3\n":                                       "x.cf:4: this is not a directive",
		"\n\tscheduler=rr\n":                                 "indentation; write scheduler=… after 4 spaces",
		"autoreload=yes # on\n":                              "write autoreload=yes and nothing after it",
		"\trequest=/a\n":                                     `write request="/a" and nothing after it`,
		"\tpasswd=\"a#b\"\n":                                 "a # begins a comment, also in quotes",
		"\treal=nowhere:80 gate\n":                           "x.cf:4: nowhere can't be resolved",
		"\treal=10.0.0.2:80 nat\n":                           "Did you mean 10.0.0.2:80 masq 1?",
		"\treceive=\"(?!error)\"\n":                          "x.cf:4: receive: ipvsd's regular expressions (RE2) don't support it",
		"\treal=10.0.0.2 gate \"a\",\"(a)\\1\"\n":            "x.cf:4: receive: ipvsd's regular expressions",
		"\thttpmethod=HEAD\n\treceive=\"a\"\n":               "x.cf:4: httpmethod: the answer to HEAD has no body",
		"\tservice=dns\n":                                    "x.cf:2: ldirectord's check of dns can't succeed without request",
		"\tservice=http_proxy\n":                             "x.cf:2: the check of http_proxy needs a whole URL",
		"\tservice=imap\n\tlogin=\"a\"\n":                    "x.cf:5: login: it needs passwd",
		"\tscheduler=fair\n":                                 `x.cf:4: scheduler: "fair" is not one of`,
		"\treal=224.0.0.1 gate\n":                            "x.cf:4: address: ",
		"virtual=192.0.2.1:http\n\tservice=http\n":           "x.cf:4: address: 192.0.2.1:80/tcp is already the virtual service in line 2",
		"\tchecktype=external\n\tcheckcommand=/none\n":       "x.cf:5: checkcommand: the check can't be run",
		"\tchecktype=external\n\tcheckcommand=true -x\n":     "x.cf:5: checkcommand: ldirectord reads the whole value as the path",
		"\tservice=oracle\n\tlogin=\"a\"\n\trequest=\"b\"\n": "x.cf:2: ldirectord logs in to Oracle",
	} {
		cfg, _, err := loadText(web + more)
		if _, ok := errors.AsType[config.Errors](err); !ok || cfg != nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", more, err, want)
		}
		// With Starting, the loader reports the same errors. It also returns a configuration if ldirectord accepts the file.
		cfg, _, err = Loader{Starting: true, lookups: new(testOptions())}.LoadText("x.cf", []byte(web+more))
		_, accepted := Accepts(convert.File{Name: "x", Data: []byte(web + more)}, testOptions())
		if !strings.Contains(fmt.Sprint(err), want) || accepted != (cfg != nil) || accepted && len(cfg.Virtuals[0].Reals) == 0 {
			t.Errorf("%q at a start: %v, with a configuration: %t", more, err, cfg != nil)
		}
	}
}

func TestLoadChecks(t *testing.T) {
	for _, c := range []struct {
		lines string
		right func(s checker.Spec) bool
	}{
		{"real=web01:8080 gate", func(s checker.Spec) bool { return s.Target.String() == "10.0.0.11:8080" }},
		{"real=my_web01 gate", func(s checker.Spec) bool { return s.Target.String() == "10.0.0.11:80" }},
		{`real=web01 gate "a", "b"`, func(s checker.Spec) bool { return s.Request == "/a" && s.Receive == "b" }},
		{`real=web01 gate "/a", "b"`, func(s checker.Spec) bool { return s.Request == "/" && s.Receive == "" }},
		{"service=pops", func(s checker.Spec) bool { return s.Insecure && !s.AnyName }},
		{"service=ftp\n\trequest=\"a\"\n\treceive=\"b\"", func(s checker.Spec) bool { return s.Request == "/a" }},
		{"service=pgsql\n\tlogin=\"a\"\n\trequest=\"b\"", func(s checker.Spec) bool { return s.StartTLS && s.Insecure }},
		{"protocol=udp\n\tchecktype=connect\n\tcheckcount=3", func(s checker.Spec) bool { return s.Timeout.Seconds() == 15 }},
		{"checktype=external", func(s checker.Spec) bool { return s.Queue == "all" }},
		{"checktype=external\nfork=yes", func(s checker.Spec) bool { return s.Queue == "192.0.2.1-80" }},
		{`real=web01 gate "http://web02:81/a?b","c"`, func(s checker.Spec) bool {
			return s.Target.String() == "10.0.0.12:81" && s.Request == "/a?b" && s.VirtualHost == "10.0.0.11"
		}},
		{"service=https", func(s checker.Spec) bool { return s.AnyName && !s.Insecure }},
		{"service=simpletcp\n\tprotocol=udp\n\trequest=\"a\\n\"\n\treceive=\"b\"", func(s checker.Spec) bool {
			return s.Type == checker.UDP && s.Send == "a\n" && s.Expect == "b" && s.Target.Port() == 80
		}},
		{"service=simpletcp\n\tprotocol=udp\n\trequest=\"a\"", func(s checker.Spec) bool { return s.Expect == "." }},
		{"service=ldaps", func(s checker.Spec) bool { return s.Insecure }},
		{`receive="\xc3\xbc \\xfc"`, func(s checker.Spec) bool { return s.Receive == `ü \\xfc` }},
		{"receive=\"Gr\xfc\\xdfe\"", func(s checker.Spec) bool { return s.Receive == "Grüße" }},
		{"receive=\"\xd5\xfd\xb3\xa3\"", func(s checker.Spec) bool { return s.Receive == "Õý³£" }},                     // GBK
		{"receive=\"\x90\xb3\x8f\xed\xa0\"", func(s checker.Spec) bool { return s.Receive == "\u0090³\u008fí\u00a0" }}, // Shift JIS
		{"request=\"/\xfc\"", func(s checker.Spec) bool { return s.Request == "/%FC" }},
		{"service=pop\n\tlogin=\"a\"\n\tpasswd=\"\xfc\u00a0\"", func(s checker.Spec) bool { return s.Password == "\xfc\u00a0" }},
		{"checktype=external\n\tcheckport=9\n\treal=web01:81 gate", func(s checker.Spec) bool { return s.RPort == 81 && s.VPort == 80 }},
		{"checktype=external\n\treal=web01 gate", func(s checker.Spec) bool { return s.RPort == 0 }},
	} {
		reals := loaded(t, web+"\t"+c.lines+"\n").Virtuals[0].Reals
		if s := reals[len(reals)-1].FirstCheck().Spec; !c.right(s) {
			t.Errorf("%q: %+v", c.lines, s)
		}
	}
}

// TestLoadSecrets: the checks have the password, also those of a server that is added later, and nothing prints it.
func TestLoadSecrets(t *testing.T) {
	const file = web + "\tservice=radius\n\tlogin=\"a\"\n\tpasswd=\"hush one\"\n\tsecret=\"hush two\"\n"
	cfg := loaded(t, file)
	added := config.RealChange{Addr: netip.MustParseAddrPort("10.0.0.2:80"), Weight: 1}
	added.Service = cfg.Virtuals[0].Service.ServiceKey
	cfg, refused := cfg.WithReals([]config.RealChange{added})
	if len(refused) > 0 || len(cfg.Virtuals[0].Reals) != 2 {
		t.Fatal(refused)
	}
	for _, r := range cfg.Virtuals[0].Reals {
		if s := r.Check; s.Password != "hush one" || s.Secret != "hush two" || len(s.ValidateFiles()) > 0 {
			t.Errorf("%+v: %v", s, s.ValidateFiles())
		}
	}
	asJSON, _ := json.Marshal(cfg.Virtuals)
	changes := config.Diff(loaded(t, file), loaded(t, strings.Replace(file, "one", "three", 1)))
	spec := *cfg.Virtuals[0].Reals[0].Check
	if shown := fmt.Sprintf("%s %v %#v %s", asJSON, spec, spec, changes); strings.Contains(shown, "hush") || len(changes) == 0 {
		t.Error(shown)
	}
}

func TestLoadSettings(t *testing.T) {
	cfg := loaded(t, "cleanstop=no\nlogfile=\"local0\"\nsupervised\nexecute=\"a.cf\"\nexecute=b.cf\ncallback=\"/bin/true\"\n"+web+
		"\tchecktype=connect\n\tmonitorfile=\"/m\"\nvirtual=5\n\tcleanstop=yes\n")
	s, key := cfg.Ldirectord, cfg.Virtuals[0].Service.ServiceKey
	if got := fmt.Sprint(s.LogFile, s.LogLine, s.Supervised, s.Execute, cfg.Traits.Callback); got != "local02 true [a.cf b.cf]/bin/true" {
		t.Error(got)
	}
	if m := s.Monitors[table.Pair{Service: key, Real: cfg.Virtuals[0].Reals[0].Addr}]; m != (config.Monitor{
		File: "/m", Line: 11, ID: "connect tcp 10.0.0.1 80 1 gate / ",
	}) {
		t.Errorf("%+v", m)
	}
	if !cfg.Director.CleanStop || !cfg.StaysAtStop(key) || cfg.StaysAtStop(cfg.Virtuals[1].Service.ServiceKey) {
		t.Errorf("clean stop %t, except for %v", cfg.Director.CleanStop, cfg.Traits.StayAtStop)
	}
}

// TestLoadWithoutNameServer: a reload, during which the director can't stop, waits for one timeout only.
func TestLoadWithoutNameServer(t *testing.T) {
	asked := 0
	silent := convert.Options{Host: func(string, bool) (netip.Addr, error) {
		asked++
		return netip.Addr{}, &net.DNSError{IsTimeout: true}
	}}
	_, _, err := Loader{lookups: &silent}.LoadText("x.cf", []byte(web+"\treal=a gate\n\treal=b gate\n"))
	if asked != 1 || !strings.HasPrefix(fmt.Sprint(err), "x.cf:4: a can't be resolved to an IPv4 address, because the name server") {
		t.Errorf("%d lookups, %v", asked, err)
	}
}

func TestCheckWithoutNames(t *testing.T) {
	const names = "execute=a\nvirtual=a.invalid:80\n\treal=10.0.0.9->c.invalid gate\nvirtual=b.invalid:80\n\tfallback=d.invalid\n"
	if _, err := Check("x", []byte(names), false); err != nil {
		t.Error(err)
	}
	if s, err := Check("x", []byte(names+"nonsense\n"), false); err == nil || !strings.HasPrefix(err.Error(), "x:6: ") || len(s.Execute) != 1 {
		t.Errorf("%+v, %v", s, err)
	}
}

func TestIsFile(t *testing.T) {
	for _, c := range []struct {
		path, text string
		is         bool
	}{
		{"a.cf", "", true},
		{"a.toml", web, false},
		{"web", web, true},
		{"web", "[director]\nautoreload = true\n", false},
		{"web", "", false},
	} {
		if IsFile(c.path, []byte(c.text)) != c.is {
			t.Errorf("%+v", c)
		}
	}
}

// TestLoadGenerated: what ldirectord rejects is refused, and each message has a line of the file and no word about an import.
func TestLoadGenerated(t *testing.T) {
	started := 0
	for n := range uint64(400) {
		data := generated(rand.New(rand.NewPCG(seed.Or(9), n)), float64(n%4)/50)
		cfg, messages, err := Loader{OtherMachine: true, lookups: new(testOptions())}.LoadText("x.cf", data)
		if _, accepts := Accepts(convert.File{Name: "x", Data: data}, testOptions()); (cfg == nil) != (err != nil) || !accepts && err == nil {
			t.Fatalf("file %d: ldirectord accepts it: %t; %v\n%s", n, accepts, err, data)
		} else if err == nil {
			started++
		}
		if _, accepts := Accepts(convert.File{Name: "x", Data: data}, testOptions()); accepts && cfg == nil {
			if cfg, _, err := (Loader{Starting: true, lookups: new(testOptions())}).LoadText("x.cf", data); cfg == nil {
				t.Errorf("file %d doesn't start: %v\n%s", n, err, data)
			}
		}
		problems, _ := errors.AsType[config.Errors](err)
		for _, m := range append(messages, problems...) {
			wrongLine := m.Line > strings.Count(string(data), "\n")+1 || m.Line == 0 && !strings.Contains(m.Text, "nothing to do")
			if wrongLine || strings.Contains(m.Text, "output") || strings.Contains(m.Text, "%!") || strings.Contains(m.Text, "[virtual") {
				t.Fatalf("file %d: %s\n%s", n, m, data)
			}
		}
	}
	if started < 50 {
		t.Errorf("only %d files start", started)
	}
}

func TestCommentsAndNamesInEveryLanguage(t *testing.T) {
	const name = "می\u200cخواهم"
	comment := "本番\u3000" + strings.Repeat("語", 200)
	v := loaded(t, web+"\tcomment=\""+comment+"\"\n\tservicename="+name+"\n").Virtuals[0]
	if v.Comment != comment || v.Name != name {
		t.Errorf("name %q, comment %q", v.Name, v.Comment)
	}
}

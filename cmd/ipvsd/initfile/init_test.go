package initfile

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
)

// newFarm returns a farm on a machine with the addresses 192.168.0.103 and fd00::103, on which the service reads its file.
func newFarm() *farm {
	return &farm{
		paths: farmPaths{file: config.DefaultFile, key: "/etc/ipvsd/cluster.key", service: config.DefaultFile},
		machine: vip.KernelState{
			Links: []vip.Link{{Name: "eth0", Up: true}},
			Held: []vip.Held{
				{Interface: "eth0", Addr: netip.MustParsePrefix("192.168.0.103/24")},
				{Interface: "eth0", Addr: netip.MustParsePrefix("fd00::103/64")},
				{Interface: "eth0", Addr: netip.MustParsePrefix("192.168.0.106/32"), Managed: true},
				{Interface: "lo", Addr: netip.MustParsePrefix("192.168.0.106/32"), Loopback: true},
			},
			Defaults: []vip.Default{{Interface: "eth0", Gateway: netip.MustParseAddr("192.168.0.1")}},
		},
	}
}

// answer runs the interview with these flags, which "|" separates, and this input.
func (f *farm) answer(flags, input string) (said string, err error) {
	given := map[string][]string{}
	for flag := range strings.SplitSeq(flags, "|") {
		if name, value, ok := strings.Cut(flag, "="); ok {
			given[name] = append(given[name], value)
		}
	}
	var out bytes.Buffer
	err = Options{Flags: given, Stdin: strings.NewReader(input), Stderr: &out}.interview(context.Background(), f)
	return out.String(), err
}

// summary returns what a director reads in the file.
func (f *farm) summary(t *testing.T) string {
	t.Helper()
	cfg, warnings, err := config.Parse("f", f.text())
	if err != nil || len(warnings) > 0 || cfg.Note != nil {
		t.Fatalf("%v %v\n%s", err, warnings, f.text())
	}
	var parts []string
	for _, v := range cfg.Virtuals {
		text := fmt.Sprint(v.Name, " ", v.Service.Addr, " ", v.Reals[0].Check.Type)
		for _, r := range v.Reals {
			text += " " + config.RealLabel(cfg.RealNames.Of(r.Addr), r.Addr.Addr().String())
		}
		parts = append(parts, text)
	}
	if cfg.Cluster != nil {
		parts = append(parts, fmt.Sprint(cfg.Cluster.Join))
	}
	return strings.ReplaceAll(strings.Join(parts, "; "), "192.168.0", "")
}

func TestInitRecommendsCheck(t *testing.T) {
	for port, want := range map[uint16]string{25: `"smtp"`, 53: `"dns"`, 993: `"imaps"`, 5432: `"pgsql"`, 6379: `"redis"`, 9999: "docs/"} {
		if got := betterCheck(port); !strings.HasPrefix(got, want) {
			t.Errorf("port %d: %s, want %s", port, got, want)
		}
	}
}

func TestInitChoosesScheduler(t *testing.T) {
	for _, tt := range []struct{ port, join, want string }{
		{port: "80", want: "wrr"},
		{port: "443", want: "wrr"},
		{port: "8080", want: "wrr"},
		{port: "5432", want: "wlc"},
		{port: "80", join: "192.168.0.104", want: "mh"},
	} {
		f := newFarm()
		if _, err := f.answer("vip=192.168.0.105:"+tt.port+"|real=192.168.0.101|join="+tt.join, ""); err != nil {
			t.Fatal(err)
		}
		cfg, _, err := config.Parse("f", f.text())
		if err != nil {
			t.Fatal(err)
		}
		if got := cfg.Virtuals[0].Service.Scheduler; got != tt.want {
			t.Errorf("port %s, join %q: got %s, want %s", tt.port, tt.join, got, tt.want)
		}
	}
}

func TestInitAnswers(t *testing.T) {
	const web, pair = "vip=N.105:80|real=N.101", "; [.103:7946 .104:7946]"
	for _, tt := range []struct{ flags, input, file, said string }{
		{flags: "vip=N.105:80|real=N.101,N.102|join=N.103,N.104", file: "web .105:80 http .101 .102" + pair},
		{flags: "vip= N.105:80 |real=N.101, N.102,|real=N.101:80;N.107|join=", file: "web .105:80 http .101 .102 .107"},
		{flags: "vip=N.105|real=N.101", file: "web .105:80 http .101", said: "no port, so the virtual service is N.105:80"},
		{flags: "vip=N.105:5432|real=db1=N.101,N.102", file: "port-5432 .105:5432 connect db1 (.101) .102"}, // without a note about tcp_timeout
		{flags: "vip=N.105:22|real=N.101", file: "port-22 .105:22 connect .101"},
		{flags: "vip=N.105:3306|real=N.101", file: "port-3306 .105:3306 mysql .101"},
		{flags: "vip=N.105:53|real=N.101", file: "dns-udp .105:53 udp .101; dns-tcp .105:53 udp .101"},
		{flags: "vip=N.105:80|real=a=N.101,a=N.102", said: "a is the name of N.101 and of N.102"},
		{flags: "vip=N.105:80|real=a=N.101,b=N.101", said: "N.101 has two names"},
		{flags: "vip=N.105:80|real=N.101=a", said: "for an address"},
		{flags: "vip=N.105:80|real=a = N.101", said: "is a name"},
		{flags: "vip=N.105 443|real=N.101", file: "web-tls .105:443 https .101"},
		{
			flags: "vip=N.105:80,25|vip=N.105:80,8080|real=N.101",
			file:  "web .105:80 http .101; port-25 .105:25 connect .101; web-2 .105:8080 http .101",
		},
		{flags: "vip=[FD00::105]:80,N.105:80|real=[fd00::101],N.101", file: "web [fd00::105]:80 http fd00::101; web-2 .105:80 http .101"},
		{flags: "vip=N.106:80|real=N.103,N.104|join=N.104", file: "web .106:80 http .103 .104" + pair}, // a VIP that is here already
		{flags: web + "|join=N.103|join=N.104,N.104:7946", file: "web .105:80 http .101" + pair},
		{flags: web + "|join=[fd00::104]:99", file: "web .105:80 http .101; [[fd00::103]:99 [fd00::104]:99]"},
		{flags: "vip=N.103:80|real=N.101", file: "web .103:80 http .101", said: "this machine's own address"},
		{flags: "vip=N.1:80|real=N.101", file: "web .1:80 http .101", said: "gateway"},
		{flags: "vip=10.0.0.1:80|real=N.101", file: "web 10.0.0.1:80 http .101", said: "in no subnet of this machine, which has N.103/24"},
		{flags: "vip=[fd01::1]:80|real=fd00::101", file: "web [fd01::1]:80 http fd00::101", said: "there is no default route"},
		{flags: "vip=N.105:80|real=N.101,10.0.0.1", file: "web .105:80 http .101 10.0.0.1", said: "has 10.0.0.1. Direct routing"},

		{input: "\ufeffN.105:80\r\nN.101 N.102\r\nN.104", file: "web .105:80 http .101 .102" + pair, said: "such as N.X:80"},
		{input: "\nwww\nN.105:80\nN.105\nN.101\nN.103\nNo\n", file: "web .105:80 http .101", said: "N.103 is this machine"},
		{flags: "real=N.101", input: "N.105:80\n\n", file: "web .105:80 http .101", said: "second director"},
		{input: "N.105:80\nN.101\n", said: "no answer for --join: the input has ended"},
		{input: strings.Repeat("x", 1<<20), said: "no answer for --vip"},

		{flags: "vip=|real=N.101", said: "--vip: an address is needed"},
		{flags: "vip=80|real=N.101", said: "80 is a number"},
		{flags: "vip=N.105:0|real=N.101", said: "a port from 1 to 65535"},
		{flags: "vip=N.105,70000|real=N.101", said: "1 to 65535"},
		{flags: "vip=N.255:80|real=N.101", said: "broadcast address"},
		{flags: "vip=[fe80::1]:80|real=fd00::101", said: "link-local"},
		{flags: "vip=N.105:80|real=", said: "--real: N.105 needs a real server"},
		{flags: web + ",102", said: "102 is a number"},
		{flags: web + ":8080", said: "direct routing can't change the port"},
		{flags: web + ",fd00::101", said: "different IP versions"},
		{flags: web + "|vip=fd00::105", said: "fd00::105 needs a real server"},
		{flags: web + "|join=N.103,N.105", said: "--join: N.105 is a VIP"},
		{flags: web + "|join=N.103,fd00::104", said: "different address families"},
		{flags: web + "|join=N.104,N.107", said: "with one of this machine, which has N.103/24"},
		{flags: web + "|join=10.0.0.4", said: "with one of this machine"},
	} {
		full := strings.NewReplacer("N.", "192.168.0.").Replace
		f := newFarm()
		said, err := f.answer(full(tt.flags), full(tt.input))
		got := ""
		if err == nil {
			got = f.summary(t)
		} else {
			said = err.Error()
		}
		if got != tt.file || !strings.Contains(said, full(tt.said)) || tt.said == "" && said != "" {
			t.Errorf("%s %.80q:\ngot  %s\nwant %s\nsaid %s\nwant %s", tt.flags, tt.input, got, tt.file, said, tt.said)
		}
	}
}

// TestExamplesHaveTheCheckOfInit: whichever file users begin with, a real server is down by the same rule.
func TestExamplesHaveTheCheckOfInit(t *testing.T) {
	checkOf := func(name string, text []byte) config.Check {
		cfg, _, err := config.Parse(name, text)
		if err != nil {
			t.Fatal(err)
		}
		check := cfg.Virtuals[0].Reals[0].FirstCheck()
		check.Spec.Target = netip.AddrPort{}
		return check
	}
	f := newFarm()
	if _, err := f.answer("vip=192.168.0.105:80|real=192.168.0.101", ""); err != nil {
		t.Fatal(err)
	}
	want := checkOf("init", f.text())
	files, _ := filepath.Glob("../../../deploy/examples/*.toml")
	for _, file := range append(files, "../../../deploy/ansible/ipvsd.toml.j2") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(text, []byte("\n[[pool]]\n")) {
			t.Errorf("%s has no [[pool]]", file)
		}
		if strings.HasSuffix(file, ".j2") { // its [check] has no variables
			text = regexp.MustCompile(`(?s)\[check\].*?\n\n`).Find(text)
			text = append(text, "[[virtual]]\naddress = '192.0.2.10:80'\nreal = ['192.0.2.11']"...)
		}
		if got := checkOf(file, text); got != want {
			t.Errorf("%s:\n got %+v\nwant %+v", file, got, want)
		}
	}
}

func FuzzInitAnswers(f *testing.F) {
	f.Add("192.168.0.105:80,443 [fd00::105]\n192.168.0.101 fd00::101\n192.168.0.104\n")
	f.Add("192.168.0.105:3306 [fd00::105]\ndb1=192.168.0.101 db1=fd00::101\n\n")
	f.Fuzz(func(t *testing.T, input string) {
		f := newFarm()
		if _, err := f.answer("", input); err == nil {
			if _, _, err := config.Parse("f", f.text()); err != nil {
				t.Errorf("%v\n%s", err, f.text())
			}
		}
	})
}

func TestInitIsInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	in, keyboard := io.Pipe()
	defer keyboard.Close()
	go func() {
		_, _ = io.WriteString(keyboard, "192.168.0.105:80\n")
		cancel()
	}()
	if err := (Options{Stdin: in, Stderr: io.Discard}).interview(ctx, newFarm()); !strings.Contains(fmt.Sprint(err), "interrupted") {
		t.Errorf("got %v", err)
	}
}

// farmIn returns a cluster of other machines whose files go to a directory.
func farmIn(t *testing.T, dir string) *farm {
	t.Helper()
	f := newFarm()
	var err error
	if f.paths, err = choosePaths(dir+"/a.toml", dir+"/missing/ipvsd.toml"); err == nil {
		_, err = f.answer("vip=192.168.0.105:80|real=192.168.0.101|join=192.168.0.3,192.168.0.4", "")
	}
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestInitOverwritesNothing(t *testing.T) {
	key, created := gossip.GenerateKey(), "a.toml 600"
	if os.Geteuid() == 0 {
		created = "a.toml 640"
	}
	for _, tt := range []struct{ meanwhile, err, files string }{
		{"", "<nil>", created + " cluster.key 600"},
		{"echo " + key + " >cluster.key; chmod 400 cluster.key", "<nil>", created + " cluster.key 400"},
		{"install -m 400 /dev/null a.toml", "never overwrites", "a.toml 400"},
		{"ln -s nowhere a.toml", "never overwrites", "a.toml 777"},
		{"ln -s nowhere cluster.key", "cluster.key", "cluster.key 777"},
		{"install -m 400 /dev/null cluster.key", "contains no key", "cluster.key 400"},
	} {
		dir := t.TempDir()
		f := farmIn(t, dir)
		if out, err := exec.Command("sh", "-ec", `cd "$0"; `+tt.meanwhile, dir).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		_, err := Options{Stdout: io.Discard, Warn: func([]config.Warning) {}}.writeFarm(f)
		var files []string
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			info, _ := e.Info()
			files = append(files, fmt.Sprintf("%s %o", e.Name(), info.Mode().Perm()))
		}
		if got := strings.Join(files, " "); got != tt.files || !strings.Contains(fmt.Sprint(err), tt.err) {
			t.Errorf("%q: %v, with the files %s; want %s, with %s", tt.meanwhile, err, got, tt.err, tt.files)
		}
	}
}

func TestInitPaths(t *testing.T) {
	dir := t.TempDir()
	service := filepath.Join(t.TempDir(), "ipvsd.toml")
	if err := os.Symlink("nowhere", dir+"/link"); err != nil {
		t.Fatal(err)
	}
	for output, want := range map[string]string{
		"": "name a new file", "-": "name a new file", dir: "name a new file", dir + "/new/": "name a new file",
		dir + "/cluster.key": "name a new file", dir + "/a.cf": "name a new file",
		dir + "/link": "never overwrites", dir + "/missing/a.toml": "no such file or directory",
	} {
		if _, err := choosePaths(output, service); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("-o %q: %v, want %s", output, err, want)
		}
	}
	if p, err := choosePaths(dir+"/a.toml", service); err != nil || p.key != filepath.Dir(service)+"/cluster.key" {
		t.Errorf("the key is not where the service can read it: %+v, %v", p, err)
	}
}

func TestInitCommands(t *testing.T) {
	const setup, start = "ipvsd realserver setup --vip 192.168.0.105\n", "systemctl enable --now ipvsd\n"
	const chown = "chown ipvsd: /etc/ipvsd/ipvsd.toml\n"
	for _, tt := range []struct {
		file, key, join string
		here            surroundings
		want            string
	}{
		{
			here: surroundings{running: true, open: []string{"ufw allow 80"}},
			want: "ufw allow 80\nsystemctl enable ipvsd\nsystemctl restart ipvsd\n",
		},
		{file: "/root/it's mine", join: "fd00::104", here: surroundings{packaged: true}, want: `scp '/root/it'\''s mine' 'root@[fd00::104]:/etc/ipvsd/ipvsd.toml'
scp /etc/ipvsd/cluster.key 'root@[fd00::104]:/etc/ipvsd/'
cp -i '/root/it'\''s mine' /etc/ipvsd/ipvsd.toml
` + chown + start + chown + start},
		{file: "/a b/f", key: "/a b/cluster.key", join: "192.168.0.104", want: `ssh root@192.168.0.104 mkdir -p ''\''/a b'\'''
scp '/a b/f' '/a b/cluster.key' 'root@192.168.0.104:/a b/'
ipvsd director -c '/a b/f'
ipvsd director -c '/a b/f'
`},
		{file: "/a/ipvsd.toml", key: "/a/cluster.key", join: "10.0.0.1,10.0.0.2", want: "" +
			`scp /a/ipvsd.toml /a/cluster.key root@10.0.0.1:/etc/ipvsd/
scp /a/ipvsd.toml /a/cluster.key root@10.0.0.2:/etc/ipvsd/
` + chown + start},
	} {
		f := newFarm()
		f.paths.file, f.paths.key = cmp.Or(tt.file, f.paths.file), cmp.Or(tt.key, f.paths.key)
		var out strings.Builder
		if _, err := f.answer("vip=192.168.0.105:80,443|real=192.168.0.101|join="+tt.join, ""); err != nil || f.printSteps(&out, tt.here) != nil {
			t.Fatal(err)
		}
		got := ""
		for line := range strings.Lines(out.String()) {
			if command, ok := strings.CutPrefix(line, "    "); ok {
				got += command
			}
		}
		if got != setup+tt.want {
			t.Errorf("got\n%swant\n%s", got, setup+tt.want)
		}
		if named := bytes.Contains(f.text(), []byte("key_file")); named != strings.Contains(got, "ipvsd director -c") {
			t.Errorf("%s doesn't fit the commands:\n%s", tt.file, f.text())
		}
	}
}

package config

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster/vip"
)

const (
	twoServers = `real = ["10.0.0.1", "10.0.0.2"]`
	tcpAndUDP  = `protocol = ["tcp", "udp"]`
	sticky     = `persistence = "5m"`
)

// virtualAt returns a [[virtual]] with two real servers, unless the keys have some.
func virtualAt(address string, keys ...string) string {
	text := fmt.Sprintf("[[virtual]]\naddress = %q\n%s\n", address, strings.Join(keys, "\n"))
	if !strings.Contains(text, "real = ") {
		text += twoServers + "\n"
	}
	return text
}

func markedAt(address string, keys ...string) string {
	return virtualAt(address, append(keys, "fwmark = 1")...)
}

func TestAddressBesideMark(t *testing.T) {
	for _, c := range []struct{ file, want string }{
		{markedAt("192.0.2.10:80, 443"), "fwmark 1/ipv4 [192.0.2.10:80/tcp 192.0.2.10:443/tcp] quiescent true"},
		{markedAt("192.0.2.10:1-65535"), "fwmark 1/ipv4 [192.0.2.10:1-65535/tcp] quiescent true"},
		{markedAt("[::ffff:192.0.2.10]:80"), "fwmark 1/ipv4 [192.0.2.10:80/tcp] quiescent true"},
		{markedAt("192.0.2.10:3389", tcpAndUDP), "fwmark 1/ipv4 [192.0.2.10:3389/tcp 192.0.2.10:3389/udp] quiescent false"},
		{
			markedAt("[2001:db8::1-2001:db8::2]:80", `real = ["2001:db8::9"]`),
			"fwmark 1/ipv6 [[2001:db8::1]:80/tcp [2001:db8::2]:80/tcp] quiescent true",
		},
	} {
		cfg, _ := mustParse(t, c.file)
		v := cfg.Virtuals[0]
		if got := fmt.Sprint(v.Service.ServiceKey, v.Marked, " quiescent ", v.Quiescent); got != c.want || len(cfg.Virtuals) != 1 {
			t.Errorf("%s: got %d virtual services and %s, want one: %s", c.file, len(cfg.Virtuals), got, c.want)
		}
		if last := v.Marked[len(v.Marked)-1].Addr; !cfg.HasVIP(last) || !cfg.DirectVIPs()[last] {
			t.Errorf("%s: %s is no VIP", c.file, last)
		}
	}
}

const handMarkedFTP = "[[virtual]]\nfwmark = 3\nfamily = \"ipv4\"\ncheck.port = 21\n" + twoServers

const markedCluster = `[cluster]
name = "lb1"
listen = "192.0.2.3:7946"
join = ["192.0.2.4:7946"]
key_file = "/etc/ipvsd/cluster.key"
witnesses = ["192.0.2.1"]
`

// twoGroups has the VIPs .10 and .11 in groups of their own.
func twoGroups(secondHolders string) string {
	return markedCluster + fmt.Sprintf(`[[vip]]
address = "192.0.2.11"
interface = "lo"
[[group]]
name = "a"
vips = ["192.0.2.10"]
[[group]]
name = "b"
vips = ["192.0.2.11"]
holders = %q
`, secondHolders)
}

// TestMarkedPortsAreValidated wants a part of the only message of each file; "" is none.
func TestMarkedPortsAreValidated(t *testing.T) {
	const status = "[http]\nlisten = %q\n"
	second := func(address string) string { return virtualAt(address, "fwmark = 2") }
	nat := func(address, server string) string {
		return markedAt(address, `forward = "nat"`, fmt.Sprintf("real = [%q]", server))
	}
	for _, c := range []struct{ file, want string }{
		{markedAt("192.0.2.10"), `write address = "192.0.2.10:80,443"`},
		{markedAt("192.0.2.10:0"), "write the range 1-65535"},
		{markedAt("192.0.2.10:80 443"), `write address = "192.0.2.10:80,443"`},
		{markedAt("192.0.2.10:21;50000..59999"), `write address = "192.0.2.10:21,50000-59999"`},
		{markedAt("192.0.2.10:80,http"), `"http" is not a port`},
		{markedAt("192.0.2.10:80,1-90"), "the port 80 twice"},
		{markedAt("my-host:80"), "names are not resolved"},
		{markedAt("https://192.0.2.10"), `write "192.0.2.10:443"`},
		{markedAt("0.0.0.0-0.0.0.1:80"), "means all addresses"},
		{markedAt("0.0.0.0:80"), "means all addresses"},
		{markedAt("my-host:80", "one_packet = true"), "names are not resolved"},
		{markedAt("192.0.2.10-192.0.2.9:80"), "is not a range"},
		{markedAt("192.0.2.10-20:80"), "is not a range"},
		{markedAt("223.255.255.254-224.0.0.1:80"), "is not a range"},
		{markedAt("[192.0.2.10-2001:db8::1]:80"), "is not a range"},
		{markedAt("10.1.0.1-10.9.0.1:80"), "more than 1000 rules"},
		{markedAt("10.1.0.1-10.1.2.1:80", tcpAndUDP), "more than 1000 rules"},
		{markedAt("192.0.2.10:80", `protocol = "icmp"`), "is not known"},
		{markedAt("192.0.2.10:80", `protocol = "upd"`, "one_packet = true"), "is not known"},
		{markedAt("192.0.2.10:80", `family = "ipv4"`), "has a family already"},
		{markedAt("192.0.2.10:80", "one_packet = true", `scheduler = "rr"`), "only for udp"},
		{markedAt("192.0.2.10:80", "one_packet = true", tcpAndUDP), ""},
		{markedAt("192.0.2.10:80", `forward = "nat"`, "retry = true"), "or remove fwmark"},
		{markedAt("192.0.2.10:80", `check = { path = "vip" }`), "remove fwmark from"},
		{markedAt("192.0.2.10:80") + markedAt("192.0.2.10:81"), "fwmark: fwmark 1/ipv4 is already"},

		{markedAt("192.0.2.10:80-90") + virtualAt("192.0.2.10:90"), "overlaps 192.0.2.10:90/tcp"},
		{virtualAt("192.0.2.10:80") + markedAt("192.0.2.10:80-90"), "overlaps 192.0.2.10:80/tcp"},
		{markedAt("192.0.2.10:80-90") + second("192.0.2.10:85-86"), "overlaps 192.0.2.10:80-90/tcp"},
		{markedAt("192.0.2.10:80-90") + second("192.0.2.10:79,91"), ""},
		{markedAt("192.0.2.10:80") + second("192.0.2.11:80"), ""},
		{markedAt("192.0.2.10:53") + virtualAt("192.0.2.10:53", `protocol = "udp"`, `check.type = "ping"`), ""},
		{markedAt("192.0.2.10:80") + virtualAt("192.0.2.10:0", sticky, "check.port = 8"), ""},

		{markedCluster + markedAt("192.0.2.3:7000-8000"), "listen: 192.0.2.3 is a VIP"},
		{markedCluster + markedAt("192.0.2.4:7000-8000"), "join: 192.0.2.4 is a VIP"},
		{markedCluster + fmt.Sprintf(status, ":9117") + markedAt("192.0.2.10:1-65535"), ""},
		{fmt.Sprintf(status, "192.0.2.3:9117") + markedAt("192.0.2.3:80"), ""},
		{fmt.Sprintf(status, "192.0.2.3:9117") + markedAt("192.0.2.3:9000-9999"), "listen in [http]"},
		{fmt.Sprintf(status, ":9117") + markedAt("192.0.2.3:9000-9999"), ""},

		{twoGroups("one") + markedAt("192.0.2.10:80,443", "exclusive = true"), ""},
		{twoGroups("one") + markedAt("192.0.2.10-192.0.2.11:80", "exclusive = true"), "would choose its own writer"},
		{twoGroups("all") + markedAt("192.0.2.10:80"), ""},
		{twoGroups("all") + markedAt("192.0.2.10-192.0.2.11:80"), `only with "mh"`},

		{nat("192.0.2.10:80,8080", "10.0.0.1:80"), "all ports of this virtual service go to port 80"},
		{nat("192.0.2.10:80,443", "10.0.0.1:8080"), "all ports of this virtual service go to port 8080"},
		{nat("192.0.2.10:80,81", "10.0.0.1:8080"), ""},
		{nat("192.0.2.10:80,443", "10.0.0.1:8080") + sticky, "no client reaches port 8080"},
		{nat("192.0.2.10:3389", "10.0.0.1") + sticky + "\nfallback.address = '10.0.0.9:8080'", "no client reaches port 8080"},
		{nat("192.0.2.10:80,443", "10.0.0.1:80") + sticky, "only the check uses port 80"},
		{nat("192.0.2.10:443", "10.0.0.1:443") + sticky, ""},
		{nat("192.0.2.10:80,443", "10.0.0.1") + sticky, ""},
		{markedAt("192.0.2.10:443", tcpAndUDP, `real = ["10.0.0.1:443"]`), ""},
		{markedAt("192.0.2.10:443", `real = ["10.0.0.1:80"]`), "keep their port"},
		{markedAt("192.0.2.10:80,443", `real = ["10.0.0.1:443"]`), "keep their port"},
		{markedAt("192.0.2.10:443-444", `real = ["10.0.0.1:443"]`), "keep their port"},

		{markedAt("192.0.2.10:80,443", `real = ["192.0.2.10"]`), "192.0.2.10 is this virtual service itself"},
		{nat("192.0.2.10:80", "192.0.2.10:8080"), ""},
		{nat("192.0.2.10:80-90", "192.0.2.11") + virtualAt("192.0.2.11:90"), "is the virtual service in line"},
		{nat("192.0.2.10:80-90", "192.0.2.11") + virtualAt("192.0.2.11:91"), ""},
		{markedAt("192.0.2.10:80") + virtualAt("192.0.2.11:80", `real = ["192.0.2.10"]`), "is the virtual service in line"},
		{markedAt("192.0.2.10:80", `real = [{ address = "10.0.0.1", check.address = "192.0.2.10" }]`), "to the virtual service itself"},
		{nat("192.0.2.10:443,8443", "10.0.0.1:8080"), ""},
		{nat("192.0.2.10:80", "10.0.0.1:80"), ""},
		{markedAt("192.0.2.10:22,80", `forward = "nat"`, "snat = true"), "OpenSSH"},

		{markedAt("192.0.2.10:21,50000-59999", sticky), ""},
		{markedAt("192.0.2.10:21,50000-59999"), `transfer nothing; add persistence`},
		{markedAt("192.0.2.10:21,8080", sticky, `forward = "nat"`), "range of data ports"},
		{markedAt("192.0.2.10:2121,80-90", sticky, `check.type = "ftp"`), "range of data ports"},
		{markedAt("192.0.2.10:21", sticky) + second("192.0.2.11:80") + handMarkedFTP, "range of data ports"},
		{virtualAt("192.0.2.10:21") + markedAt("192.0.2.10:50000-59999", "check.port = 21"), ""},
		{virtualAt("192.0.2.10:21") + markedAt("192.0.2.11:50000-59999", "check.port = 21"), "transfer nothing"},
		{virtualAt("192.0.2.10:21") + markedAt("192.0.2.10:80,443"), "transfer nothing"},
	} {
		_, warnings, err := Parse("f", []byte(c.file))
		problems, _ := err.(Errors)
		got := append(problems, warnings...)
		if c.want == "" && len(got) == 0 || len(got) == 1 && c.want != "" && strings.Contains(got[0].Text, c.want) {
			continue
		}
		t.Errorf("%s\ngot %q, want %q", c.file, fmt.Sprint([]Problem(got)), c.want)
	}
}

// TestMarkedStatusPortOfSingleDirector: only the machine knows which address is its own.
func TestMarkedStatusPortOfSingleDirector(t *testing.T) {
	here := machine("lb1")
	here.network = func() (vip.KernelState, error) {
		return vip.KernelState{
			Links: []vip.Link{{Name: "eth0", Ethernet: true}},
			Held:  []vip.Held{{Addr: netip.MustParsePrefix("192.0.2.3/24"), Interface: "eth0"}},
		}, nil
	}
	for _, c := range []struct {
		listen, address string
		refused         bool
	}{
		{":9117", "192.0.2.3", true},
		{"0.0.0.0:9117", "192.0.2.3", true},
		{":9117", "192.0.2.10", false},
		{"127.0.0.1:9117", "192.0.2.3", false},
		{"", "192.0.2.3", false},
	} {
		file := fmt.Sprintf("http.listen = %q\n", c.listen) + markedAt(c.address+":1-65535")
		if _, _, err := newDiagnostics("f", here).read([]byte(file), false); (err != nil) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestChecksOfMarkedPorts(t *testing.T) {
	for _, c := range []struct{ file, want string }{
		{markedAt("192.0.2.10:80,443"), "connect tcp 80, connect tcp 443"},
		{markedAt("192.0.2.10:443,80", `check.type = "http"`), "http 80, connect tcp 443"},
		{markedAt("192.0.2.10:5000-5999,8080,8443", `check.type = "http"`), "http 8080, connect tcp 8443"},
		{markedAt("192.0.2.10:70-90", `check.type = "http"`), "http 80"},
		{markedAt("192.0.2.10:25,70", `check.type = "http"`), "http 25, connect tcp 70"},
		{markedAt("192.0.2.10:5000-5999"), "connect tcp 5000"},
		{markedAt("192.0.2.10-192.0.2.11:80,443", tcpAndUDP), "connect tcp 80, connect tcp 443"},
		{markedAt("192.0.2.10:80,443", `check = [{ type = "http" }, { type = "https" }]`), "http 80, https 443"},
		{markedAt("192.0.2.10:53", tcpAndUDP, `check.type = "dns"`, `check.request = "a"`), "dns udp 53, connect tcp 53"},
		{markedAt("192.0.2.10:53", `check.type = "dns"`, `check.request = "a"`), "dns tcp 53"},
		{markedAt("192.0.2.10:500,4500", `protocol = "udp"`), "connect udp 500"},
		{markedAt("192.0.2.10:80,443", "check.port = 80"), "connect tcp 80"},
		{markedAt("192.0.2.10:80,443", `check.type = "ping"`), "ping 0"},
		{markedAt("192.0.2.10:80,443", `forward = "nat"`, `real = ["10.0.0.1:8080"]`), "connect tcp 8080"},
		{markedAt("192.0.2.10:80,443", `real = [{ address = "10.0.0.1", check.address = "10.0.0.9" }]`), "connect tcp 80"},
		{markedAt("192.0.2.10:80,443", `real = [{ address = "10.0.0.1", check.type = "http" }]`), "http 80, connect tcp 443"},
		{virtualAt("192.0.2.10:0", sticky, `check.type = "http"`), "http 80"},
	} {
		cfg, _ := mustParse(t, c.file)
		var got []string
		for _, check := range cfg.Virtuals[0].Reals[0].Checks() {
			s := check.Spec
			got = append(got, strings.Join(strings.Fields(fmt.Sprint(s.Type, " ", s.Protocol, " ", s.Target.Port())), " "))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s\ngot %q, want %s", c.file, got, c.want)
		}
	}
}

func TestAddedServerGetsChecksOfMarkedPorts(t *testing.T) {
	cfg, _ := mustParse(t, markedAt("192.0.2.10:80,443", `check = { type = "http", interval = "7s", fall = 3, source = "10.0.0.9" }`))
	added := RealChange{Service: cfg.Virtuals[0].Service.ServiceKey, Addr: netip.MustParseAddrPort("10.0.0.3:0"), Weight: 1}
	with, _ := cfg.WithReals([]RealChange{added})
	var got []string
	for _, c := range with.Virtuals[0].Reals[2].Further {
		got = append(got, fmt.Sprint(c.Spec.Target, c.Spec.Source, c.Spec.Interval, c.Fall))
	}
	if want := "[10.0.0.3:443 10.0.0.9 7s 3]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func TestNotesAboutSeveralPorts(t *testing.T) {
	const split, idle = "add fwmark = 118,", "write tcp_timeout"
	const web, cuts = "192.0.2.10:80,443", "cuts the server's TCP connections"
	const mhPort = "scheduler = 'mh'\nscheduler_flags = ['mh-port']"
	for _, c := range []struct{ file, want string }{
		{virtualAt(web, sticky), split},
		{virtualAt(web, sticky) + virtualAt("192.0.2.11:80", "fwmark = 118"), "add fwmark = 119,"},
		{virtualAt(web, sticky, `scheduler = "mh"`), split},
		{virtualAt(web, sticky, `scheduler = "sh"`, `scheduler_flags = ["sh-port"]`), `delete "sh-port"`},
		{virtualAt(web, sticky, mhPort), split},
		{virtualAt(web, sticky, mhPort, tcpAndUDP), `delete "mh-port"`},
		{virtualAt(web, sticky, `scheduler = "mh"`, tcpAndUDP), cuts},
		{virtualAt("192.0.2.10:3390", sticky, tcpAndUDP), cuts},
		{virtualAt(web, sticky, tcpAndUDP), "open connections\n"},
		{virtualAt(web, sticky, `forward = "nat"`, `real = ["10.0.0.1:8080", "10.0.0.2:8080"]`), ""},
		{virtualAt(web, sticky, `forward = "nat"`, `fallback.address = "10.0.0.3:80"`), ""},
		{virtualAt(web, sticky, `real = []`, `discover.file = "/etc/list.json"`), split},
		{virtualAt("192.0.2.10:3390", sticky, tcpAndUDP), split},
		{virtualAt("192.0.2.10:3390", sticky, tcpAndUDP, `scheduler = "mh"`), ""},
		{virtualAt(web, sticky, `scheduler = "sh"`), ""},
		{virtualAt(web), ""},
		{virtualAt(web, sticky, `real = ["10.0.0.1"]`), ""},
		{virtualAt("192.0.2.10-192.0.2.11:80", sticky), ""},
		{virtualAt("192.0.2.10:80", sticky) + virtualAt("192.0.2.10:25", sticky), ""},
		{markedAt(web, sticky), ""},

		{markedAt("192.0.2.10:80,5432"), idle},
		{markedAt("192.0.2.10:5432,6432"), ""}, // the long timeout is the default
		{markedAt("192.0.2.10:5000-6000"), ""},
		{markedAt("192.0.2.10:5432", `protocol = "udp"`) + virtualAt("192.0.2.10:80"), ""},
	} {
		cfg, _ := mustParse(t, c.file)
		got := ""
		if cfg.Note != nil {
			got = cfg.Note.Text + "\n"
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s\ngot the note %q, want %q", c.file, got, c.want)
		}
	}
}

func TestDiffOfMarkedPorts(t *testing.T) {
	single, _ := mustParse(t, virtualAt("192.0.2.10:80", `name = "web"`))
	one, _ := mustParse(t, markedAt("192.0.2.10:80", `name = "web"`))
	two, _ := mustParse(t, markedAt("192.0.2.10:80,5000-5999", `name = "web"`))
	want := "[virtual web: address 192.0.2.10:80/tcp -> 192.0.2.10:80/tcp, 192.0.2.10:5000-5999/tcp]"
	if got := fmt.Sprint(Diff(one, two)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got := fmt.Sprint(Diff(single, one)); strings.Contains(got, "vip ") {
		t.Errorf("got %s, want no word about the VIP, which stays", got)
	}
}

func TestMarkedStatusPortOnUnknownNetwork(t *testing.T) {
	file := `http.listen = ":9117"` + "\n" + markedAt("192.0.2.3:1-65535")
	if _, _, err := newDiagnostics("f", machine("lb1")).read([]byte(file), false); err != nil {
		t.Errorf("got %v, want no error", err)
	}
}

func TestDefaultSchedulerWithOnePacket(t *testing.T) {
	for file, want := range map[string]string{
		markedAt("192.0.2.10:53", "one_packet = true", tcpAndUDP): "wrr",
		handMarkedFTP + "\none_packet = true":                     "wlc",
	} {
		cfg, _ := mustParse(t, file)
		if got := cfg.Virtuals[0].Service.Scheduler; got != want {
			t.Errorf("%s\ngot %s, want %s", file, got, want)
		}
	}
}

// Such a farm works if its servers listen on the clients' ports, too. Its stored file and servers must open.
func TestIgnoredPortStopsNoDirector(t *testing.T) {
	file := markedAt("192.0.2.10:80,443", `forward = "nat"`, `persistence = "5m"`, `real = ["10.0.0.1:8080"]`)
	cfg, _, err := Parse("f", []byte(file))
	if cfg == nil || err == nil {
		t.Fatalf("got %v, want an error beside a configuration to start with", err)
	}
	added := RealChange{Service: cfg.Virtuals[0].Service.ServiceKey, Addr: netip.MustParseAddrPort("10.0.0.2:8080")}
	cfg, refused := cfg.WithReals([]RealChange{added})
	if got := cfg.Virtuals[0].Reals; len(got) != 2 {
		t.Errorf("got %d real servers, want 2; refused: %v", len(got), refused)
	}
}

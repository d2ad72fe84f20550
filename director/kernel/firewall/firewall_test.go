package firewall

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

// The scenarios TestDebian… compare this package with real firewalls and real traffic.

func mustParse(t testing.TB, text string) *config.Config {
	t.Helper()
	cfg, _, err := config.Parse("ipvsd.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

const (
	direct = `
[[virtual]]
name = "dr"
address = "192.0.2.10:80"
real = [{ address = "192.0.2.1" }]
`
	nat = `
[[virtual]]
name = "nat"
address = "[2001:db8::10]:443"
forward = "nat"
real = [{ address = "[2001:db8:1::1]:8443" }]
`
	mixed = `
[[virtual]]
name = "mixed"
address = "192.0.2.10:81"
real = [{ address = "192.0.2.1" }, { address = "10.0.0.1", forward = "nat" }]
`
	mark = `
[[virtual]]
fwmark = 1
family = "ipv4"
check = { type = "ping" }
real = [{ address = "192.0.2.1" }]
`
	cluster = `
[cluster]
name = "a"
listen = "192.0.2.2:7946"
join = ["192.0.2.3:7946"]
key_file = "/etc/ipvsd/cluster.key"
sync = { interface = "eth1", multicast = true }
`
)

func TestRules(t *testing.T) {
	cfg := mustParse(t, cluster+direct+nat+`
[[virtual]]
name = "all"
address = "192.0.2.11:0"
persistence = "1m"
check = { type = "ping" }
real = [{ address = "192.0.2.1" }]
`)
	for f, want := range map[Format]string{
		UFW: `ufw allow proto tcp to 192.0.2.10 port 80
ufw allow proto tcp to 2001:db8::10 port 443
ufw allow proto tcp to 192.0.2.11
ufw allow proto tcp to 192.0.2.2 port 7946
ufw allow proto udp to 192.0.2.2 port 7946
ufw allow in on eth1 proto udp to 224.0.0.81 port 8848
ufw route allow proto tcp from 2001:db8:1::1 port 8443
`,
		Nftables: `insert rule inet filter input ip daddr 192.0.2.10 tcp dport 80 accept
insert rule inet filter input ip6 daddr 2001:db8::10 tcp dport 443 accept
insert rule inet filter input ip daddr 192.0.2.11 meta l4proto tcp accept
insert rule inet filter input ip daddr 192.0.2.10 icmp type 3 icmp code 4 accept
insert rule inet filter input ip6 daddr 2001:db8::10 icmpv6 type 2 accept
insert rule inet filter input ip daddr 192.0.2.11 icmp type 3 icmp code 4 accept
insert rule inet filter input ip daddr 192.0.2.2 tcp dport 7946 accept
insert rule inet filter input ip daddr 192.0.2.2 udp dport 7946 accept
insert rule inet filter input iifname "eth1" ip daddr 224.0.0.81 udp dport 8848 accept
insert rule inet filter forward ct state established,related accept
insert rule inet filter forward ip6 saddr 2001:db8:1::1 tcp sport 8443 accept
`,
	} {
		var got string
		for line := range strings.Lines((&ruleset{}).rules(cfg, f)) {
			if !strings.HasPrefix(line, "#") {
				got += line
			}
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", f, diff)
		}
	}
	cfg.Virtuals[0].Name, cfg.Cluster.Sync.Interface = "x\nreboot", "a';b"
	if got := (&ruleset{}).rules(cfg, UFW); strings.Contains(got, "\nreboot") || !strings.Contains(got, `on 'a'\'';b' proto`) {
		t.Errorf("names became commands:\n%s", got)
	}
}

// stateful returns a rule set whose chains input and forward accept established packets and
// drop what these rules of input don't decide.
func stateful(rules ...rule) *ruleset {
	t := &filterTable{family: unix.NFPROTO_INET, name: "filter"}
	established := []rule{when(stateEstablished|stateRelated, accepted)}
	return &ruleset{tracks: true, chains: []*chain{
		{table: t, name: "input", hook: unix.NF_INET_LOCAL_IN, policy: dropped, rules: append(established, rules...)},
		{table: t, name: "forward", hook: unix.NF_INET_FORWARD, policy: dropped, rules: established},
	}}
}

func when(states state, o outcome) rule {
	return rule{func(t *trial) truth { return truthOf(t.trackingState()&states != 0) }, decide(verdict{outcome: o})}
}

func TestInspect(t *testing.T) {
	anyState := when(^state(0), accepted)
	onlyUDP := rule{func(t *trial) truth { return truthOf(t.protocol == table.UDP) }, decide(verdict{outcome: accepted})}
	onlyOffice := rule{func(t *trial) truth {
		if !t.src.IsValid() {
			return maybe
		}
		return truthOf(t.src == netip.MustParseAddr("192.0.2.3"))
	}, decide(verdict{outcome: accepted})}
	for _, tt := range []struct {
		name      string
		file      string
		rules     *ruleset
		helped    bool
		conntrack bool
		want      []string
	}{
		{"closed", direct, stateful(), true, false, []string{"closed dr"}},
		{"unknown", direct, stateful(rule{unknownExpression, decide(verdict{outcome: accepted})}), true, false, nil},
		{"a mark for UDP", mark, stateful(onlyUDP), true, false, nil},
		{"open", direct + nat, stateful(when(stateInvalid, dropped), anyState), true, true, nil},
		{"nat alone needs no table", nat, stateful(when(stateInvalid, dropped), anyState), false, true, nil},
		{
			"without our table, the sysctl would break dr", direct + nat, stateful(when(stateInvalid, dropped), anyState), false, false,
			[]string{"closes dr", "closes nat", "closed nat"},
		},
		{"and it would after the port is opened", direct + nat, stateful(), false, false, []string{"closed dr", "closed nat"}},
		{"only new", direct + nat, stateful(when(stateNew, accepted)), true, true, []string{"closes dr"}},
		{"only new, two methods", mixed, stateful(when(stateNew, accepted)), true, false, []string{"closes mixed", "closed mixed"}},
		{"new or invalid", direct, stateful(when(stateNew|stateInvalid, accepted)), true, false, nil},
		{"some clients", direct, stateful(onlyOffice), true, false, []string{"limited dr"}},
		{"a cluster", cluster + nat, stateful(anyState), true, true, []string{"limited nat"}},
		{
			"a closed cluster", cluster + direct, stateful(), true, false,
			[]string{"closed dr", "closed cluster 7946/tcp", "closed cluster 7946/udp", "closed connection sync 8848/udp"},
		},
	} {
		tt.rules.helped = tt.helped
		report := inspect(mustParse(t, tt.file), tt.rules, &network{}, false)
		var got []string
		for _, p := range report.Problems {
			if !strings.HasPrefix(p.Object, "ICMP") { // see TestPathMTU
				got = append(got, []string{"closed ", "closes ", "limited "}[p.Kind]+p.Object)
			}
		}
		if !cmp.Equal(tt.want, got) || report.NeedsConntrack != tt.conntrack {
			t.Errorf("%s: %q, conntrack %t; want %q, %t", tt.name, got, report.NeedsConntrack, tt.want, tt.conntrack)
		}
	}
}

func TestPathMTU(t *testing.T) {
	accept := decide(verdict{outcome: accepted})
	tcp := rule{func(t *trial) truth { return truthOf(t.protocol == table.TCP) }, accept}
	icmp := func(kind, firstCode, lastCode, invert byte) rule {
		return rule{(&ruleset{}).match("icmp", 0, []byte{kind, firstCode, lastCode, invert}), accept}
	}
	stateless := stateful(tcp)
	stateless.tracks = false
	const open4 = "nft 'insert rule inet filter input ip daddr 192.0.2.10 icmp type 3 icmp code 4 accept'"
	for _, tt := range []struct {
		name, file string
		rules      *ruleset
		want       string
	}{
		{"no ICMP", direct, stateful(tcp), open4},
		{"one rule for a VIP", direct + strings.NewReplacer(":80", ":81", `"dr"`, `"other"`).Replace(direct), stateful(tcp), open4},
		{"only pings", direct, stateful(tcp, icmp(8, 0, 255, 0)), open4},
		{"another code", direct, stateful(tcp, icmp(3, 3, 3, 0)), open4},
		{"a mark", mark, stateful(tcp), "nft 'insert rule inet filter input icmp type 3 icmp code 4 accept'"},
		{"nat without tracking", nat, stateless, "nft 'insert rule inet filter input ip6 daddr 2001:db8::10 icmpv6 type 2 accept'"},
		{"that code", direct, stateful(tcp, icmp(3, 4, 4, 0)), ""},
		{"all but pings", direct, stateful(tcp, icmp(8, 0, 255, 1)), ""},
		{"any type", direct, stateful(tcp, icmp(255, 0, 255, 0)), ""},
		{"untracked by our table", direct, stateful(when(stateInvalid, dropped), tcp, icmp(3, 0, 255, 0)), ""},
		{"the same for a mark", mark, stateful(when(stateInvalid, dropped), tcp, icmp(3, 0, 255, 0)), ""},
		{"related to a tracked connection", nat, stateful(tcp), ""},
		{"the port is closed", direct, stateful(), ""},
	} {
		tt.rules.helped = true
		got := ""
		for _, p := range inspect(mustParse(t, tt.file), tt.rules, &network{}, false).Problems {
			if p.Kind == Limited {
				got += p.Fix
			}
		}
		if got != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestFirewalldNeedsZone(t *testing.T) {
	const hint = "firewalld 2 also needs a zone"
	for _, tt := range []struct {
		file, table string
		want        bool
	}{
		{cluster + nat, "firewalld", true},
		{cluster + nat, "filter", false},
		{cluster + direct, "firewalld", false},
		{nat, "firewalld", false},
	} {
		cfg, rs := mustParse(t, tt.file), stateful(when(^state(0), accepted))
		rs.helped, rs.chains[0].table.name = true, tt.table
		said := rs.rules(cfg, rs.chains[0].format())
		if strings.Contains(said, hint) != tt.want {
			t.Errorf("table %s, hint wanted: %t, but the rules are\n%s", tt.table, tt.want, said)
		}
		problems := inspect(cfg, rs, &network{}, false).Problems
		if strings.Contains(fmt.Sprint(problems), hint) != tt.want {
			t.Errorf("table %s, hint wanted: %t, but the problems are %v", tt.table, tt.want, problems)
		}
	}
}

var somePacket = packet{
	family: table.IPv4, protocol: table.TCP, dst: netip.MustParseAddr("192.0.2.10"), dstPort: 80, flags: flagSYN, state: stateNew,
	in: []link{{"eth0", 2}},
}

func FuzzNftablesRule(f *testing.F) {
	for _, r := range tableFor(table.IPv4, analyze(mustParse(f, direct), stateful(), &network{}).services, true).Chains[0].Rules {
		f.Add(nft.Nested(0, r.Expressions...).Serialize()[unix.SizeofNlAttr:])
	}
	f.Fuzz(func(t *testing.T, expressions []byte) {
		rs := stateful()
		filter := &filterTable{name: "no such table", chains: map[string]*chain{}}
		rs.chains[0].rules = []rule{(&tableReader{rs, filter, map[string]func() *set{}}).rule(expressions)}
		if rs.try(somePacket).outcome == 0 {
			t.Error("the packet has no fate")
		}
	})
}

func FuzzLegacyTable(f *testing.F) {
	info := make([]byte, infoLength)
	info[infoHooks] = 1 << unix.NF_INET_LOCAL_IN
	policy := make([]byte, 152)
	policy[88], policy[90] = 112, 152
	copy(policy[144:], []byte{0xff, 0xff, 0xff, 0xff}) // DROP
	f.Add(info, policy)
	f.Fuzz(func(_ *testing.T, info, entries []byte) {
		for _, family := range legacyFamilies {
			if rs := (&ruleset{}); rs.addLegacyTable(family, "filter", info, entries) == nil {
				rs.try(somePacket)
			}
		}
	})
}

func TestMasqueradingNeedsARuleAndConntrack(t *testing.T) {
	cfg := mustParse(t, `virtual = [{ address = "192.0.2.10:80", real = ["192.0.2.1"] }]`)
	for _, c := range []struct{ sourceNAT, conntrack, want bool }{
		{true, true, true},
		{true, false, false},
		{false, true, false},
	} {
		rules := &ruleset{sourceNAT: c.sourceNAT}
		if got := inspect(cfg, rules, &network{}, c.conntrack).MayMasquerade; got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

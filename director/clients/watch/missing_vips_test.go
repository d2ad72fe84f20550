package watch

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

var (
	vipPort    = netip.MustParseAddrPort("192.0.2.100:80")
	firstPair  = table.Pair{Service: table.ByAddr(table.TCP, vipPort), Real: netip.MustParseAddrPort("192.0.2.1:80")}
	theSuspect = suspect{Pair: firstPair, vip: vipPort, controls: []probe{
		ping(netip.MustParseAddr("192.0.2.2"), netip.Addr{}, vipPort.Addr()),
		ping(netip.MustParseAddr("192.0.2.3"), netip.Addr{}, vipPort.Addr()),
	}}
	probeNames = map[probe]string{
		theSuspect.pingAtVIP(): "vip", theSuspect.pingAtHome(): "home", theSuspect.synAtVIP(): "syn",
		theSuspect.controls[0]: "other1", theSuspect.controls[1]: "other2",
	}
)

// testAt tests theSuspect in a network that answers the named probes, and returns the names of those that were sent.
func testAt(m *missingVIPs, after time.Duration, answers string) (sent string) {
	now := time.Unix(1000, 0).Add(after)
	*m, _ = m.withoutExpired(now).test(now, []suspect{theSuspect}, func(probes []probe) (map[probe]bool, error) {
		answered := map[probe]bool{}
		for _, p := range probes {
			sent += " " + probeNames[p]
			if strings.Contains(answers, probeNames[p]+"-fails") {
				return nil, errors.New("no socket")
			}
			answered[p] = strings.Contains(answers, probeNames[p])
		}
		return answered, nil
	})
	return strings.TrimSpace(sent)
}

func TestMissingVIPRule(t *testing.T) {
	const all, pings, lacking = "vip home other1 other2 syn", "vip home other1 other2", "home other1"
	type round struct {
		after         time.Duration
		answers, sent string
		lacks         bool
	}
	found := round{0, lacking, all, true}
	for name, rounds := range map[string][]round{
		"it lacks the VIP":            {found},
		"one other server is enough":  {{0, "home other2", all, true}},
		"it has the VIP":              {{0, all, "vip", false}},
		"it is dead or ignores pings": {{0, "other1 other2", pings, false}},
		"no server answers there":     {{0, "home", pings, false}},
		"a REDIRECT rule gets one SYN in five minutes": {
			{0, lacking + " syn", all, false},
			{299 * time.Second, lacking, "", false},
			{300 * time.Second, lacking, all, true},
		},
		"a ping ends it": {found, {time.Second, "vip", "vip", false}},
		"a SYN ends it": {
			found,
			{14 * time.Second, "syn", "vip", true},
			{15 * time.Second, "syn", "vip syn", false},
		},
		"SYNs stay rare": {
			found,
			{15 * time.Second, "", "vip syn", true},
			{29 * time.Second, "", "vip", true},
			{30 * time.Second, "", "vip syn", true},
		},
		"it expires":                  {found, {599 * time.Second, "", "vip syn", true}, {600 * time.Second, "", "", false}},
		"the SYN can't be sent":       {{0, lacking + " syn-fails", all, false}},
		"a later ping can't be sent":  {found, {time.Second, "vip-fails", "vip", true}},
		"the control can't be pinged": {{0, "home other1-fails", "vip home other1", false}},
	} {
		t.Run(name, func(t *testing.T) {
			var m missingVIPs
			for _, want := range rounds {
				got := want
				got.sent = testAt(&m, want.after, want.answers)
				if got.lacks = m.has(firstPair); got != want {
					t.Fatalf("got %+v, want %+v", got, want)
				}
			}
		})
	}
}

func TestFindSuspects(t *testing.T) {
	const web, three = "address = \"192.0.2.100:80\"\n", "real = [\"192.0.2.1\", \"192.0.2.2\", \"192.0.2.3\"]\n"
	const checked = "check = { type = \"connect\", port = 80 }\n"
	for _, c := range []struct {
		name, virtual string
		change        func(*config.Config)
		fails, known  bool
		want          []int // for each suspect, the number of its controls
	}{
		{name: "its clients fail", virtual: web + three, fails: true, want: []int{2}},
		{name: "its clients are served", virtual: web + three},
		{name: "it is known", virtual: web + three, known: true, want: []int{0}},
		{name: "nat", virtual: web + three + `forward = "nat"`, fails: true, known: true},
		{name: "tun", virtual: web + three + `forward = "tun"`, fails: true},
		{name: "a mark", virtual: web + three + "fwmark = 118", fails: true, want: []int{2}},
		{
			name: "a mark with ranges", fails: true, want: []int{2},
			virtual: "address = '192.0.2.99-192.0.2.100:70-90'\nfwmark = 118\n" + three,
		},
		{name: "a mark has lost the port", virtual: "address = '192.0.2.100:81'\nfwmark = 118\n" + three, known: true},
		{name: "UDP", virtual: web + three + `protocol = "udp"`, fails: true},
		{name: "all ports", virtual: "address = \"192.0.2.100:0\"\npersistence = \"1m\"\n" + three, fails: true},
		{
			name: "another server has nat", fails: true, want: []int{0},
			virtual: web + `real = [{ address = "192.0.2.1" }, { address = "192.0.2.2", forward = "nat" }]`,
		},
		{
			name: "many servers", fails: true, want: []int{maxControls},
			virtual: web + `real = ["192.0.2.1", "192.0.2.2", "192.0.2.3", "192.0.2.4", "192.0.2.5"]`,
		},
		{
			name: "without passive checks", virtual: web + three, fails: true, known: true,
			change: func(c *config.Config) { c.Director.OnlyChecks = true },
		},
		{
			name: "an ldirectord.cf", virtual: web + three, fails: true,
			change: func(c *config.Config) { c.Traits.IgnoresMissingVIP = true },
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg, _, err := config.Parse("ipvsd.toml", []byte("[[virtual]]\nname = \"web\"\n"+checked+c.virtual+"\n"))
			if err != nil {
				t.Fatal(err)
			}
			if c.change != nil {
				c.change(cfg)
			}
			pair := table.Pair{Service: cfg.Virtuals[0].Service.ServiceKey, Real: cfg.Virtuals[0].Reals[0].Addr}
			found, missing := map[table.ServiceKey]served.Failure{}, missingVIPs{}
			to := netip.MustParseAddrPort("192.0.2.100:80")
			if c.fails {
				found[pair.Service] = served.Failure{To: to, Reals: []netip.AddrPort{pair.Real}}
			}
			if c.known {
				missing.since = map[table.Pair]time.Time{pair: time.Unix(1, 0)}
				missing.at = map[table.Pair]netip.AddrPort{pair: to}
			}
			var got []int
			for _, s := range findSuspects(cfg, found, missing) {
				got = append(got, len(s.controls))
				if s.synAtVIP().to != to {
					t.Errorf("the SYN goes to %v, want %v", s.synAtVIP().to, to)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("got suspects with %v controls, want %v", got, c.want)
			}
		})
	}
}

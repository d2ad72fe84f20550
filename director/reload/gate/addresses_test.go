package gate

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
)

const pair = `[cluster]
name = "a"
listen = "192.0.2.1"
join = ["192.0.2.2"]
insecure = true
[[virtual]]
name = "web"
address = "192.0.2.100:80"
real = ["192.0.2.11"]
[[virtual]]
name = "wiki"
address = "192.0.2.101:80"
real = ["192.0.2.11"]
`

func parse(t *testing.T, text string) *config.Config {
	t.Helper()
	cfg, _, err := config.Parse("ipvsd.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func with(old, new string) string { return strings.Replace(pair, old, new, 1) }

func otherDirector(able bool) []core.PeerStatus {
	s := core.GroupState{ID: core.ID("default"), State: core.Faulty}
	if able {
		s.State, s.Flags = core.Standby, core.Eligible
	}
	return []core.PeerStatus{{Name: "b", Alive: true, Groups: []core.GroupState{s}}}
}

// judgeHolder judges a file on a director that holds all addresses of the running one.
func judgeHolder(t *testing.T, before, after string, q Question, peers func() []core.PeerStatus) Verdict {
	t.Helper()
	now := &Now{Addresses: AddressesOf(parse(t, before), nil, func(netip.Addr) (bool, bool) { return true, true })}
	g := New(now, parse(t, after), q)
	g.Network, g.Peers = true, peers
	g.machine = func() (vip.KernelState, error) {
		return vip.KernelState{ // without Ethernet, no neighbor is asked
			Links: []vip.Link{{Name: "eth0", Index: 2, Up: true, Carrier: true}, {Name: "eth1", Index: 3}},
			Held:  []vip.Held{{Interface: "eth0", Addr: netip.MustParsePrefix("192.0.2.1/24")}},
		}, nil
	}
	return g.Judge(t.Context())
}

func TestAddresses(t *testing.T) {
	raised := filepath.Join(t.TempDir(), "raised")
	if err := os.WriteFile(raised, []byte("1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	track := func(keys string) string { return pair + "[[cluster.track]]\n" + keys + "\n" }
	for _, c := range []struct{ name, file, why string }{
		{"unchanged", pair, ""},
		{"the right interface", with("insecure", "interface = \"eth0\"\ninsecure"), ""},
		{"a mistyped interface", with("insecure", "interface = \"eht0\"\ninsecure"), "there is no interface eht0"},
		{"an interface that is down", pair + "[[vip]]\naddress = \"192.0.2.100\"\ninterface = \"eth1\"\n", "eth1 is down"},
		{"a new address in no subnet", with("192.0.2.101", "198.51.100.1"), "no interface has a subnet with 198.51.100.1"},
		{"only new addresses", strings.ReplaceAll(track(`interface = "eht0"`), "192.0.2.10", "192.0.2.20"), "eht0 is down"},
		{"a track that holds", track(`interface = "eth0"`), ""},
		{"a mistyped track", track(`interface = "eht0"`), "eht0 is down"},
		{"one that only lowers the priority", track("interface = \"eht0\"\nweight = 10"), ""},
		{"a process that doesn't run", track("process = \"no-such-name\"\nweight = 0"), "no-such-name isn't running"},
		{"a file", track(fmt.Sprintf("file = %q\nweight = 0", raised)), "raised contains"},
		{"a third director", with(`"192.0.2.2"`, `"192.0.2.2", "192.0.2.3"`), ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			says := func(text any) bool { return c.why != "" && strings.Contains(fmt.Sprint(text), c.why) }
			able, unable := func() []core.PeerStatus { return otherDirector(true) }, func() []core.PeerStatus { return otherDirector(false) }
			if v := judgeHolder(t, pair, c.file, Question{}, unable); (v.Err() != nil || c.why != "") && (!says(v.Err()) || v.Wait.Limit > 0) {
				t.Errorf("%s, as the last director: %+v", c.name, v)
			}
			if v := judgeHolder(t, pair, c.file, Question{}, able); v.Err() != nil || (len(v.Warnings) > 0 || c.why != "") && !says(v.Warnings) {
				t.Errorf("%s, beside another: %+v", c.name, v)
			}
			if v := judgeHolder(t, pair, c.file, Question{All: true}, unable); v.Err() != nil || says(v.Unfit) != (c.why != "") {
				t.Errorf("%s, for all: %+v", c.name, v)
			}
			if v := judgeHolder(t, pair, c.file, Question{Needs: []string{"192.0.2.100", "192.0.2.200"}}, able); says(v.Err()) != (c.why != "") {
				t.Errorf("%s, after a refusal: %+v", c.name, v)
			}
			began := time.Now()
			loadsToo := func() []core.PeerStatus { return otherDirector(time.Since(began) < time.Second) }
			if v := judgeHolder(t, pair, c.file, Question{}, loadsToo); says(v.Err()) != (c.why != "") {
				t.Errorf("%s, while the other loads it, too: %+v", c.name, v)
			}
			if v := judgeHolder(t, c.file, c.file, Question{}, unable); v.Err() != nil || v.Tried {
				t.Errorf("%s, unchanged: %+v", c.name, v)
			}
		})
	}
}

func TestMajority(t *testing.T) {
	four := with(`"192.0.2.2"`, `"192.0.2.2", "192.0.2.3", "192.0.2.4"`)
	for _, q := range []Question{{}, {All: true}} {
		v := judgeHolder(t, pair, four, q, func() []core.PeerStatus { return otherDirector(true) })
		if !strings.Contains(fmt.Sprint(v.Err()), "only 2 of 4 directors") {
			t.Errorf("%+v: %+v", q, v)
		}
	}
}

func TestSingleDirector(t *testing.T) {
	const file = "[[vip]]\naddress = \"192.0.2.100\"\ninterface = \"eth0\"\n"
	if v := judgeHolder(t, file, strings.Replace(file, "eth0", "eht0", 1), Question{}, nil); v.Err() == nil {
		t.Error("a mistyped interface is accepted")
	}
	v := judgeHolder(t, file, strings.Replace(file, ".100", ".10", 1), Question{}, nil)
	if v.Err() != nil || !strings.Contains(fmt.Sprint(v.Warnings), "removes the VIP 192.0.2.100") {
		t.Errorf("another address: %+v", v)
	}
}

func TestTouched(t *testing.T) {
	for _, c := range []struct {
		file                              string
		web, wiki, addresses, onlyServers bool
	}{
		{file: "\n" + pair + "[http]\nlisten = \":1\"\n"},
		{file: with(`name = "web"`, "name = \"web\"\ncomment = \"x\""), onlyServers: true},
		{file: with("192.0.2.11", "192.0.2.12"), web: true, onlyServers: true},
		{file: pair + "[check]\nfall = 7\n", web: true, wiki: true, onlyServers: true},
		{file: pair + "[sysctl]\nmanage = false\n", web: true, wiki: true},
		{file: pair + "[[vip]]\naddress = \"192.0.2.101\"\ninterface = \"eth0\"\n", wiki: true, addresses: true},
		{file: pair + "[[cluster.track]]\ninterface = \"eth0\"\n", addresses: true},
		{file: with("101:80", "101:22")},
	} {
		before, after := parse(t, pair), parse(t, c.file)
		services, addresses := Touched(before, after)
		web, wiki := services["192.0.2.100:80/tcp"] != nil, services["192.0.2.101:80/tcp"] != nil
		onlyServers := OnlyServersDiffer(before, after)
		if web != c.web || wiki != c.wiki || addresses != c.addresses || onlyServers != c.onlyServers {
			t.Errorf("%v, addresses %v, only servers %v; want %+v", services, addresses, onlyServers, c)
		}
	}
}

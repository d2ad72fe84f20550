package snat

import (
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

func mustParse(t *testing.T, text string) *config.Config {
	t.Helper()
	cfg, _, err := config.Parse("ipvsd.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

const file = `
[[virtual]]
address = "192.0.2.10:80"
forward = "nat"
snat = true
real = [{ address = "10.0.0.1:8080" }]

[[virtual]]
address = "192.0.2.10:53"
protocol = "udp"
forward = "nat"
snat = "192.0.2.10"
real = [{ address = "10.0.0.1" }]

[[virtual]]
address = "[2001:db8::10]:80"
forward = "nat"
snat = "2001:db8::10"
real = [{ address = "[2001:db8::1]:8080" }]

[[virtual]]
fwmark = 7
family = "ipv4"
forward = "nat"
snat = true
check = { port = 80 }
real = [{ address = "10.0.0.1:80" }, { address = "10.0.0.1:81" }, { address = "10.0.0.2", forward = "dr" }]
fallback = { address = "10.0.0.3:80", forward = "nat" }

[[virtual]]
address = "192.0.2.10:81"
forward = "nat"
real = [{ address = "10.0.0.1" }]

[[virtual]]
address = "192.0.2.11:0"
persistence = "5m"
forward = "nat"
snat = true
check = { port = 80 }
real = [{ address = "10.0.0.1" }]

[[virtual]]
address = "192.0.2.11:80"
forward = "nat"
snat = "192.0.2.11"
real = [{ address = "10.0.0.1" }]

[[virtual]]
address = "192.0.2.11:443"
forward = "nat"
real = [{ address = "10.0.0.1" }]
`

func TestRules(t *testing.T) {
	var got []string
	for _, r := range Rules(mustParse(t, file)) {
		got = append(got, r.String())
	}
	want := []string{"192.0.2.10:80/tcp: masquerade", "192.0.2.10:53/udp: snat to 192.0.2.10", "[2001:db8::10]:80/tcp: snat to 2001:db8::10", "fwmark 7/ipv4 to 10.0.0.1: masquerade", "fwmark 7/ipv4 to 10.0.0.3: masquerade", "192.0.2.10:81/tcp: no snat", "192.0.2.11:80/tcp: snat to 192.0.2.11", "192.0.2.11:443/tcp: no snat", "192.0.2.11:0/tcp: masquerade"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	matches := func(address string) int {
		return len(expressions(table.IPv4, Rule{Service: table.ByAddr(table.TCP, netip.MustParseAddrPort(address))}))
	}
	if one, all := matches("192.0.2.11:80"), matches("192.0.2.11:0"); one != all+2 {
		t.Errorf("%d expressions for one port, %d for all; want two fewer", one, all)
	}
}

// TestKernel writes the rules to the kernel, in a network namespace of its own.
func TestKernel(t *testing.T) {
	const inside = "SNAT_TEST_NETNS"
	if os.Getenv(inside) != "" {
		testKernel(t)
		return
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestKernel$", "-test.v")
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		t.Errorf("in the namespace:\n%s", out)
	case err != nil && os.Getenv("REQUIRE_KERNEL") == "":
		t.Skipf("no network namespace for this user: %v", err)
	case err != nil:
		t.Errorf("no network namespace: %v", err)
	}
}

func testKernel(t *testing.T) {
	rules := Rules(mustParse(t, file))
	apply := func(what string, rules []Rule, want bool) {
		t.Helper()
		if outdated, err := Outdated(rules); err != nil || outdated != want {
			t.Errorf("%s: outdated %t, %v; want %t", what, outdated, err, want)
		}
		if changed, err := Apply(rules); err != nil || changed != want {
			t.Errorf("%s: changed %t, %v; want %t", what, changed, err, want)
		}
	}
	foreign := tableOf(table.IPv4, rules)
	foreign.Name = "foreign"
	if _, err := foreign.Apply(); err != nil {
		t.Fatal(err)
	}
	tables := func(want ...string) {
		t.Helper()
		var names []string
		for _, family := range []table.Family{table.IPv4, table.IPv6} {
			list, err := nft.Get(nft.Family(family), unix.NFT_MSG_GETTABLE, unix.NLM_F_DUMP)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range list {
				names = append(names, m.Text(unix.NFTA_TABLE_NAME))
			}
		}
		if diff := cmp.Diff(want, names); diff != "" {
			t.Errorf("tables (-want +got):\n%s", diff)
		}
	}
	apply("no rules, no table", nil, false)
	apply("new", rules, true)
	apply("the same", rules, false)
	other := append([]Rule{}, rules...)
	other[0].SNAT.Address = netip.MustParseAddr("192.0.2.9")
	apply("another source", other, true)
	apply("fewer", rules[:1], true)
	tables("foreign", "ipvsd")
	if _, err := tableOf(table.IPv4, nil).Apply(); err != nil { // as another program might
		t.Fatal(err)
	}
	apply("repair", rules, true)
	tables("foreign", "ipvsd", "ipvsd")
	apply("none", nil, true)
	tables("foreign")

	many := make([]Rule, 1000)
	for i := range many {
		many[i] = Rule{Service: table.ByAddr(table.TCP, netip.AddrPortFrom(netip.MustParseAddr("192.0.2.10"), uint16(i+1)))}
	}
	apply("many", many, true)
	apply("the same many", many, false)
}

package marks

import (
	"fmt"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
)

// test/scenario/migration has the table of a real keepalived.
func TestKeepalivedTables(t *testing.T) {
	key := func(addr string) []byte { return append(netip.MustParseAddr(addr).AsSlice(), 0, 80, 0, 0) }
	const (
		web  = `{ address = "192.0.2.11:80" },`
		none = "[]"
		left = "[ip left [fwmark 1000/ipv4] false]"
	)
	type fixture struct {
		chains []string
		nft.MarkMap
	}
	unchanged := func(*fixture) {}
	for _, c := range []struct {
		name, virtuals string
		change         func(*fixture)
		want           string
	}{
		{"a port of the file", web, unchanged, left},
		{"the same mark beside an address", `{ address = "192.0.2.12:70-90", fwmark = 1000 }`, unchanged, left},
		{"another port", `{ address = "192.0.2.11:81" }`, unchanged, none},
		{"another protocol", `{ address = "192.0.2.11:80", protocol = "udp" }`, unchanged, none},
		{"addresses around the range", `{ address = "192.0.2.9:80" }, { address = "192.0.2.13:80" }`, unchanged, none},
		{"the file needs its mark", web + `{ fwmark = 1000, family = "ipv4", check.port = 80 }`, unchanged, none},
		{"another mark by hand", web + `{ fwmark = 7, family = "ipv4", check.port = 80 }`, unchanged, left},
		{"adopted", web, func(f *fixture) { f.chains = append(f.chains, adoptedChain) }, "[ip left [fwmark 1000/ipv4] true]"},
		{"a further chain", web, func(f *fixture) { f.chains = append(f.chains, "forward") }, none},
		{"another map", web, func(f *fixture) { f.Name = "services" }, none},
		{"another family", web, func(f *fixture) { f.Table.Family = unix.NFPROTO_INET }, none},
		{"another key", web, func(f *fixture) { f.Elements[0].First = []byte{0, 80} }, none},
	} {
		cfg, _, err := config.Parse("f", []byte("virtual = ["+c.virtuals+"]"))
		if err != nil {
			t.Fatal(err)
		}
		f := fixture{[]string{"in"}, nft.MarkMap{
			Table: nft.TableID{Family: unix.NFPROTO_IPV4, Name: "left"}, Name: "tcp_map",
			Elements: []nft.MarkElement{{First: key("192.0.2.10"), Last: key("192.0.2.12"), Mark: 1000}},
		}}
		c.change(&f)
		var got []any
		for _, k := range keepalivedTables(cfg, map[nft.TableID][]string{f.Table: f.chains}, []nft.MarkMap{f.MarkMap}) {
			got = append(got, k.TableID, k.Services(), k.Adopted)
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, want %s", c.name, got, c.want)
		}
	}
}

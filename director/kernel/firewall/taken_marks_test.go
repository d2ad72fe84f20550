package firewall

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestTakenMarks(t *testing.T) {
	cfg := mustParse(t, `virtual = [
		{ address = "192.0.2.10:80,443", fwmark = 3, real = ["10.0.0.1"] },
		{ address = "192.0.2.10:25", real = ["10.0.0.1"] },
		{ fwmark = 4, family = "ipv4", check.port = 80, real = ["10.0.0.1"] }]`)
	type expressions = []*nl.RtAttr
	const prerouting, output = unix.NF_INET_PRE_ROUTING, unix.NF_INET_LOCAL_OUT
	setMark := nft.SetMeta(unix.NFT_META_MARK)
	gives := func(mark uint32, matches ...expressions) expressions {
		return append(slices.Concat(matches...), nft.Immediate(nl.Uint32Attr(mark)), setMark)
	}
	to := func(addr string) expressions { return matchAddress(netip.MustParseAddr(addr)) }
	port := func(text string) expressions {
		return matchService(table.ByAddr(table.TCP, netip.MustParseAddrPort(text)))
	}
	ipv6 := expressions{nft.Meta(unix.NFT_META_NFPROTO), nft.Compare(equal, unix.NFPROTO_IPV6)}
	connection := func(register int) *nl.RtAttr {
		return nft.Expression("ct", nft.Number(unix.NFTA_CT_KEY, unix.NFT_CT_MARK), nft.Number(register, unix.NFT_REG_1))
	}
	save := expressions{nft.Immediate(nl.Uint32Attr(3)), connection(unix.NFTA_CT_SREG)}
	restore := expressions{connection(unix.NFTA_CT_DREG), setMark}
	connmark := expressions{nft.Expression("target",
		nft.Text(unix.NFTA_TARGET_NAME, "CONNMARK"), nl.NewRtAttr(unix.NFTA_TARGET_INFO, nl.Uint32Attr(3)))}
	for _, c := range []struct {
		name  string
		hook  uint32
		rules []expressions
		taken bool
	}{
		{"no rule", prerouting, nil, false},
		{"all packets", prerouting, []expressions{gives(3)}, true},
		{"outgoing packets", output, []expressions{gives(3, to("203.0.113.1"))}, true},
		{"another mark", prerouting, []expressions{gives(7)}, false},
		{"a mark without an address", prerouting, []expressions{gives(4)}, false},
		{"its own ports", prerouting, []expressions{gives(3, port("192.0.2.10:80")), gives(3, port("192.0.2.10:443"))}, false},
		{"its own port and another", prerouting, []expressions{gives(3, port("192.0.2.10:80")), gives(3, port("192.0.2.10:9"))}, true},
		{"all ports of its VIP", prerouting, []expressions{gives(3, to("192.0.2.10"))}, true},
		{"its port at all addresses", prerouting, []expressions{gives(3, port("192.0.2.10:80")[2:])}, true},
		{"the other IP version", prerouting, []expressions{gives(3, ipv6)}, false},
		{"by way of the connection", prerouting, []expressions{save, restore}, true},
		{"only the connection", prerouting, []expressions{save}, false},
		{"an unknown mark of the connection", prerouting, []expressions{restore}, false},
		{"CONNMARK", prerouting, []expressions{connmark}, true},
	} {
		rs := &ruleset{}
		reader := tableReader{ruleset: rs, table: &filterTable{family: unix.NFPROTO_INET}}
		base := &chain{table: reader.table, hook: c.hook}
		for _, r := range c.rules {
			var encoded nft.Attrs
			for _, e := range r {
				encoded = slices.Concat(encoded, e.Serialize())
			}
			base.rules = append(base.rules, reader.rule(encoded).replace(rs.marks.addRule(encoded)))
		}
		rs.chains = []*chain{base}
		got := rs.takenMarks(cfg, []netip.Addr{netip.MustParseAddr("192.0.2.1")})
		if got[table.ByMark(table.IPv4, 3)] != c.taken || got[table.ByMark(table.IPv4, 4)] {
			t.Errorf("%s: got %v, want the mark 3 taken: %t, and no other", c.name, got, c.taken)
		}
	}
}

package firewall

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestMarkings(t *testing.T) {
	const file = "[[vip]]\naddress = '192.0.2.10'\n[[virtual]]\naddress = '192.0.2.20:80'\nfwmark = 9\n" +
		"real = ['10.0.0.1']\n" +
		"[[virtual]]\nfwmark = 3\nfamily = 'ipv4'\ncheck.port = 80\nreal = ['10.0.0.1']\n"
	cfg, _, err := config.Parse("test.toml", []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	own := func() []netip.Addr {
		return []netip.Addr{netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("192.0.2.1")}
	}

	type expressions = []*nl.RtAttr
	data := func(kind int, n uint32) *nl.RtAttr {
		return nft.Data(kind, nl.Uint32Attr(n))
	}
	store := func(key uint32) *nl.RtAttr {
		return nft.Expression("meta", nft.Number(unix.NFTA_META_KEY, key), nft.Number(unix.NFTA_META_SREG, unix.NFT_REG_1))
	}
	constant := func(n uint32) *nl.RtAttr {
		return nft.Expression("immediate", nft.Number(unix.NFTA_IMMEDIATE_DREG, unix.NFT_REG_1), data(unix.NFTA_IMMEDIATE_DATA, n))
	}
	or := func(n uint32) *nl.RtAttr {
		return nft.Expression("bitwise", data(unix.NFTA_BITWISE_MASK, ^n), data(unix.NFTA_BITWISE_XOR, n))
	}
	target := func(name string, n uint32) expressions {
		info := nl.NewRtAttr(unix.NFTA_TARGET_INFO, nl.Uint32Attr(n))
		return expressions{nft.Expression("target", nft.Text(unix.NFTA_TARGET_NAME, name), info)}
	}
	mark, setMark := nft.Meta(unix.NFT_META_MARK), store(unix.NFT_META_MARK)
	hash := nft.Expression("hash", data(unix.NFTA_BITWISE_XOR, 3)) // this attribute has another meaning here
	to := func(op uint32, addr ...byte) expressions {
		return expressions{nft.Destination(table.IPv4), nft.Compare(op, addr...), constant(3), setMark}
	}
	named, everywhere := Marking{Named: true}, Marking{Named: true, Distant: true}
	missing, unknown := Marking{Missing: true}, Marking{}
	for _, tt := range []struct {
		name string
		rule expressions
		want Marking
	}{
		{"no rule", nil, missing},
		{"a constant", expressions{constant(3), setMark}, everywhere},
		{"another constant", expressions{constant(7), setMark}, missing},
		{"the priority", expressions{constant(3), store(unix.NFT_META_PRIORITY)}, missing},
		{"only a comparison", expressions{mark, nft.Compare(unix.NFT_CMP_EQ, 3, 0, 0, 0)}, missing},
		{"a key of conntrack with that number", expressions{nft.Expression("ct", nft.Number(2, 3), nft.Number(3, 1))}, missing},
		{"added bits", expressions{mark, or(3), setMark}, everywhere},
		{"some of the bits", expressions{mark, or(1), setMark}, missing},
		{"bit by bit", expressions{mark, or(1), setMark, mark, or(2), setMark}, unknown},
		{"from the connection", expressions{nft.Expression("ct"), or(4), setMark}, unknown},
		{"a hash of the mark", expressions{mark, hash, setMark}, unknown},
		{"a queue", expressions{nft.Expression("queue")}, unknown},
		{"MARK", target("MARK", 3), everywhere},
		{"CONNMARK", target("CONNMARK", 0), unknown},
		{"LOG", target("LOG", 3), missing},
		{"for a [[vip]]", to(unix.NFT_CMP_EQ, 192, 0, 2, 10), named},
		{"for another service's VIP", to(unix.NFT_CMP_EQ, 192, 0, 2, 20), named},
		{"for an own address", to(unix.NFT_CMP_EQ, 192, 0, 2, 1), named},
		{"for a foreign address", to(unix.NFT_CMP_EQ, 203, 0, 113, 1), Marking{Named: true, OnlyForeign: true}},
		{"for all but the subnet", to(unix.NFT_CMP_NEQ, 192, 0, 2), Marking{Named: true, OnlyForeign: true, Distant: true}},
	} {
		var encoded nft.Attrs
		for _, e := range tt.rule {
			encoded = slices.Concat(encoded, e.Serialize())
		}
		rs := &ruleset{}
		reader := tableReader{ruleset: rs, table: &filterTable{family: unix.NFPROTO_INET}}
		rules := []rule{reader.rule(encoded).replace(rs.marks.addRule(encoded))}
		rs.chains = []*chain{{table: reader.table, hook: unix.NF_INET_PRE_ROUTING, rules: rules}}
		found := rs.markings(cfg, own)
		if got := found[table.ByMark(table.IPv4, 3)]; got != tt.want || len(found) != 1 {
			t.Errorf("%s: got %+v, want only %+v", tt.name, found, tt.want)
		}
	}
}

package firewall

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/marks"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
)

func TestWhichTablesAreTheFirewall(t *testing.T) {
	for _, c := range []struct {
		family uint8
		name   string
		flags  uint32
		want   bool
	}{
		{unix.NFPROTO_INET, "filter", 0, true},
		{unix.NFPROTO_IPV4, "filter", 0, true},
		{unix.NFPROTO_IPV6, "filter", 0, true},
		{unix.NFPROTO_BRIDGE, "filter", 0, false},
		{unix.NFPROTO_INET, "filter", unix.NFT_TABLE_F_DORMANT, false},
		{unix.NFPROTO_IPV4, ownTable, 0, false},
		{unix.NFPROTO_IPV4, snatTable, 0, false},
		{unix.NFPROTO_IPV4, marks.Table, 0, false},
	} {
		name, flags := nft.Text(unix.NFTA_TABLE_NAME, c.name), nft.Number(unix.NFTA_TABLE_FLAGS, c.flags)
		m := nft.Message{Family: c.family, Attrs: slices.Concat(name.Serialize(), flags.Serialize())}
		if got := mayFilter(m); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

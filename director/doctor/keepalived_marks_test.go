package doctor

import (
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/marks"
	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
)

func TestMarksOfKeepalived(t *testing.T) {
	const (
		remove = "nft delete table ip keepalived_ipvs"
		both   = remove + "\n# when its connections have ended: ipvsadm -D -f 1000"
		choose = "leave the IPVS table to one program; " + ownersPage
	)
	key := table.ByMark(table.IPv4, 1000)
	for _, c := range []struct {
		name    string
		machine func(*Facts)
		want    string
	}{
		{"keepalived has ended", func(*Facts) {}, both},
		{"it only moves the VIPs", func(f *Facts) { f.Processes = []Process{{7, "keepalived", nil}} }, both},
		{"the file has the same mark", func(f *Facts) {
			v := &f.Config.Virtuals[0]
			v.Marked, v.Service.ServiceKey = v.Ports(), key
		}, remove},
		{"it still balances", (*Facts).withKeepalived, choose},
		{"its file is closed", func(f *Facts) { f.keepalived.Unread = "permission denied" }, choose},
		{"processes are hidden", func(f *Facts) { f.Blind = []string{"owner"} }, choose},
		{"no director runs", func(f *Facts) { f.PID = 0 }, ""},
		{"a shadow runs", func(f *Facts) { f.shadow = true }, ""},
	} {
		f := healthy()
		f.marks.ofKeepalived = []marks.KeepalivedTable{{
			TableID: nft.TableID{Family: unix.NFPROTO_IPV4, Name: "keepalived_ipvs"},
			Entries: []marks.KeepalivedEntry{
				{Service: key, Ports: f.Config.Virtuals[0].Ports()[0], LastAddr: netip.MustParseAddr("192.0.2.200")},
			},
		}}
		c.machine(f)
		got := ""
		for _, x := range tableConflicts(f) {
			if x.Object == "nftables table ip keepalived_ipvs" {
				got += x.Fix
			}
		}
		if got != c.want {
			t.Errorf("%s: got the cure %q, want %q", c.name, got, c.want)
		}
	}
}

package ldcommand

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/override"
)

// The commands for several holders have several users, whose holds would refuse the last drain.
func TestCommandsForHolds(t *testing.T) {
	const file = "virtual=192.0.2.10:80\n\treal=10.0.0.1:80 gate\n\tchecktype=connect\n"
	const real = " 10.0.0.1:80 --virtual 192.0.2.10:80/tcp"
	for _, tt := range []struct {
		holds map[string]override.Action
		want  []string
	}{
		{map[string]override.Action{"anna": override.Drain}, []string{"ipvsd drain" + real}},
		{
			map[string]override.Action{"anna": override.Drain, "ben": override.Disable},
			[]string{"ipvsd disable" + real + " --by ben", "ipvsd drain" + real + " --by anna --keep 0"},
		},
	} {
		var set override.Set
		for user, wish := range tt.holds {
			key := override.Key{Real: netip.MustParseAddrPort("10.0.0.1:80")}
			hold := override.NewOverride(key, set.Next(time.Now(), "lb1"), wish, time.Time{}, user, "")
			set, _ = set.Merge([]override.Override{hold})
		}
		dir := t.TempDir()
		if err := set.Write(dir); err != nil {
			t.Fatal(err)
		}
		var c conversion
		if err := c.addOverrides(convert.File{Name: "ldirectord.cf", Data: []byte(file)}, dir); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(tt.want, c.commands); diff != "" {
			t.Errorf("%v (-want +got):\n%s", tt.holds, diff)
		}
	}
}

package owntable

import (
	"maps"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

func tcp(host byte, port uint16) table.ServiceKey {
	return table.ByAddr(table.TCP, netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, host}), port))
}

func TestSelection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		missing, leaving, onOurVIP, mark := tcp(1, 80), tcp(2, 80), tcp(1, 25), table.ServiceKey{Family: table.IPv4, FWMark: 7}
		cfg := &config.Config{Virtuals: []config.Virtual{{Service: table.Service{ServiceKey: missing}}}}
		owned := map[table.ServiceKey]bool{leaving: true}
		whole := table.State{leaving: {}, onOurVIP: {}, mark: {}, tcp(3, 0): {}}
		if Select(whole, cfg, owned).ValidFor(cfg, owned) {
			t.Error("a small table isn't read as a whole")
		}
		for port := range uint16(100) {
			whole[tcp(3, port)] = table.Entry{}
		}
		s := Select(whole, cfg, owned)
		want := map[table.ServiceKey]bool{missing: true, leaving: true, onOurVIP: true, mark: true}
		if !s.ValidFor(cfg, owned) || s.Omitted != 100 || !maps.Equal(s.keys, want) {
			t.Errorf("got %+v", s)
		}
		if s.ValidFor(new(*cfg), owned) || s.ValidFor(cfg, map[table.ServiceKey]bool{tcp(4, 80): true}) {
			t.Error("it outlasts a reload, or a new virtual service")
		}
		time.Sleep(wholeInterval + time.Second)
		if s.ValidFor(cfg, owned) {
			t.Error("it never ends")
		}
	})
}

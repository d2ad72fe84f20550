package member

import (
	"net/netip"
	"testing"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
)

func TestWhenMulticastIsNeeded(t *testing.T) {
	cfg := &config.Config{Virtuals: make([]config.Virtual, 1), Cluster: &config.Cluster{
		Listen: netip.MustParseAddrPort("192.0.2.1:7946"), Sync: config.Sync{Enabled: true, ID: 1, Interface: "lo", MayMeetKeepalived: true},
	}}
	const address = "192.0.2.2:7946"
	absent := cluster.Member{Address: address, State: "absent"}
	current := cluster.Member{Name: "b", Address: address, State: "alive", Streams: true}
	var u multicast
	u.init(cfg)
	for _, tt := range []struct {
		name        string
		others      []cluster.Member
		asked, want bool
	}{
		{"no other director is known", nil, false, true},
		{"it may be keepalived", []cluster.Member{absent}, false, true},
		{"it has the stream", []cluster.Member{current}, false, false},
		{"the file asks for it", []cluster.Member{current}, true, true},
		{"it had the stream", []cluster.Member{absent}, false, false},
		{"a third one is new", []cluster.Member{current, {Address: "192.0.2.3:7946", State: "absent"}}, false, true},
	} {
		cfg.Cluster.Sync.Multicast = tt.asked
		u.follow(cfg, append(tt.others, cluster.Member{Self: true}))
		if got := len(u.wanted()) > 0; got != tt.want {
			t.Errorf("%s: multicast %t", tt.name, got)
		}
	}
}

func TestMulticastToUnknownDirector(t *testing.T) {
	for section, want := range map[string]bool{
		"":                                     false,
		"[cluster.sync]\nenabled = true":       true,
		"[cluster.sync]\nid = 7":               true,
		"[cluster.sync]\nmulticast = false":    false,
		"[cluster.sync]\nmulticast = true":     true,
		"sync = { id = 7, multicast = false }": false,
	} {
		text := "[[virtual]]\naddress = '192.0.2.10:80'\nreal = ['192.0.2.11']\n" +
			"[cluster]\nlisten = '192.0.2.1'\njoin = ['192.0.2.2']\n" + section
		cfg, _, err := config.ParseText("ipvsd.toml", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		cfg.Cluster.Sync.Interface = "lo"
		u := multicast{changed: worker.NewSignal()}
		u.follow(cfg, []cluster.Member{{Self: true}, {Address: "192.0.2.2:7946", State: "absent"}})
		if got := len(u.wanted()) > 0; got != want {
			t.Errorf("%q: multicast is %t, want %t", section, got, want)
		}
	}
}

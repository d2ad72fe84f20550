package config

import (
	"slices"
	"testing"
)

const (
	profileCluster = "[cluster]\njoin = ['192.0.2.3', '192.0.2.4']\n"
	profileVIP     = "[[vip]]\naddress = '192.0.2.10'\n"
	profileWeb     = "[[virtual]]\naddress = '192.0.2.10:80'\nreal = ['192.0.2.11']\nforward = 'nat'\n"
	profileMail    = "[[virtual]]\naddress = '192.0.2.10:25'\nreal = ['192.0.2.11']\nforward = 'nat'\n"
)

func TestProfileInUse(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       Profile
	}{
		{"only a VIP", profileVIP, RelaxedProfile},
		{"a virtual service", profileWeb, StandardProfile},
		{"a VIP beside a virtual service", "[[vip]]\naddress = '192.0.2.9'\n" + profileWeb, StandardProfile},
		{"snat", profileWeb + "snat = true\n", RelaxedProfile},
		{"snat as text", profileWeb + "snat = 'true'\n", RelaxedProfile},
		{"snat in one of two", profileWeb + profileMail + "snat = true\n", RelaxedProfile},
		{"no snat", profileWeb + "snat = false\n", StandardProfile},
		{"snat with an address that moves", profileWeb + "snat = '192.0.2.10'\n", StandardProfile},
		{"named, with only a VIP", "profile = 'standard'\n" + profileVIP, StandardProfile},
		{"named, with snat", "profile = 'fast'\n" + profileWeb + "snat = true\n", FastProfile},
		{"named, with a virtual service", "profile = 'relaxed'\n" + profileWeb, RelaxedProfile},
	} {
		if cfg, _ := mustParse(t, profileCluster+c.text); cfg.Cluster.Profile != c.want {
			t.Errorf("%s: got %q, want %q", c.name, cfg.Cluster.Profile, c.want)
		}
	}
}

func TestDiffNamesChangedDefaultProfile(t *testing.T) {
	before, _ := mustParse(t, profileCluster+profileVIP)
	after, _ := mustParse(t, profileCluster+profileVIP+profileWeb)
	const want = "[cluster] profile relaxed -> standard"
	if got := Diff(before, after); !slices.Contains(got, want) {
		t.Errorf("got %q, want %q in it", got, want)
	}
}

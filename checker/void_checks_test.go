package checker

import (
	"io"
	"net/netip"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/realserver/host"
)

func TestStaysVoid(t *testing.T) {
	for results, want := range map[string]bool{"vvv": false, "vvvv": true, "gvvvv": true, "vvvvg": false, "vvbvvv": false} {
		w := &watch{}
		for i, kind := range results {
			apply(w, Result{Void: kind == 'v', OK: kind == 'g', Start: time.Unix(int64(1+15*i), 0)})
		}
		if got := w.status.StaysVoid(); got != want {
			t.Errorf("%s, one each 15 s: got %t, want %t", results, got, want)
		}
	}
}

func TestExplainVoid(t *testing.T) {
	foreign, inVRF := netip.MustParseAddr("192.0.2.77"), netip.MustParsePrefix("192.0.2.78/24")
	s := sources{addrs: []host.Addr{{Prefix: inVRF}}}
	for _, c := range []struct {
		name       string
		source     netip.Addr
		void, want bool
	}{
		{"a foreign source", foreign, true, true},
		{"a result that counts", foreign, false, false},
		{"an address in a VRF", inVRF.Addr(), true, false},
		{"an address of a local route", netip.MustParseAddr("127.0.0.77"), true, false},
		{"no source", netip.Addr{}, true, false},
	} {
		if got := s.explainVoid(c.source, Result{Void: c.void}); got.NoSource != c.want {
			t.Errorf("%s: got %+v, want NoSource %t", c.name, got, c.want)
		}
	}
}

func TestOnceNamesMissingSource(t *testing.T) {
	spec := Spec{Type: Connect, Target: netip.MustParseAddrPort("127.0.0.1:1"), Source: netip.MustParseAddr("192.0.2.77")}
	const want = "its source 192.0.2.77 is not an address of this director"
	if got := Once(t.Context(), spec, nil, io.Discard).Reason; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

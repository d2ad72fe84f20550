package explain

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
)

func TestClientSearchSaysHowExactItIs(t *testing.T) {
	const none, fromSync = "no established connection", "what connection sync knows"
	web := []status.ClientService{{Virtual: "web"}}
	for _, tt := range []struct {
		name         string
		found        status.Client
		want, absent string
		fails        bool
	}{
		{name: "exact, nothing", absent: fromSync, fails: true},
		{name: "exact", found: status.Client{Services: web}, want: "to web", absent: fromSync},
		{name: "incomplete", found: status.Client{Incomplete: "time limit"}, want: "search ended", absent: none},
		{name: "approximate, nothing", found: status.Client{Approximate: true}, want: none, absent: "search ended"},
		{name: "approximate", found: status.Client{Approximate: true, Services: web}, want: fromSync, absent: none},
	} {
		s := explainer{
			about: "198.51.100.1", status: &status.Status{Active: true},
			findClient: func(netip.AddrPort) (status.Client, error) { return tt.found, nil },
		}
		err := s.explainClient(netip.MustParseAddrPort("198.51.100.1:0"), "")
		if (err != nil) != tt.fails {
			t.Errorf("%s: got the error %v, want one: %t", tt.name, err, tt.fails)
		}
		if got := fmt.Sprint(s.out); !strings.Contains(got, tt.want) || strings.Contains(got, tt.absent) {
			t.Errorf("%s: got %q, want %q and not %q", tt.name, got, tt.want, tt.absent)
		}
	}
}

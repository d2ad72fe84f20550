package movecheck

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

func TestMoveBesideServerWithoutVIP(t *testing.T) {
	for _, c := range []struct {
		name, after string
		port        uint16 // of the virtual service with that server
		wantBack    bool
	}{
		{"its share of the clients fails", "+x", 80, false},
		{"all clients fail", "xx", 80, true},
		{"it belongs to another virtual service", "+x", 443, true},
	} {
		e := evidenceOf(strings.Repeat("+", 30), strings.Repeat(c.after, 20), "")
		e.move.SuspendsForVIP = func(key table.ServiceKey) bool { return key.Addr.Port() == c.port }
		if got := e.failure().text; (got != "") != c.wantBack {
			t.Errorf("%s: got the failure %q, want one: %t", c.name, got, c.wantBack)
		}
	}
}

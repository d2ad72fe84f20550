package scenario

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// AllContinue uses each connection, beginning with its server, and wants none to be broken.
func AllContinue(t *testing.T, when string, p *lab.Pushes) {
	t.Helper()
	if broken := p.Start(lab.ServerFirst)(); len(broken) > 0 {
		t.Errorf("%s: %d of %d connections broke: %v", when, len(broken), len(p.Conns), broken[0])
	}
}

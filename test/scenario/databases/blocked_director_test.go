package databases

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// After too many interrupted logins, MySQL answers an address only with error 1129. That can concern the clients, too,
// even if the check has no login and the virtual service has no snat.
func TestDatabaseThatBlocksDirectorIsDown(t *testing.T) {
	for _, tt := range []struct{ name, forward, check string }{
		// Each check that rejects a certificate counts as an interrupted login. The error then comes before TLS, and hides the cause.
		{name: "TLS", forward: "dr", check: `type = "mysql", starttls = true`},
		// The operator's own MASQUERADE rule may give all clients the director's address.
		{name: "NAT", forward: "nat", check: `type = "mysql"`},
	} {
		t.Run(tt.name, func(t *testing.T) {
			const blocking = "192.168.0.102:3306"
			f := farm.New(t, 2)
			for _, h := range f.Nodes {
				farm.SetUpNodeByHand(h, farm.VIP4)
			}
			if tt.forward == "nat" {
				f.RouteForNAT()
			}
			refuseLogins(t, f.Nodes[0]).Store(accessDenied)
			refuseLogins(t, f.Nodes[1]).Store(hostBlocked)
			// The first server offers no TLS, so it has a simpler check.
			f.StartReady(`[[virtual]]
name = "db"
address = "192.168.0.105:3306"
scheduler = "rr"
forward = "` + tt.forward + `"
real = [
  { address = "192.168.0.101", check = { type = "connect" } },
  { address = "192.168.0.102", check = { ` + tt.check + ` } },
]
`)
			f.AwaitState("db", "192.168.0.101:3306", status.StateUp)
			f.AwaitState("db", blocking, status.StateDown)
			f.Await("a problem names the real server", func(s status.Status) bool {
				return slices.ContainsFunc(s.Problems, func(p status.Problem) bool { return p.Real == blocking })
			})
			if out := f.WantExit(2, "status"); !strings.Contains(out, "1129") {
				t.Errorf("the status doesn't name error 1129:\n%s", out)
			}
			for range 4 {
				conn, err := f.Client.Dial("tcp", farm.VIP4+":3306", 5*time.Second)
				if err != nil {
					t.Fatal(err)
				}
				answer, _ := io.ReadAll(conn)
				conn.Close()
				if want := f.Nodes[0].Name; !strings.HasSuffix(string(answer), want) {
					t.Errorf("a client got %q, want an answer from %s", answer, want)
				}
			}
		})
	}
}

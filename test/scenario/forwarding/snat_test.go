package forwarding

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

func snatFile(snat bool) string {
	return fmt.Sprintf(`
[check]
type = "connect"
interval = "1s"

[[virtual]]
address = %q
forward = "nat"
scheduler = "rr"
snat = %t
real = [{ address = "192.168.0.101" }, { address = "192.168.0.102" }]

[[virtual]]
address = %q
forward = "nat"
scheduler = "rr"
snat = %[2]t
real = [{ address = "fd00::101" }, { address = "fd00::102" }]
`, scenario.Target(farm.VIP4, 80), snat, scenario.Target(farm.VIP6, 80))
}

// TestSNATNeedsNftables: on a kernel without nftables for IPv4, the director reports that and keeps running.
func TestSNATNeedsNftables(t *testing.T) {
	f := farm.New(t, 2)
	f.StartWebs()
	f.StartReady(snatFile(false))
	f.Reload(snatFile(true))
	f.Await("the status says that nftables is missing", func(s status.Status) bool {
		return strings.HasPrefix(s.Kernel.Error, "snat: write the nftables table ipvsd of ipv4: ") && s.Virtuals[0].Up
	})
	f.Reload(snatFile(false))
	f.Await("nothing is missing without snat", func(s status.Status) bool { return s.Kernel.Error == "" })
}

// TestSNAT: with nat, real servers whose answers don't pass through the director
// can serve clients only if the director replaces the clients' addresses.
func TestSNAT(t *testing.T) {
	f := farm.New(t, 2)
	f.StartWebs()
	answers := func(want bool) {
		t.Helper()
		for _, vip := range []string{farm.VIP4, farm.VIP6} {
			for range 2 { // each real server once
				if answer, err := f.Client.Get("http://"+scenario.Target(vip, 80)+"/", time.Second); (err == nil) != want {
					t.Errorf("%s answers %q, %v", vip, answer, err)
				}
			}
		}
	}
	f.StartReady(snatFile(false))
	answers(false)
	f.Reload(snatFile(true))
	answers(true)

	// With a firewall mark, each real server has its own rule. `ipvsd plan` must know which ones
	// `ipvsd real` has removed.
	f.Reload(snatFile(true) + `
[[virtual]]
name = "marked"
fwmark = 1
family = "ipv4"
forward = "nat"
scheduler = "rr"
snat = true
real = [{ address = "192.168.0.101:80" }, { address = "192.168.0.102:80" }]
`)
	f.WantExit(0, "real", "remove", "marked", "192.168.0.102:80")
	lab.Eventually(t, "ipvsd plan has nothing to do", func() bool {
		_, code := f.Try("plan", "-c", f.Config())
		return code == 0
	})

	// The setting of port 80 counts there, not that of all other ports of the address.
	f.Reload(snatFile(false) + fmt.Sprintf(`
[[virtual]]
address = "%s:0"
forward = "nat"
persistence = "1m"
snat = true
check = { type = "ping" }
real = [{ address = "192.168.0.101" }]
`, farm.VIP4))
	answers(false)
	f.Reload(snatFile(false))
	answers(false)
}

// connectedPair returns both ends of a connection to a virtual service.
func connectedPair(t *testing.T, real *lab.Host, listen string, from *lab.Host, virtual string) (server, client net.Conn) {
	t.Helper()
	l, err := real.Listen("tcp", listen)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = from.Dial("tcp", virtual, 3*time.Second); err == nil {
		server, err = l.Accept()
	}
	if err == nil {
		err = pushes(server, client)
	}
	if err != nil {
		t.Fatal(err)
	}
	return server, client
}

// pushes sends a byte from one end of a connection and waits for it at the other.
func pushes(from, to net.Conn) error {
	if _, err := from.Write([]byte{1}); err != nil {
		return err
	}
	_ = to.SetReadDeadline(time.Now().Add(10 * time.Second))
	_, err := to.Read(make([]byte, 1))
	return err
}

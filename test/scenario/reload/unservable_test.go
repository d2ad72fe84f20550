package reload

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// TestUnservable compares the warnings of `ipvsd config check` with what a client gets.
func TestUnservable(t *testing.T) {
	f, _ := farm.NewDR(t, 1)
	f.Host.Web(":8080", "director")
	f.RouteForNAT()
	service := func(address, forward, real string) string {
		return fmt.Sprintf("[[virtual]]\naddress = %q\nforward = %q\nreal = [{ address = %q }]\n", address, forward, real)
	}
	const local4, local6 = farm.VIP4 + ":8080", "[" + farm.VIP6 + "]:8080"
	f.StartReady(service(local4, "dr", "127.0.0.1"))
	for _, tt := range []struct {
		name, address, forward, real, more string
		serves                             bool
	}{
		{"dr to loopback", local4, "dr", "127.0.0.1", "", true},
		{"nat to loopback", farm.VIP4 + ":81", "nat", "127.0.0.1:8080", "", false},
		{"nat to the director", farm.VIP4 + ":82", "nat", "192.168.0.103:8080", "", true},
		{"dr to loopback by IPv6", local6, "dr", "::1", "", true},
		{"nat to loopback by IPv6", "[" + farm.VIP6 + "]:81", "nat", "[::1]:8080", "", false},
		{"the VIP itself", "192.168.0.106:8080", "dr", "192.168.0.106", "", false},
		{"another virtual service", farm.VIP4 + ":83", "nat", farm.VIP4 + ":84", service(farm.VIP4+":84", "nat", "192.168.0.101:80"), false},
		{"a loopback VIP", "127.0.0.2:80", "nat", "192.168.0.101", "", false},
	} {
		f.Reload("[check]\ninterval = \"500ms\"\ntimeout = \"500ms\"\n" + service(tt.address, tt.forward, tt.real) + tt.more)
		time.Sleep(2 * time.Second) // the checks
		from := f.Client
		if strings.HasPrefix(tt.address, "127.") {
			from = f.Host
		}
		if _, err := from.Get("http://"+tt.address+"/", 2*time.Second); (err == nil) != tt.serves {
			t.Errorf("%s: the client gets %v", tt.name, err)
		}
		if out, code := farm.TryOn(t, f.Host, "config", "check", "-c", f.Config()); code != 0 || strings.Contains(out, "warning") == tt.serves {
			t.Errorf("%s: config check: exit %d\n%s", tt.name, code, out)
		}
	}
}

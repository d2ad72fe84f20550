package migration

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestImportedRoutes runs the real keepalived, and then ipvsd with the imported file: both set the
// same routes, rules and label, and a client behind a router reaches the address only with them.
func TestImportedRoutes(t *testing.T) {
	f := farm.New(t, 0)
	f.Host.Web(":80", "director")
	f.Client.AddAddr("lo", "198.51.100.1/32")
	conf := f.Path("keepalived.conf")
	farm.WriteFile(t, conf, `vrrp_instance VI {
	interface eth0
	virtual_router_id 5
	virtual_ipaddress {
		192.168.0.105/24 dev eth0 label eth0:1
	}
	virtual_routes {
		src 192.168.0.105 to 203.0.113.0/24 via 192.168.0.1 dev eth0 priority 5
		0.0.0.0/0 gw 192.168.0.1 table 100
		10.7.0.0/16 dev eth0 scope link
		blackhole 10.8.0.0/16
	}
	virtual_rules {
		from 192.168.0.105/32 table 100 preference 500
	}
}
`, 0o644)
	noise := regexp.MustCompile(` proto \w+`)
	observe := func(who string) []string {
		lab.Eventually(t, who+" serves the distant client", func() bool {
			out, _ := f.Client.Try("curl", "-sm", "1", "--interface", "198.51.100.1", "http://192.168.0.105/")
			return strings.Contains(out, "director")
		})
		lines := strings.Split(noise.ReplaceAllString(f.Host.Run("sh", "-c", "ip route; ip route show table 100; ip rule"), ""), "\n")
		slices.Sort(lines)
		return append(lines, fmt.Sprint(strings.Contains(f.Host.Run("ip", "address", "show", "label", "eth0:1"), farm.VIP4)))
	}
	f.Host.Private("/run")
	keepalived := f.Host.Start("keepalived", "--dont-fork", "--log-console", "--vrrp", "-f", conf)
	want := observe("keepalived")
	keepalived.Signal(syscall.SIGTERM)
	if err := keepalived.Wait(10 * time.Second); err != nil {
		t.Fatal(err)
	}

	file := f.Host.Run("sh", "-c", `"$0" config import --join 192.168.0.103 "$1" 2>/dev/null`, farm.Binary(), conf)
	f.StartReady(withoutKey(file))
	if got := observe("ipvsd"); !slices.Equal(got, want) {
		t.Errorf("ipvsd:\n%s\nkeepalived:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

package install

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestHookOutlivesSignal restarts and stops the director while a hook runs. systemd
// signals only the director, so the hook finishes.
func TestHookOutlivesSignal(t *testing.T) {
	n, _ := farm(t)
	m := boot(t, n.Host("restart-host", "192.168.0.103/24"))
	m.dpkg("-i", deb(newer))
	const log = "/var/lib/ipvsd/hooks"
	m.write("/etc/ipvsd/ipvsd.toml", services+`
[cluster]
join = ["192.168.0.103"]
interface = "eth0"
[cluster.hooks]
active = ["/bin/sh", "-c", "echo begins >>`+log+`; sleep 1; echo ends >>`+log+`"]
`)
	m.run("ipvsd", "cluster", "keygen", "-o", "/etc/ipvsd/cluster.key")
	for _, action := range []string{"restart", "stop"} {
		m.run("sh", "-c", "systemctl stop ipvsd; rm -f "+log+"; systemctl start ipvsd")
		lab.Within(t, patience, "the hook runs", func() bool { return m.is("test", "-s", log) })
		if got := m.run("sh", "-c", "cat "+log+"; systemctl "+action+" ipvsd"); got != "begins\n" {
			t.Fatalf("before the %s, the hook wrote %q", action, got)
		}
		if got := m.run("cat", log); !strings.HasPrefix(got, "begins\nends\n") {
			t.Errorf("%s: the hook wrote %q", action, got)
		}
	}
}

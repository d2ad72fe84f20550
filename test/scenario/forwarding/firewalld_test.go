package forwarding

import (
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

func TestFirewalld(t *testing.T) {
	w := newWalled(t, []string{farm.VIP4, farm.VIP6}, walledAll...)
	w.everyMode("firewalld",
		func() {
			// The package's installation script makes this link.
			w.sh(`mkdir -p /run/dbus; cd /usr/share/polkit-1/actions
				ln -sf org.fedoraproject.FirewallD1.server.policy.choice org.fedoraproject.FirewallD1.policy`)
			w.Host.Start("dbus-daemon", "--system", "--nofork", "--nopidfile")
			lab.Within(t, time.Minute, "D-Bus runs", func() bool {
				_, err := w.Host.Try("test", "-S", "/run/dbus/system_bus_socket")
				return err == nil
			})
			w.Host.Start("firewalld", "--nofork", "--nopid")
			lab.Eventually(t, "firewalld runs", func() bool {
				time.Sleep(3 * time.Second)
				_, err := w.Host.Try("firewall-cmd", "--state")
				return err == nil
			})
			// As docs/firewall.md says for firewalld 2.
			w.sh(`case $(firewall-cmd --version) in 1.*) exit 0 ;; esac
				firewall-cmd --permanent --add-interface=eth0; firewall-cmd --permanent --remove-forward`)
		},
		func() { w.sh("firewall-cmd --reload") },
		func(rules string) { w.sh(rules) })
	w.reopens("firewall-cmd --permanent --add-rich-rule='rule port port=7001 protocol=tcp reject'; firewall-cmd --reload")
}

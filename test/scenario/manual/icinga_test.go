package manual

import (
	"bufio"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/lab"
)

// icingaObjects checks every second, and sends the state and the parsed performance data to a port, in Graphite's format.
const icingaObjects = `
object CheckerComponent "checker" {}
object GraphiteWriter "graphite" { enable_send_metadata = true; service_name_template = "ipvsd" }
object Host "lb1" { check_command = "ipvsd"; enable_active_checks = false }
object Service "ipvsd" { host_name = "lb1"; check_command = "ipvsd"; check_interval = 1s; retry_interval = 1s }
`

// TestIcinga sets up Icinga 2 as docs/monitoring.md says, and reads what it makes of the plug-in's results.
func TestIcinga(t *testing.T) {
	page := farm.ReadFile(t, "../../../docs/monitoring.md")
	w := newWalk(t)
	director := w.hosts["lb1"]
	web1, web2 := w.hosts["web1"].Web(":80", "web1"), w.hosts["web2"].Web(":80", "web2")
	graphite, err := director.Listen("tcp", "127.0.0.1:2003")
	if err != nil {
		t.Fatal(err)
	}
	defer graphite.Close()
	var values sync.Map
	go func() {
		if c, err := graphite.Accept(); err == nil {
			for lines := bufio.NewScanner(c); lines.Scan(); {
				if f := strings.Fields(lines.Text()); len(f) == 3 {
					values.Store(f[0], f[1])
				}
			}
		}
	}()
	farm.WriteFile(t, w.dir+"/icinga2.conf", regexp.MustCompile("object CheckCommand[^`]*").FindString(page)+icingaObjects, 0o644)
	w.must("lb1", `apt install -y ./ipvsd_*.deb; usermod -aG ipvsd nagios
ipvsd init --vip 192.168.0.105:80 --real 192.168.0.101,192.168.0.102; systemctl start ipvsd
install -d -o nagios /run/icinga2; install -m 644 icinga2.conf /run/icinga2`)
	icinga := director.Start("icinga2", "daemon", "-c", "/run/icinga2/icinga2.conf")
	farm.LogOnFailure(t, "icinga2", icinga)
	reports := func(state, realsUp string) {
		t.Helper()
		lab.Within(t, time.Minute, "state "+state+" with "+realsUp+" real servers", func() bool {
			gotState, _ := values.Load("ipvsd.metadata.state")
			gotUp, _ := values.Load("ipvsd.perfdata.reals_up.value")
			return gotState == state && gotUp == realsUp
		})
	}
	reports("0", "2")
	web1.Close()
	reports("1", "1")
	web2.Close()
	reports("2", "0")
	web2.Reopen()
	reports("1", "1")
	w.must("lb1", "systemctl disable --now ipvsd")
	reports("2", "1") // without a director there are no new data
}

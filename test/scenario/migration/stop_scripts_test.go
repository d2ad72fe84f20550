package migration

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// TestScriptStopsKeepalived imports pairs whose script stops keepalived when the local server is dead, follows the doctor's
// advice, and lets that server die.
func TestScriptStopsKeepalived(t *testing.T) {
	const instance = "vrrp_instance A {\ninterface eth0\npriority PRIORITY\nvirtual_ipaddress {\n" + farm.VIP4 + "/24\n}\n"
	track := scenario.ShellBlock(t, "docs/migrating-from-keepalived.md", "fault-file")
	for name, tt := range map[string]struct{ conf, track string }{
		"track with a weight": {"vrrp_script s {\nscript SCRIPT\ninterval 3\nweight -2\n}\n" + instance + "track_script {\ns\n}\n}\n", ""},
		"notify_down": {instance + "}\nvirtual_server " + farm.VIP4 + " 80 {\ndelay_loop 2\nlb_kind DR\nprotocol TCP\n" +
			"real_server OWN 80 {\nnotify_down SCRIPT\nTCP_CHECK {\nretry 0\n}\n}\n}\n", track},
		"notify_master": {instance + "notify_master SCRIPT\n}\n", track},
	} {
		t.Run(name, func(t *testing.T) {
			c := farm.ClusterOf(farm.New(t, 0), 2)
			one, two := c.Directors[0], c.Directors[1]
			web := one.Host.Web(":80", one.Name)
			two.Host.Web(":80", two.Name)
			c.StartWith(func(i int) string { return importAndMend(c, i, tt.conf) + tt.track })
			scenario.OutageAfter(c, two.Name, func() {
				web.Close()
				if name == "notify_master" { // it runs when the VIP returns
					one.Must("failover", "--force")
					two.Try("failover", "--force")
				}
			})
			if tt.track != "" {
				lab.Eventually(t, "the script writes the file", func() bool {
					_, err := one.Host.Try("test", "-s", "/run/ipvsd/fault")
					return err == nil
				})
				web.Reopen() // a stopped keepalived didn't return either
			}
			time.Sleep(20 * time.Second)
			if one.HoldsVIP() {
				t.Fatal("the VIP has returned to the failed director")
			}
			scenario.OutageAfter(c, two.Name, func() {})
		})
	}
}

// importAndMend returns the imported configuration of a director, and replaces the line that the doctor names.
func importAndMend(c *farm.Cluster, i int, conf string) string {
	const test = "#!/bin/bash\n: </dev/tcp/127.0.0.1/80 && exit\n"
	d := c.Directors[i]
	d.Host.Private("/run")
	d.Host.Run("mkdir", "/run/ipvsd")
	script := d.Save("watch", test+"/etc/init.d/keepalived stop\n")
	conf = strings.NewReplacer("SCRIPT", script, "PRIORITY", fmt.Sprint(150-50*i), "OWN", fmt.Sprint("192.168.0.", 111+i)).Replace(conf)
	toml := d.Host.Run("sh", "-c", `"$0" config import --join 192.168.0.111,192.168.0.112 "$1" 2>/dev/null || test $? = 3`,
		farm.Binary(), d.Save("keepalived.conf", conf))
	toml = strings.NewReplacer("/etc/ipvsd/cluster.key", c.Key, "[cluster]\n", fmt.Sprintf("[cluster]\nname = %q\n", d.Name)).Replace(toml)
	d.Write(toml)
	out := strings.Join(strings.Fields(d.WantExit(2, "doctor", "-c", d.Config())), " ")
	advice := regexp.MustCompile(`watch:3 .*?"([^"]+)" instead.*?(weight = \d+)`).FindStringSubmatch(out)
	if advice == nil {
		c.T.Fatalf("the doctor names no replacement: %s", out)
	}
	d.Save("watch", test+advice[1]+"\n")
	return strings.Replace(toml, "weight = 2", advice[2], 1) + "\n"
}

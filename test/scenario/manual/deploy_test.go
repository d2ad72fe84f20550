package manual

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// sshForDeploy starts an sshd that accepts the key in the working directory.
const sshForDeploy = `mkdir -p /run/sshd
ssh-keygen -q -t ed25519 -N '' -f key
install -m 600 key /run/host-key
install -m 644 key.pub /run/keys
usermod --password '*' deploy
/usr/sbin/sshd -f /dev/null -h /run/host-key -o AuthorizedKeysFile=/run/keys -o StrictModes=no -o KexAlgorithms=curve25519-sha256`

// TestDeployRecipes follows docs/deploy.md while clients are served.
func TestDeployRecipes(t *testing.T) {
	w := newWalk(t)
	recipe := func(name string) string { return scenario.ShellBlock(t, "docs/deploy.md", name) }
	for _, name := range []string{"web1", "web2", "web3", "web4"} {
		w.hosts[name].Web(":80", name)
		farm.SetUpNodeByHand(w.hosts[name], farm.VIP4)
	}
	w.hosts["lb1"].Own("/home")
	w.must("lb1", `apt install -y ./ipvsd_*.deb
ipvsd init --vip 192.168.0.105:80 --real web1=192.168.0.101,web2=192.168.0.102
systemctl start ipvsd`)
	client := w.hosts["client"]
	const url = "http://" + farm.VIP4 + "/"
	answers := func(n int) map[string]int {
		by := map[string]int{}
		for range n {
			server, _ := client.Get(url, time.Second)
			by[server]++
		}
		return by
	}
	awaitServers := func(want ...string) {
		t.Helper()
		lab.Eventually(t, "the answers come from "+strings.Join(want, ", "), func() bool {
			return slices.Equal(slices.Sorted(maps.Keys(answers(40))), want)
		})
	}
	awaitServers("web1", "web2")
	load := client.Load(url, lab.Every(200*time.Millisecond))

	w.must("lb1", recipe("canary"))
	awaitServers("web1", "web2", "web3")
	if got := answers(200)["web3"]; got < 4 || got > 20 {
		t.Errorf("the canary got %d of 200 requests, want about 10", got)
	}
	w.must("lb1", recipe("canary-end"))
	awaitServers("web1", "web2")

	w.run(&block{place: "green", table: true, text: recipe("green")}, "lb1")
	w.must("lb1", "ipvsd apply; sleep 5")
	awaitServers("web1", "web2")
	w.must("lb1", recipe("to-green"))
	awaitServers("web3", "web4")
	w.must("lb1", recipe("to-blue"))
	awaitServers("web1", "web2")

	w.must("lb1", recipe("ci-user")+sshForDeploy)
	lab.Eventually(t, "sshd listens", func() bool {
		_, err := w.hosts["lb1"].Try("test", "-s", "/run/sshd.pid")
		return err == nil
	})
	t.Cleanup(func() { w.hosts["lb1"].Run("sh", "-c", "kill $(cat /run/sshd.pid)") })
	farm.WriteFile(t, w.dir+"/deploy", "#!/bin/sh\nfor i in 1 2 3 4; do curl -s "+url+"; done >during\n", 0o755)
	w.must("client", `ssh() { command ssh -F none -i key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null "$@"; }`+"\n"+recipe("ci"))
	if got := farm.ReadFile(t, w.dir+"/during"); strings.Count(got, "web2") != 4 {
		t.Errorf("the answers during the deploy were %q, want four of web2", got)
	}
	awaitServers("web1", "web2")

	if report := load.Stop(); len(report.Failed) > 0 {
		t.Errorf("requests failed: %v", report)
	}
}

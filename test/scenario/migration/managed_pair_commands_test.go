package migration

import (
	"regexp"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
)

// looksLikeStandby checks what commands say on a director without a daemon.
func (n *managedNode) looksLikeStandby() {
	n.t.Helper()
	for command, want := range map[string]int{
		"status": 1, "status --nagios": 2, "drain 192.168.0.102": 1, "apply": 1, "plan": 1,
		"enable web1 --socket /run/ipvsd-ldirectord/ldirectord.cf.sock": 1,
	} {
		out, code := farm.TryOn(n.t, n.Host, strings.Fields(command)...)
		if code != want {
			n.t.Errorf("%s: %s exits with %d, want %d", n.Name, command, code, want)
		}
		scenario.Says(n.t, out, "may be normal")
		if regexp.MustCompile(`ipvsd init|systemctl`).MatchString(out) {
			n.t.Errorf("%s: %s leads to ipvsd.service: %s", n.Name, command, out)
		}
	}
}

// saysChangesAreLocal checks the standard error of the commands that change real servers.
func (n *managedNode) saysChangesAreLocal() {
	n.t.Helper()
	const want = "note: this affects only this director, not one that takes over the VIP; see docs/drain.md"
	for _, command := range []string{"drain", "disable --json", "enable --wait 192.168.0.101", "real set --weight 1 192.168.0.105:80"} {
		if got := strings.TrimSpace(n.sh("ipvsd " + command + " 192.168.0.102 2>&1 >/dev/null")); got != want {
			n.t.Errorf("%s: standard error has %q, want %q", command, got, want)
		}
	}
}

// keepOutDuring keeps web2 out, as docs/drain.md says, while the VIP moves from lb1 to lb2.
func (p *managedPair) keepOutDuring(move func()) {
	p.t.Helper()
	block := func(name string) string { return scenario.ShellBlock(p.t, "docs/drain.md", name) }
	p.onBoth(block("maintenance-setup"))
	p.one.sh("ipvsd apply; ipvsd drain 192.168.0.102 --wait")
	load := p.client.Load("http://"+farm.VIP4+"/", lab.Every(100*time.Millisecond), lab.Deadline(3*time.Second))
	p.onBoth(block("maintenance-begin"))
	time.Sleep(3 * time.Second)
	p.one.sh("ipvsd enable 192.168.0.102")
	move()
	time.Sleep(4 * time.Second) // two more health checks
	if r := load.Stop(); r.Servers["web2"].Count > 0 {
		p.t.Errorf("web2 got clients during its maintenance: %v", r)
	}
	p.onBoth(block("maintenance-end"))
	p.awaitActive(p.two, farm.VIP4)
}

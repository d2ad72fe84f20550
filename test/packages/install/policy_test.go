package install

import "strings"

// upgradeAgainstPolicy installs a package while policy-rc.d forbids everything for one service. The daemons must keep running.
func (m *machine) upgradeAgainstPolicy(service, file string) {
	m.t.Helper()
	const policy = "/usr/sbin/policy-rc.d"
	const daemons = "pgrep -x 'ipvsd|ldirectord'"
	m.write(policy, "#!/bin/sh\n[ $1 != "+service+" ] || exit 101\n")
	m.run("chmod", "+x", policy)
	before := m.sh("root", daemons)
	if out := m.dpkg("-i", file); !strings.Contains(out, "policy-rc.d forbids a restart") {
		m.t.Errorf("dpkg doesn't say why the old version keeps running:\n%s", out)
	}
	if after := m.sh("root", daemons); after != before {
		m.t.Errorf("policy-rc.d forbids to restart %s, but the processes %q became %q", service, before, after)
	}
	m.run("rm", policy)
}

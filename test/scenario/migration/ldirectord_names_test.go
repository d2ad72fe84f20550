package migration

import (
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// TestLdirectordHostNames has a real server with a host name, and with a second address that the file writes as a number.
func TestLdirectordHostNames(t *testing.T) {
	f := newLdFarm(t)
	f.Host.Run("mount", "--bind", f.Save("hosts", "192.168.0.101 one\nfd00::101 one\n"), "/etc/hosts")
	f.Host.Run("mkdir", "/run/out")
	const six = "virtual6=[fd00::105]:80\n\treal6=[fd00::101]:80 gate\n\tchecktype=on\n"
	f.put(defaultCF, "maintenancedir=/run/out\n"+cfHead+strings.Replace(cfWeb, "192.168.0.101", "one", 1)+six)
	awaitEntries := func(what string, n int) {
		t.Helper()
		lab.Eventually(t, what, func() bool { return strings.Count(f.Table(), "101") == n })
	}
	f.want(0, "ldirectord start")
	awaitEntries("both addresses serve", 2)
	f.want(0, "ipvsd drain one", "one (192.168.0.101:80)")
	awaitEntries("the named address is out", 1)
	f.put("/run/out/one", "")
	awaitEntries("the file in maintenancedir takes out all addresses of the host", 0)
}

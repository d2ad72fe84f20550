package migration

import (
	"strings"
	"testing"
)

// TestLdirectordFallbackByNAT: operators learn before an outage that the kernel would drop the clients of a fallback.
func TestLdirectordFallbackByNAT(t *testing.T) {
	const warning = "the kernel drops packets that nat sends from the network to 127.0.0.1"
	f := newLdFarm(t)
	for method, want := range map[string]bool{"masq": true, "gate": false} {
		f.put(defaultCF, cfHead+cfWeb+"\tfallback=127.0.0.1:80 "+method+"\n")
		out := f.want(0, "ipvsd ldirectord-daemons rehearse standby "+defaultCF)
		if strings.Contains(out, warning) != want {
			t.Errorf("%s: the installation says %q", method, out)
		}
	}
}

package ordinary

import (
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// statefulPolicy follows Debian's /etc/nftables.conf, whose chains are empty.
const statefulPolicy = `table inet filter {
	chain input {
		type filter hook input priority filter; policy drop;
		ct state established,related accept
		ct state invalid drop
		iif lo accept
	}
	chain forward {
		type filter hook forward priority filter; policy drop;
		ct state established,related accept
	}
}
`

// statefulNftables closes all but what "ipvsd firewall" opens. Its rules stand at the end of the file, which the
// operator loads after each change.
func statefulNftables(f *testFarm) {
	debians := f.ruleset
	f.ruleset = func(d *director) string {
		return debians(d) + statefulPolicy + d.Host.Run(farm.Binary(), "firewall", "--format", "nftables", "-c", d.Config())
	}
	f.afterWrite = (*director).loadRuleset
}

// loadRuleset does what "systemctl reload nftables" does.
func (d *director) loadRuleset() {
	d.Host.Run("nft", "-f", d.Save("nftables.conf", d.farm.ruleset(d)))
}

// reloadFirewall lets each server send 50 packets a second on each connection meanwhile.
func reloadFirewall(f *testFarm) {
	if f.marked {
		f.outage = 300 * time.Millisecond // new connections fail until the rules for the mark are back
	}
	streams := f.openPushes()
	end := time.Now().Add(3 * time.Second)
	wait := streams.start("during the reload", func(c pushed) error {
		for ; time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			if err := send(c.server, c.client, 100); err != nil {
				return err
			}
		}
		return nil
	})
	time.Sleep(time.Second)
	for _, d := range f.directors {
		d.loadRuleset()
	}
	wait()
}

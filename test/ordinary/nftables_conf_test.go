package ordinary

import (
	"time"

	"github.com/ipvsd/ipvsd/test/lab"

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

// statefulNftables closes all but what "ipvsd firewall" opens. After each change, the operator appends these rules
// to the file, as the manual says, and loads it.
func statefulNftables(f *testFarm) {
	f.equip(func(d *director) { d.ownRules = statefulPolicy })
	f.afterWrite = func(d *director) {
		d.ownRules += d.Host.Run("sh", "-ec", `"$0" firewall --format nftables -c "$1" 2>/dev/null`, farm.Binary(), d.Config())
		d.loadRuleset()
	}
}

// loadRuleset does what "systemctl reload nftables" does.
func (d *director) loadRuleset() {
	d.Host.Run("nft", "-f", d.Save("nftables.conf", farm.ReadFile(d.T, "/etc/nftables.conf")+d.ownRules))
}

// reloadFirewall lets each server send 50 packets a second on each connection meanwhile.
func reloadFirewall(f *testFarm) {
	if f.marked {
		f.outage = 300 * time.Millisecond // new connections fail until the rules for the mark are back
	}
	streams := f.openPushes()
	end := time.Now().Add(3 * time.Second)
	wait := streams.Start(func(c lab.Pushed) error {
		for ; time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
			if err := lab.Send(c.Server, c.Client, 100); err != nil {
				return err
			}
		}
		return nil
	})
	time.Sleep(time.Second)
	for _, d := range f.directors {
		d.loadRuleset()
	}
	if broken := wait(); len(broken) > 0 {
		f.t.Errorf("%d of %d connections broke during the reload: %v", len(broken), len(streams.Conns), broken[0])
	}
}

package ordinary

import (
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// pastChores make up a history. Unlike chores, they begin and end with any director as the holder.
var pastChores = []chore{
	{name: "failover", do: func(f *farm) { f.holder().ipvsd("failover") }},
	{name: "upgrade", do: upgrade},
	{name: "restart", do: restartInTurn},
	{name: "restart-together", do: restartTogether},
	{name: "restart-during-failover", do: restartDuringFailover},
	{name: "reboot", do: func(f *farm) {
		d := f.holder()
		d.stop(syscall.SIGTERM)
		d.ForgetIPVS()
		d.startAndJoin()
	}},
	{name: "crash", do: func(f *farm) {
		d := f.holder()
		d.powerOff()
		time.Sleep(3 * time.Second)
		d.Heal()
		d.startAndJoin()
	}},
	{name: "blink", do: blink},
	{name: "failed-track", do: func(f *farm) {
		d := f.holder()
		sh(d.Host, "ip link set uplink down")
		lab.Within(f.t, 15*time.Second, "the VIP leaves "+d.Name, func() bool { return f.holder() != d })
		sh(d.Host, "ip link set uplink up")
	}},
	{name: "replace-director", do: replaceDirector},
	{name: "restore-standby", do: restoreStandby},
	{name: "add-server", needs: realServers, do: func(f *farm) { f.useServers(0, 1, 2) }},
	{name: "drain", needs: realServers, do: drain},
}

// holder waits until one director has the VIP.
func (f *farm) holder() *director {
	f.t.Helper()
	lab.Within(f.t, 15*time.Second, "one director has the VIP", func() bool {
		f.active = f.holders(f.vip)
		return len(f.active) == 1
	})
	return f.active[0]
}

func (f *farm) lastStandby() *director {
	last := len(f.directors) - 1
	if f.directors[last] == f.holder() {
		last--
	}
	return f.directors[last]
}

// startAndJoin waits for a status without problems, as the manual tells an operator to.
func (d *director) startAndJoin() {
	d.start()
	time.Sleep(3 * time.Second)
	d.farm.expectCleanStatus()
}

// upgrade runs the commands of the package on each director. The package ignores their exit status.
func upgrade(f *farm) {
	for _, d := range slices.Backward(f.directors) {
		if d != f.holder() {
			d.restart()
			continue
		}
		_, _ = d.try("failover")
		d.restart()
		_, _ = d.try("failover", "--unpin")
	}
}

func restartDuringFailover(f *farm) {
	d := f.holder()
	command := d.Start(os.Getenv(binaryVar), "failover", "--socket", d.path("socket"))
	time.Sleep(300 * time.Millisecond)
	d.restart()
	lab.Eventually(f.t, "the command has ended", func() bool { return !command.Running() })
}

func blink(f *farm) {
	for _, d := range f.directors {
		d.Cut()
	}
	time.Sleep(300 * time.Millisecond)
	for _, d := range f.directors {
		d.Heal()
	}
	time.Sleep(5 * time.Second) // until a standby may be chosen again
}

// replaceDirector replaces a dead standby by a machine with another name and address.
func replaceDirector(f *farm) {
	dead := f.lastStandby()
	dead.powerOff()
	time.Sleep(2 * time.Second)
	next := f.newDirector(dead.priority)
	f.directors[slices.Index(f.directors, dead)] = next
	for _, d := range f.directors {
		d.write()
		if d != next {
			d.ipvsd("apply")
		}
	}
	next.startAndJoin()
}

// restoreStandby starts a director with its state from before a failover and back, and with the present file.
func restoreStandby(f *farm) {
	holder, d := f.holder(), f.lastStandby()
	d.stop(syscall.SIGTERM)
	sh(d.Host, "cp -a %s %[1]s.backup", d.path("state"))
	d.startAndJoin()
	for _, to := range []*director{d, holder} {
		if f.holder() != to {
			d.ipvsd("failover", "--to", to.Name)
		}
	}
	d.stop(syscall.SIGTERM)
	d.ForgetIPVS()
	sh(d.Host, "rm -r %s; mv %[1]s.backup %[1]s", d.path("state"))
	d.startAndJoin()
}

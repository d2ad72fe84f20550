package main

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// The pairs with source NAT. Both have the VIP as their source.
var (
	ourSNAT   = kind{name: "ipvsd"}
	theirSNAT = kind{name: "keepalived with conntrackd", advert: "1"}
)

// conntrackdFile makes conntrackd write each entry into the standby's kernel at once, as ipvsd does. So it needs no hooks.
// The values are this director's address, the other's, and a folder.
const conntrackdFile = `Sync {
	Mode FTFW {
		DisableExternalCache on
	}
	UDP {
		IPv4_address %[1]s
		IPv4_Destination_Address %[2]s
		Port 3780
		Interface eth0
		SndSocketBuffer 1249280
		RcvSocketBuffer 1249280
	}
}
General {
	Systemd off
	HashSize 32768
	HashLimit 262144
	LockFile %[3]s/conntrackd.lock
	UNIX {
		Path %[3]s/conntrackd.socket
	}
	NetlinkBufferSize 2097152
	NetlinkBufferSizeMaxGrowth 8388608
	Filter From Kernelspace {
		Protocol Accept {
			TCP
		}
		Address Ignore {
			IPv4_address 127.0.0.1
			IPv4_address %[1]s
		}
	}
}
`

// addSNAT gives a director with keepalived what ipvsd does by itself.
func (d *duo) addSNAT(l, other *director) {
	l.host.Run("nft", fmt.Sprintf(`table ip nat {
		chain postrouting {
			type nat hook postrouting priority srcnat
			ct original ip daddr %s snat to %[1]s
		}
	}`, shared))
	l.host.SetSysctl("net.ipv4.vs.conntrack", "1")
	l.host.SetSysctl("net.netfilter.nf_conntrack_tcp_be_liberal", "1") // for the way back
	file := l.dir + "/conntrackd.conf"
	d.b.stage.must(os.WriteFile(file, fmt.Appendf(nil, conntrackdFile, l.addr, other.addr, l.dir), 0o600))
	l.conntrackd = l.host.Start("conntrackd", "-C", file)
	d.b.stage.Cleanup(l.conntrackd.Kill)
}

// snatPair returns a pair on a stage of its own. Without a kind, it has no directors.
func (b *bench) snatPair(k *kind) (p *busyPair, end func()) {
	own := &bench{options: b.options, report: b.report, stage: &stage{}}
	if k == nil { // nothing translates the sources
		return own.busyPair("nat"), own.stage.strike
	}
	p = own.busyPair(snatMethod)
	p.start(*k, false)
	return p, own.stage.strike
}

// benchSNATSurvival counts the connections that break when the active director's machine dies. Their servers send first.
func benchSNATSurvival(b *bench) {
	const clients, each = 10, 20
	var broken [2]int
	for i, k := range []kind{ourSNAT, theirSNAT} {
		p, end := b.snatPair(&k)
		p.farm.Run("tc", "qdisc", "del", "dev", "eth0", "ingress") // these connections are real
		pushes := lab.ServePushes(pushPort, p.farm)
		for n := range clients {
			client := p.host(fmt.Sprint("reader", n), fmt.Sprint("192.168.0.", 40+n))
			pushes.Open(fmt.Sprint(shared, ":", pushPort), 20000+n/2*each, each, client)
		}
		time.Sleep(3 * time.Second)
		p.active.host.Cut()
		p.active.slay()
		lab.Eventually(p.b.stage, "the standby takes over", func() bool {
			return strings.Contains(p.standby.host.Run("ip", "address"), shared)
		})
		broken[i] = len(pushes.Start(func(c lab.Pushed) error { return lab.Send(c.Server, c.Client, 100) })())
		end()
	}
	b.report.row(row{
		what: fmt.Sprintf("`snat`: broken of %d resting connections when the active director dies", clients*each),
		ours: fmt.Sprint(broken[0]), peer: fmt.Sprint(theirSNAT.name, " ", broken[1]), bar: "0", pass: broken[0] == 0,
	})
}

// benchSNATCost compares the instructions for a connection at a low rate, and at the highest that conntrackd manages:
// its pair then leaves the processor idle for a twentieth of the time. All machines share one, so real ones manage more.
func benchSNATCost(b *bench) {
	const low, mostBusy, goal = 300, 0.95, 0.5
	debug.SetGCPercent(-1) // see forwardingMethod.bench
	b.stage.must(os.WriteFile("/sys/kernel/mm/transparent_hugepage/enabled", []byte("never"), 0))

	rates := []int{low, 0}
	measure := func(k *kind) []usage {
		p, end := b.snatPair(k)
		defer end()
		at := p.snatMeter()
		first := at(low)
		if rates[1] == 0 {
			rates[1] = int(mostBusy*float64(time.Second)/(first.machine+first.standby)) / batchClients * batchClients
		}
		return []usage{first, at(rates[1])}
	}
	peers, ours, floors := measure(&theirSNAT), measure(&ourSNAT), measure(nil)
	for i, rate := range rates {
		report := func(machines string, our, their float64) {
			b.report.row(row{
				what: fmt.Sprintf("`snat`, a connection, %s a second, %s", withComma(float64(rate)), machines),
				ours: withComma(our), peer: theirSNAT.name + " " + withComma(their), ratio: our / their,
				bar: fmt.Sprintf("≤ %.2f ×", goal), pass: our/their <= goal,
			})
		}
		our, their := ours[i].minus(floors[i]), peers[i].minus(floors[i])
		report("the active machine", our.machine, their.machine)
		report("both machines", our.machine+our.standby, their.machine+their.standby)
	}
}

// snatMeter returns a function that measures a connection at one rate.
func (p *busyPair) snatMeter() func(rate int) usage {
	const seconds = 4
	idle, idleTime := p.use(func() { time.Sleep(10 * time.Second) })
	return func(rate int) usage {
		p.b.stage.must(p.sender.send(lastingConnection, rate, rate)) // so that as many connections end as begin
		n, before := rate*seconds, p.arrived()
		used, took := p.use(func() { p.b.stage.must(p.sender.send(lastingConnection, n, rate)) })
		if arrived := p.arrived() - before; arrived < n*len(lastingConnection.frames)*99/100 {
			p.b.stage.Fatalf("only %d packets of %d connections have arrived", arrived, n)
		}
		each := used.minus(idle.times(quotient(took, idleTime))).times(1 / float64(n))
		p.b.tell("%d a second: %.0f instructions with the sender, daemons %.0f, standby %.0f; the processor is %.0f %% busy",
			rate, each.machine, each.daemon, each.standby, 100*(used.machine+used.standby)/float64(took))
		return each
	}
}

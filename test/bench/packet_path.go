package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/test/lab"
)

// kernelMulticast starts a master daemon as releases before 0.4 did.
const kernelMulticast = `cd /proc/sys/net/ipv4/vs; echo 3 0 >sync_threshold; echo 10 >sync_refresh_period; echo 3 >sync_retries
	ipvsadm --start-daemon master --mcast-interface eth0 --syncid 1`

// benchPacketPath counts what the parts of the kernel's forwarding path cost, in instructions. The figures
// include the sender. They hide cache misses, so they are too low for the estimator and for large tables.
func benchPacketPath(b *bench) {
	const clients, packets = 1000, 10_000
	w := b.wire()
	count := func(what string, each time.Duration) { b.report.line("%-72s %8d instructions\n", what, each/2) } // of 2 ns
	next := 0
	established := func() time.Duration {
		next += clients
		w.send(wireService, next, clients, 2*clients)
		return min(w.send(wireService, next, clients, packets), w.send(wireService, next, clients, packets)) // without a daemon's round
	}
	fresh := func() time.Duration {
		next += 4 * packets
		return w.send(wireService, next-2*packets, 2*packets, 2*packets)
	}
	// steady sends some 20,000 packets a second, and returns their mean time.
	steady := func(newClients int, lasts time.Duration) time.Duration {
		var sum time.Duration
		sent := 0
		for began := time.Now(); time.Since(began) < lasts; sent += clients {
			next += newClients
			sum += w.floodAlone(lab.Flood{Via: w.director.MAC(), To: wireService, Flags: lab.ACK, First: next, N: clients, Packets: clients})
			time.Sleep(10*time.Millisecond + rand.N(20*time.Millisecond))
		}
		return sum / time.Duration(sent)
	}
	nft := func(script string) { w.director.Run("nft", script) }

	count("a packet, plain routing", w.send(wireReal, 0, clients, packets))
	for _, forward := range []string{"dr", "nat"} {
		p := w.ipvsd(forward)
		time.Sleep(10 * time.Second)
		count(forward+": a packet of a short burst, with ipvsd and its packet sockets", established())
		syn := lab.Flood{Via: w.director.MAC(), To: wireService, Flags: lab.SYN, First: next, N: clients, Packets: packets}
		count(forward+": a SYN of a known connection, the same", w.floodAlone(syn)/packets)
		steady(0, 6*time.Second) // until the daemon has noticed the load
		count(forward+": a packet under high load, with ipvsd", steady(0, 9*time.Second))
		steady(100, 2*time.Second)
		count(forward+": the same if a tenth begin a connection", steady(100, 9*time.Second))
		b.stop(p) // the table stays
		w.director.Run("ip", "addr", "replace", wireService.Addr().String()+"/32", "dev", "eth0")
		count(forward+": a packet under high load, without ipvsd", steady(0, 3*time.Second))
		count(forward+": the same if a tenth begin a connection", steady(100, 3*time.Second))
		count(forward+": a packet of a short burst, without ipvsd", established())
		count(forward+": a SYN of a known connection, the same", w.floodAlone(syn)/packets)

		nft("add table ip t; add chain ip t in { type filter hook input priority 0; }; add rule ip t in ct state established accept")
		w.director.SetSysctl("net.netfilter.nf_conntrack_checksum", "0") // the packets have none
		count(forward+": a packet, with a firewall that tracks connections", established())
		w.director.SetSysctl("net.ipv4.vs.conntrack", "1")
		count(forward+": the same with net.ipv4.vs.conntrack = 1", established())
		w.director.SetSysctl("net.ipv4.vs.conntrack", "0")
		nft("add chain ip t raw { type filter hook prerouting priority raw; }; add rule ip t raw ip daddr 192.0.2.100 notrack")
		count(forward+": the same with a notrack rule instead", established())
		nft("delete table ip t")
	}

	count("a new connection", fresh())
	w.director.Run("sh", "-ec", kernelMulticast)
	count("a new connection that is sent to the standby", fresh())
	w.client.Run("ipvsadm", "--start-daemon", "backup", "--mcast-interface", "eth0", "--syncid", "1")
	count("the same with the standby's work", fresh())
	count("a packet, with the sync daemon", established())

	var rules strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&rules, "-A -t 192.0.2.100:%d -s rr\n", 1000+i)
		for j := range 10 {
			fmt.Fprintf(&rules, "-a -t 192.0.2.100:%d -r 10.9.1.%d -g\n", 1000+i, 11+j)
		}
	}
	b.stage.must(os.WriteFile(w.dir+"/rules", []byte(rules.String()), 0o600))
	w.director.Run("sh", "-ec", `ipvsadm -R <"$0"`, w.dir+"/rules")
	count("a packet, with 1,000 more virtual services", established())
	const rounds = 100 // one every 2 s
	with := b.busyWithin(rounds * 2 * time.Second)
	w.director.SetSysctl("net.ipv4.vs.run_estimation", "0")
	count("a round of the estimator, 10,000 real servers", (with-b.busyWithin(rounds*2*time.Second))/rounds)
}

// floodAlone floods with real-time priority, so that the time has none of the daemon's own work in it.
func (w *wire) floodAlone(f lab.Flood) time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	w.b.stage.must(unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0))
	defer func() { w.b.stage.must(unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_NORMAL}, 0)) }()
	return w.client.Flood(f)
}

// busyWithin sleeps, and returns how long the processor was not idle meanwhile.
func (b *bench) busyWithin(span time.Duration) time.Duration {
	busy := func() time.Duration {
		text, err := os.ReadFile("/proc/uptime")
		b.stage.must(err)
		var up, idle float64
		_, err = fmt.Sscan(string(text), &up, &idle)
		b.stage.must(err)
		return time.Duration((up - idle) * float64(time.Second))
	}
	before := busy()
	time.Sleep(span)
	return busy() - before
}

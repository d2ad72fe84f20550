package main

import (
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// wire is a client and a director on one cable. What the director forwards leaves by an interface that drops it.
type wire struct {
	b                *bench
	client, director *lab.Host
	dir              string
}

var (
	wireService = netip.MustParseAddrPort("192.0.2.100:80")
	wireReal    = netip.MustParseAddrPort("10.9.1.11:80")
)

func (b *bench) wire() *wire {
	net := lab.New(b.stage)
	dir, err := os.MkdirTemp("/run", "wire-")
	b.stage.must(err)
	w := &wire{b, net.Bare("client"), net.Bare("director"), dir}
	there := w.director.Start("sleep", "1h") // names the namespace
	w.client.Run("sh", "-ec", `ip link add eth0 type veth peer name eth0 netns "$0"; ip link set eth0 up; ip addr add 192.0.2.2/24 dev eth0`,
		strconv.Itoa(there.PID()))
	w.director.Run("sh", "-ec", `ip link set eth0 up; ip addr add 192.0.2.1/24 dev eth0; ip addr add 192.0.2.100/32 dev eth0
		ip link add out type dummy; ip link set out up; ip addr add 10.9.1.1/24 dev out; ip route add default via 192.0.2.2`)
	w.director.SetSysctl("net.ipv4.ip_forward", "1")
	return w
}

// start starts a daemon with one virtual service, and waits until the kernel has it. Each ACK then makes a connection.
func (w *wire) start(file string, argv ...string) *lab.Proc {
	w.b.stage.must(os.WriteFile(w.dir+"/conf", []byte(file), 0o600))
	p := w.director.Start(append(argv, w.dir+"/conf")...)
	lab.Eventually(w.b.stage, "the real server is in the table", func() bool {
		time.Sleep(500 * time.Millisecond)
		list, _ := w.director.Try("cat", "/proc/net/ip_vs")
		return strings.Contains(list, "0A09010B:0050")
	})
	time.Sleep(time.Second)
	w.director.SetSysctl("net.ipv4.vs.sloppy_tcp", "1")
	return p
}

func (w *wire) ipvsd(forward string) *lab.Proc {
	return w.start(fmt.Sprintf("[director]\nstate_dir = %q\n[[virtual]]\naddress = %q\nscheduler = \"rr\"\nforward = %q\n"+
		"check = { type = \"external\", command = [\"/bin/true\"], interval = \"1m\" }\n"+ // with type on, nothing is watched
		"real = [{ address = %q }]\n", w.dir, wireService, forward, wireReal),
		w.b.ipvsd, "director", "--socket", w.dir+"/ipvsd.sock", "-c")
}

func (w *wire) keepalived() *lab.Proc {
	return w.start(fmt.Sprintf("virtual_server %s 80 {\n lb_algo rr\n lb_kind DR\n protocol TCP\n real_server %s 80 {\n weight 1\n }\n}\n",
		wireService.Addr(), wireReal.Addr()), "/usr/sbin/keepalived", "--dont-fork", "--log-console", "--check",
		"--pid", w.dir+"/main.pid", "--checkers_pid", w.dir+"/checkers.pid", "--use-file")
}

// send sends ACKs of n clients, and returns the time for each. It fails unless the director has forwarded all.
func (w *wire) send(to netip.AddrPort, first, n, packets int) time.Duration {
	forwarded := func() int {
		count, _ := strconv.Atoi(strings.TrimSpace(w.director.Run("cat", "/sys/class/net/out/statistics/tx_packets")))
		return count
	}
	before := forwarded()
	took := w.client.Flood(lab.Flood{Via: w.director.MAC(), To: to, Flags: lab.ACK, First: first, N: n, Packets: packets})
	if got := forwarded() - before; got < packets {
		w.b.stage.Fatalf("the director has forwarded %d of %d packets", got, packets)
	}
	return took / time.Duration(packets)
}

// rate makes n connections, and returns how many of their packets are forwarded in a second.
func (w *wire) rate(to netip.AddrPort, n, packets int) float64 {
	// In portions and then across all of them, so that new and old entries of a chain have the same chance.
	for first := 0; first < n; first += n / 10 {
		w.send(to, first, n/10, n/10)
	}
	var times []time.Duration
	for run := range 5 {
		times = append(times, w.send(to, run, n-run, packets))
	}
	return 1 / median(times).Seconds()
}

// unloadIPVS lets the next program load the module ip_vs in its own way.
func (b *bench) unloadIPVS(h *lab.Host) {
	if os.Getenv("IPVSD_LAB_INSIDE") != "uml" {
		b.stage.Fatalf("this part unloads ip_vs, so it needs a kernel of its own: IPVSD_LAB_WAY=uml")
	}
	h.Run("sh", "-ec", "ipvsadm -C; rmmod $(grep -o '^ip_vs_[a-z_]*' /proc/modules) ip_vs")
}

// benchForwarding measures the packets per second with a million connections, with ipvsd's hash table and Debian's.
// It runs in real time: a long hash chain costs cache misses, which a clock that counts instructions hides.
func benchForwarding(b *bench) {
	const million, goal = 1_000_000, 8
	w := b.wire()
	measure := func(start func() *lab.Proc, packets int) (rate float64, buckets string) {
		b.unloadIPVS(w.director)
		defer b.stop(start())
		_, size, _ := strings.Cut(w.director.Run("head", "-n1", "/proc/net/ip_vs"), "size=")
		return w.rate(wireService, million, packets), strings.Trim(size, ")\n")
	}
	ours, ourBuckets := measure(func() *lab.Proc { return w.ipvsd("dr") }, 100_000)
	peer, peerBuckets := measure(w.keepalived, 10_000)
	b.report.row(row{
		what: "packets forwarded, a million connections (more is better)", ours: fmt.Sprintf("%.0f/s", ours),
		peer: fmt.Sprintf("keepalived with Debian's hash table: %.0f/s", peer), ratio: ours / peer,
		bar: fmt.Sprint("≥ ", goal), pass: ours >= goal*peer,
	})
	b.report.note("direct routing, with the sender on the same processor; hash buckets: ipvsd %s, Debian %s",
		ourBuckets, peerBuckets)
}

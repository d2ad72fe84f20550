// Package lab boots a kernel that has IPVS, builds hosts in it, sends traffic and hurts things.
//
// Most build machines have no ip_vs in their kernel. So a test package that imports lab runs its test binary inside a lab:
// Debian's user-mode-linux, a kernel that is an ordinary process (apt-get install user-mode-linux; no root needed). It boots
// in a second. A lab that does not boot is a failure, never a skip. A [Suite] runs each test in a lab of its own.
//
//	func TestMain(m *testing.M) { lab.Main(m) }
//
// test/scenario/example_test.go is a whole test, and test/internal/farm builds its farm.
//
// # Time
//
// Tests run by a virtual clock (clock/clock.c). While the lab is idle, its clock jumps to the next timer: a test that waits
// for a minute is done at once. While the lab works, its clock runs ten times slower than the real one, and it hardly moves
// while the machine gives the lab no processor. So a deadline of one second is never missed because the machine is busy,
// tests need no allowance for that, and what a test costs is its work, not its waiting: an `ipvsd` that is started costs
// 0.2 s, a cluster of two directors under traffic 0.5 s for each second of the lab.
//
// Programs that call [Exec] or [Run] run in real time, unless they set [Job].Clock, as the demo does.
//
// # Running
//
// "go test ./test/scenario/cluster" runs a subject, and "go test ./..." only samples. -run, -v, -count, -timeout,
// -coverprofile and -cpuprofile work as usual. GOCOVERDIR gets nothing from a daemon that the end of a test kills.
// Any command, in real time:
//
//	go run ./test/lab/labexec bash -c 'uname -r; ipvsadm -Ln'
//
// Without user-mode-linux, a contained [Job] runs in fresh namespaces of this kernel, in real time. That way is called
// direct; see docs/inside/testing.md. Programs call [MaybeInit] first in main, or have the command [Command].
//
// # What is different inside
//
//   - In user-mode-linux one sees the host's files, as root, through an overlay: whatever is written is gone afterwards,
//     but for [Job.Writable] and the folders of -test.coverprofile and its like. Golden files are not rewritten by
//     -update inside. /run, /dev/shm are empty; /tmp shows the host's. With direct, one can write to /run and TMPDIR.
//   - One processor, 100 Hz, system calls cost 20 microseconds: do not poll busily. GOMAXPROCS is taken out of the environment. CGO_ENABLED=0 is fine but not needed. Addresses have
//     39 bits in user-mode-linux: binaries built with -race do not run, and the lab says so and fails.
//   - Programs must be built outside: the Go tool works inside, but slowly. Build in a "go test -exec" wrapper, a Makefile,
//     or keep the program in the test binary and start it as os.Args[0] with a variable that TestMain looks at before
//     lab.Main.
//   - Modules load by themselves when the kernel wants them (ipvsadm -s dh, iptables, sctp, ipip); modprobe works. A first
//     use costs up to a third of a second, so let it not fall into a time you measure.
//   - The lab kernel's nf_tables has no families ip and inet: nft is of no use, and iptables is the legacy one there.
//     A test that is named in [Suite].Nftables gets both, by the modules that the script nftables-modules builds.
//   - It can't destroy sockets or count instructions. The script debian-kernel runs any scenario on Debian's own kernel
//     in qemu. The files of those that run only there have the build tag debiankernel.
//   - Starting a process costs 20 to 200 ms, a netlink request or an HTTP request 1 to 3 ms. Ask from the test's own process
//     what is asked again and again. [Web], [Echo] and [Load] run there, too.
//   - The first connection through a fresh net pays for ARP or NDP; the first frames after a [Host.Heal] may be lost.
//   - The lab kernel (6.1) lacks the scheduler twos and FOU/GUE on the sending side of ip tunnels; conn_tab_bits is 12
//     until a test calls [EnlargeHashTable].
//   - After a loss of ARP requests the kernel asks again after 1 s: wait with [Eventually] after a Heal.
//   - All hosts share the file system, the process numbers and the sysctls outside of net.*. A daemon with a fixed path
//     that runs on two hosts wants [Host.Private]; [Host.Own] gives a host what is as good as its own disk.
//   - The hosts' IPv6 addresses need no duplicate address detection. Bridges do not snoop multicast.
//
// # Files
//
//   - boot.go, supervisor.go, init.go: start the lab's kernel, from outside and from inside; libraries.go: the virtual
//     clock, and what that kernel needs on a processor with AMX
//   - way.go, sudo.go: which kernel is used, and with whose rights; selection.go: which tests run
//   - tests.go: how the tests of a package run in labs; net.go, host.go, namespace.go, proc.go: hosts and their
//     programs
//   - netem.go: broken cables, loss and delay; routed.go: a router that spreads clients over directors
//   - load.go, report.go: clients and what they noticed; web.go, echo.go: servers; connection.go, dial.go: single
//     connections
//   - site.go and site_*.go: the traffic of a busy web site, as raw frames
//   - capture.go: packets as tcpdump sees them; fill_tables.go: many connections in the kernel's table
//   - modprobe.go, nftables.go: kernel modules; race.go, norace.go: whether the race detector is on
package lab

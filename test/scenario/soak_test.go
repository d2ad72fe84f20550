package scenario

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

var (
	soakMinutes   = flag.Int("soak.minutes", 3, "TestSoak: how long it runs, by the lab's clock")
	soakDirectors = flag.Int("soak.directors", 3, "TestSoak: 3 with a majority, or 2 with a witness")
	soakSeed      = flag.Uint64("soak.seed", 1, "TestSoak: seed of the first round; each round adds one")
)

// What TestSoak demands as long as a majority of the directors and one real server are healthy.
const (
	soakOutage      = 3 * time.Second  // the longest time without any good answer
	soakOutageOfTwo = 5 * time.Second  // with a witness: 2.5 s for a director that receives nothing, then 2 s for a wiped table
	soakTwoHolders  = 3 * time.Second  // two directors that reach each other have the address
	soakGreen       = 15 * time.Second // clients get no answer, and `ipvsd status` has no problem
	soakProcessor   = 0.10             // share of a round that a director spends on the processor
)

// soak is a cluster of directors and four real servers that suffers random
// faults. The last director is never killed or restarted, so that a leak would show.
type soak struct {
	*trial
	webs    []*lab.Web
	load    *lab.Load
	drained string // address of the real server that an operator drained, "" if none

	cut     atomic.Bool // a director may be unreachable for the others
	usage   map[string]float64
	history []string
	disks   map[*lb]disk // under the state directories

	dhclients map[*lb]*lab.Proc
	mu        sync.Mutex
	unplugged *lb // has no interface
}

// soakReals are the addresses of the web nodes. 192.168.0.103 and .105 are taken.
var soakReals = []string{"192.168.0.101", "192.168.0.102", "192.168.0.106", "192.168.0.104"}

// fault is one thing that goes wrong. hurt returns how to end it.
type fault struct {
	name string
	hurt func(s *soak, r *rand.Rand, l *lb) (heal func())
}

// directorFaults may take a director out of service. At most one suffers one at a time.
var directorFaults = []fault{
	{"killed", func(s *soak, _ *rand.Rand, l *lb) func() {
		l.proc.Kill()
		return func() { l.start(s.file(l)) }
	}},
	{"machine dead", func(s *soak, _ *rand.Rand, l *lb) func() {
		s.cut.Store(true)
		l.die()
		return func() { l.host.Heal(); l.start(s.file(l)) }
	}},
	{"stopped", func(s *soak, _ *rand.Rand, l *lb) func() {
		l.stop()
		return func() { l.start(s.file(l)) }
	}},
	{"killed, state files truncated", func(s *soak, _ *rand.Rand, l *lb) func() {
		l.proc.Kill()
		l.host.Run("sh", "-c", `for f in "$0"/*.json; do truncate -s $(($(stat -c %s "$f") / 2)) "$f"; done`, l.state())
		return func() { l.start(s.file(l)) }
	}},
	{"killed, started with a read-only disk", func(s *soak, _ *rand.Rand, l *lb) func() {
		l.proc.Kill()
		l.host.Run("mount", "-o", "remount,ro", l.state())
		l.start(s.file(l))
		return func() { l.host.Run("mount", "-o", "remount,rw", l.state()) }
	}},
	{"restarted by an upgrade", func(s *soak, r *rand.Rand, l *lb) func() {
		this := os.Getenv(binaryVar)
		defer os.Setenv(binaryVar, this)
		os.Setenv(binaryVar, this+[]string{"", laterSuffix}[r.IntN(2)])
		l.proc.Signal(syscall.SIGUSR2)
		s.await(l.name+" ends", func() bool { return !l.runs() })
		l.start(s.file(l))
		return func() {}
	}},
}

// processFaults also hit the director whose process lives on.
var processFaults = []fault{
	{"frozen", func(_ *soak, _ *rand.Rand, l *lb) func() {
		l.proc.Signal(syscall.SIGSTOP)
		return func() { l.proc.Signal(syscall.SIGCONT) }
	}},
	{"cable cut", func(s *soak, _ *rand.Rand, l *lb) func() {
		s.cut.Store(true)
		l.host.Cut()
		return func() { l.host.Heal() }
	}},
	{"receives nothing", func(s *soak, _ *rand.Rand, l *lb) func() {
		s.cut.Store(true)
		l.host.LossIn(100)
		return func() { l.host.LossIn(0) }
	}},
	{"sends nothing", func(s *soak, _ *rand.Rand, l *lb) func() {
		s.cut.Store(true)
		l.host.LossOut(100)
		return func() { l.host.LossOut(0) }
	}},
}

const packetLoss = "loses 20 % of the packets"

// smallFaults leave a director in service. They may hit all directors at once.
var smallFaults = []fault{
	{packetLoss, func(_ *soak, _ *rand.Rand, l *lb) func() {
		l.host.LossIn(20)
		l.host.LossOut(20)
		return func() { l.host.LossIn(0); l.host.LossOut(0) }
	}},
	{"sends 100 ms late", func(_ *soak, _ *rand.Rand, l *lb) func() {
		l.host.Delay(100 * time.Millisecond)
		return func() { l.host.Delay(0) }
	}},
	{"busy processor for 2 s", func(_ *soak, _ *rand.Rand, l *lb) func() { // each second takes ten of the real clock
		return l.host.Start("sh", "-c", "ulimit -t 2; while :; do :; done").Kill
	}},
	{"full disk", func(_ *soak, _ *rand.Rand, l *lb) func() {
		_, _ = l.host.Try("dd", "if=/dev/zero", "of="+l.state()+"/fill", "bs=4k")
		return func() { l.host.Run("rm", l.state()+"/fill") }
	}},
	{"frozen disk", func(s *soak, _ *rand.Rand, l *lb) func() {
		s.disks[l].freeze()
		return s.disks[l].thaw
	}},
	{"kernel table wiped", func(_ *soak, _ *rand.Rand, l *lb) func() {
		l.host.Run("ipvsadm", "-C")
		return func() {}
	}},
	{"kernel table edited", func(_ *soak, r *rand.Rand, l *lb) func() {
		_, _ = l.host.Try("ipvsadm", "-d", "-t", vip4+":80", "-r", soakReals[r.IntN(4)])
		_, _ = l.host.Try("ipvsadm", "-e", "-t", vip4+":80", "-r", soakReals[r.IntN(4)], "-g", "-w", "7")
		return func() {}
	}},
	{"reload", func(s *soak, _ *rand.Rand, l *lb) func() {
		if l.runs() {
			l.hangUp(s.file(l) + "\n# changed\n")
		}
		return func() {}
	}},
	{"ipvsd failover", func(s *soak, _ *rand.Rand, l *lb) func() {
		tryOn(s.t, l.host, "failover", "--socket", l.socket()) // other faults may make it fail
		return func() {}
	}},
	{"clocks step by an hour", func(s *soak, r *rand.Rand, _ *lb) func() {
		step := []time.Duration{time.Hour, -time.Hour}[r.IntN(2)]
		stepClock(s.t, step)
		return func() { stepClock(s.t, -step) }
	}},
}

// realFaults break a real server. At most three of four suffer one at once.
var realFaults = []struct {
	name string
	hurt func(host *lab.Host, w *lab.Web) (heal func())
}{
	{"refuses connections", func(_ *lab.Host, w *lab.Web) func() { w.Close(); return w.Reopen }},
	{"accepts and hangs", func(_ *lab.Host, w *lab.Web) func() {
		w.Hang(testPage)
		w.Hang("/")
		return func() { w.Page(testPage, 200, testBody+"\n"); w.Page("/", 200, w.Name) }
	}},
	{"answers 500", func(_ *lab.Host, w *lab.Web) func() {
		w.Page(testPage, 500, "")
		return func() { w.Page(testPage, 200, testBody+"\n") }
	}},
	{"answers 200 with a wrong page", func(_ *lab.Host, w *lab.Web) func() {
		w.Page(testPage, 200, "It works!\n")
		return func() { w.Page(testPage, 200, testBody+"\n") }
	}},
	{"passes the check, but fails its clients", func(_ *lab.Host, w *lab.Web) func() {
		w.Page("/", 500, "")
		return func() { w.Page("/", 200, w.Name) }
	}},
	{"cable cut", func(h *lab.Host, _ *lab.Web) func() { h.Cut(); return func() { h.Heal() } }},
}

// file is a director's file.
func (s *soak) file(l *lb) string {
	i := slices.Index(s.lbs, l)
	text, _, _ := strings.Cut(s.cluster.file(i, map[int]string{2: witnessed}[len(s.lbs)]), "[check]")
	var reals []string
	for _, a := range soakReals {
		reals = append(reals, fmt.Sprintf("address = %q", a))
	}
	all := "real = [{ " + strings.Join(reals, " }, { ") + " }]\n"
	return text + "[[vip]]\naddress = \"" + vip4 + "/24\"\ninterface = \"eth0\"\n" + quick(`scheduler = "rr"`, reals...) +
		sshService + all + restingService + all
}

// TestSoak hurts a cluster under traffic in random ways, one after the other and
// several at once, and checks after each round that all is well again. `make soak`
// runs it for longer. A failure names the seed that begins with the failed round.
func TestSoak(t *testing.T) {
	s := newSoak(t)
	end := time.Now().Add(time.Duration(*soakMinutes) * time.Minute)
	for seed := *soakSeed; time.Now().Before(end); seed++ {
		s.history = nil
		s.round(seed)
		if t.Failed() {
			t.Fatalf("round with seed %d failed; `make soak MINUTES=1 SEED=%d DIRECTORS=%d` begins with it. What happened:\n%s",
				seed, seed, len(s.lbs), strings.Join(s.history, "\n"))
		}
	}
}

func newSoak(t *testing.T) *soak {
	f, webs := drFarm(t, 4)
	f.nodes[2].DelAddr("eth0", "192.168.0.103/24") // the address of the farm's own director
	f.nodes[2].AddAddr("eth0", soakReals[2]+"/24")
	s := &soak{trial: newTrial(clusterOf(f, *soakDirectors)), webs: webs, usage: map[string]float64{}, disks: map[*lb]disk{}}
	for _, l := range s.lbs {
		s.disks[l] = newDisk(t, l.host, l.state())
	}
	for _, h := range f.nodes {
		h.Echo("tcp", ":22", h.Name)
		h.QuietServer(":9")
	}
	s.startDHCP()
	s.startWith(func(i int) string { return s.file(s.lbs[i]) })
	for _, l := range s.lbs {
		s.startFirewall(l)
	}
	s.load = s.client.Load("http://"+vip4+"/", lab.Every(50*time.Millisecond))
	s.loads = append(s.loads, s.load)
	return s
}

// round hurts the cluster, heals it, and waits until all is well.
func (s *soak) round(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0))
	began, used := time.Now(), s.processorTimes()
	stop, healing := make(chan struct{}), make(chan struct{})
	twoHolders, asked := make(chan time.Duration), make(chan int)
	go func() { twoHolders <- s.watchHolders(stop) }()
	go func() { asked <- s.watchStatus(healing) }()

	harmless := seed%harmlessEvery == 0
	hidden := r.IntN(8) == 0 && !harmless
	switch {
	case harmless:
		f := harmlessFaults[seed/harmlessEvery%uint64(len(harmlessFaults))]
		s.history = append(s.history, fmt.Sprintf("%8.3f s  %s", 0.0, f.name))
		time.Sleep(11 * time.Second) // for the requests and failed checks of the last round
		f.run(s, r)
		close(healing)
		<-asked
	case hidden:
		f := hiddenFaults[r.IntN(len(hiddenFaults))]
		s.history = append(s.history, fmt.Sprintf("%8.3f s  %s", 0.0, f.name))
		heal := f.hurt(s, r)
		time.Sleep(soakGreen + 3*time.Second)
		close(healing) // an answer after the end of the fault may be green
		if <-asked == 0 {
			s.t.Errorf("clients didn't fail for %v, so the status was never asked", soakGreen)
		}
		heal()
		// Many clients now repeat old packets. Beside those, the next hidden fault would look like a SYN flood for some seconds.
		time.Sleep(11 * time.Second)
	default:
		s.hurtAndHeal(r, began)
		close(healing)
		<-asked
	}
	s.cut.Store(false)
	s.recovered()
	close(stop)
	if d := <-twoHolders; d > soakTwoHolders {
		s.t.Errorf("two directors had the address for %v", d)
	}
	report := s.load.Between(began, time.Now())
	s.t.Logf("%s\n%v", strings.Join(s.history, "\n"), report)
	if d := report.Outage.Duration(); !hidden && (d > soakOutage && len(s.lbs) > 2 || d > soakOutageOfTwo) {
		s.t.Errorf("no client was served for %v", d)
	}
	s.watchProcessor(used, time.Since(began))
	s.leaks()
}

// hurtAndHeal hurts up to four things at random moments, and heals them.
func (s *soak) hurtAndHeal(r *rand.Rand, began time.Time) {
	var heals []func()
	hurt := func(what string, f func() func()) {
		time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
		s.history = append(s.history, fmt.Sprintf("%8.3f s  %s", time.Since(began).Seconds(), what))
		heal := f()
		heals = append(heals, func() {
			s.history = append(s.history, fmt.Sprintf("%8.3f s  healed: %s", time.Since(began).Seconds(), what))
			heal()
		})
	}
	order := r.Perm(len(s.lbs))
	if r.IntN(4) > 0 {
		l, faults := s.lbs[order[0]], slices.Concat(processFaults, neighborFaults)
		if l != s.lbs[len(s.lbs)-1] {
			faults = slices.Concat(directorFaults, faults)
		}
		f := faults[r.IntN(len(faults))]
		hurt(l.name+": "+f.name, func() func() { return f.hurt(s, r, l) })
	}
	healthy, brokenReals := s.lbs[order[1]], len(s.webs)-1
	if r.IntN(2) == 0 {
		f := smallFaults[r.IntN(len(smallFaults))]
		hurt(healthy.name+": "+f.name, func() func() { return f.hurt(s, r, healthy) })
		if f.name == packetLoss {
			brokenReals = 1 // half of its checks time out, so a single good real server may be down for seconds
		}
	}
	reals := r.Perm(len(s.webs)) // the last one stays healthy, so it must not be drained
	if i := slices.Index(reals, slices.Index(soakReals, s.drained)); i > 0 {
		reals[0], reals[i] = reals[i], reals[0]
	}
	for _, i := range reals[:min(r.IntN(len(s.webs)), brokenReals)] {
		f := realFaults[r.IntN(len(realFaults))]
		hurt(s.webs[i].Name+": "+f.name, func() func() { return f.hurt(s.nodes[i], s.webs[i]) })
	}
	if r.IntN(2) == 0 {
		s.operate(began, healthy, soakReals[reals[0]])
	}
	time.Sleep(time.Duration(r.IntN(8000)) * time.Millisecond)
	for _, i := range r.Perm(len(heals)) {
		heals[i]()
		time.Sleep(time.Duration(r.IntN(1000)) * time.Millisecond)
	}
}

// operate drains a real server, or enables it again if it is drained.
func (s *soak) operate(began time.Time, l *lb, addr string) {
	command, drained := "drain", addr
	if s.drained == addr {
		command, drained = "enable", ""
	}
	out, code := tryOn(s.t, l.host, command, addr, "--socket", l.socket())
	s.history = append(s.history, fmt.Sprintf("%8.3f s  on %s: ipvsd %s %s: exit status %d", time.Since(began).Seconds(), l.name, command, addr, code))
	if code != 0 {
		s.t.Errorf("ipvsd %s %s: exit status %d\n%s", command, addr, code, out)
		return
	}
	s.drained = drained
}

// recovered waits until one director has the address, all of them agree, and each
// kernel's table is what the file, the checks and the operator ask for.
func (s *soak) recovered() {
	s.t.Helper()
	s.table = []string{"-A -t " + vip4 + ":80 -s rr"}
	for _, a := range soakReals {
		line := fmt.Sprintf("-a -t %s:80 -r %s:80 -g -w 1", vip4, a)
		if s.drained == a {
			line = "!" + line
		}
		s.table = append(s.table, line)
	}
	start := time.Now()
	s.await("all is well again", func() bool {
		for _, l := range s.lbs {
			if l.holds(s.places[0]) {
				where := map[string]string{"default": l.name}
				return !slices.ContainsFunc(s.lbs, func(other *lb) bool {
					return other != l && other.holds(s.places[0]) || !s.agrees(other, where)
				})
			}
		}
		return false
	})
	s.history = append(s.history, fmt.Sprintf("            well after %v", time.Since(start).Round(100*time.Millisecond)))
	s.served("after the round")
}

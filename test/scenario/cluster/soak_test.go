package cluster

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/internal/farm"
	"github.com/ipvsd/ipvsd/test/internal/scenario"
	"github.com/ipvsd/ipvsd/test/lab"
	"github.com/ipvsd/ipvsd/test/seed"
)

var (
	soakMinutes   = flag.Int("soak.minutes", 3, "TestSoak: how long it runs, by the lab's clock")
	soakDirectors = flag.Int("soak.directors", 3, "TestSoak: 3 with a majority, or 2 with a witness")
	soakSeed      = seed.Flag("soak.seed", 1, "TestSoak: seed of the first round; each round adds one")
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
	*scenario.Trial
	webs  []*lab.Web
	load  *lab.Load
	began time.Time // of the round

	model    soakModel
	list     string               // the path of the discovery source
	outSince map[string]time.Time // see compareClients

	cut     atomic.Bool // a director may be unreachable for the others
	usage   map[string]float64
	history []string
	disks   map[*farm.Director]disk // under the state directories

	dhclients map[*farm.Director]*lab.Proc
	mu        sync.Mutex
	unplugged *farm.Director // has no interface
}

// soakReals are the addresses of the web nodes. 192.168.0.103 and .105 are taken.
var soakReals = []string{"192.168.0.101", "192.168.0.102", "192.168.0.106", "192.168.0.104"}

// fault is one thing that goes wrong. hurt returns how to end it.
type fault struct {
	name string
	hurt func(s *soak, r *rand.Rand, l *farm.Director) (heal func())
}

// directorFaults may take a director out of service. At most one suffers one at a time.
var directorFaults = []fault{
	{"killed", func(_ *soak, _ *rand.Rand, l *farm.Director) func() {
		l.Proc.Kill()
		return func() { l.Launch() }
	}},
	{"machine dead", func(s *soak, _ *rand.Rand, l *farm.Director) func() {
		s.cut.Store(true)
		l.PowerOff()
		return func() { l.Host.Heal(); l.Launch() }
	}},
	{"stopped", func(_ *soak, _ *rand.Rand, l *farm.Director) func() {
		l.Stop()
		return func() { l.Launch() }
	}},
	{"killed, state files truncated", func(_ *soak, _ *rand.Rand, l *farm.Director) func() {
		l.Proc.Kill()
		l.Host.Run("sh", "-c", `for f in "$0"/*.json; do truncate -s $(($(stat -c %s "$f") / 2)) "$f"; done`, l.StateDir())
		return func() { l.Launch() }
	}},
	{"killed, started with a read-only disk", func(_ *soak, _ *rand.Rand, l *farm.Director) func() {
		l.Proc.Kill()
		l.Host.Run("mount", "-o", "remount,ro", l.StateDir())
		l.Launch()
		return func() { l.Host.Run("mount", "-o", "remount,rw", l.StateDir()) }
	}},
	{"restarted by an upgrade", func(s *soak, r *rand.Rand, l *farm.Director) func() {
		binary := farm.Binary() + []string{"", laterSuffix}[r.IntN(2)]
		l.Proc.Signal(syscall.SIGUSR2)
		s.Await(l.Name+" ends", func() bool { return !l.Running() })
		launchBinary(l, binary)
		return func() {}
	}},
}

// processFaults also hit the director whose process lives on.
var processFaults = []fault{
	{"frozen", func(_ *soak, _ *rand.Rand, l *farm.Director) func() {
		l.Proc.Signal(syscall.SIGSTOP)
		return func() { l.Proc.Signal(syscall.SIGCONT) }
	}},
	{"cable cut", func(s *soak, _ *rand.Rand, l *farm.Director) func() {
		s.cut.Store(true)
		l.Host.Cut()
		return func() { l.Host.Heal() }
	}},
	{"receives nothing", func(s *soak, _ *rand.Rand, l *farm.Director) func() {
		s.cut.Store(true)
		l.Host.LossIn(100)
		return func() { l.Host.LossIn(0) }
	}},
	{"sends nothing", func(s *soak, _ *rand.Rand, l *farm.Director) func() {
		s.cut.Store(true)
		l.Host.LossOut(100)
		return func() { l.Host.LossOut(0) }
	}},
}

const packetLoss = "loses 20 % of the packets"

// smallFaults leave a director in service. They may hit all directors at once.
var smallFaults = []fault{
	{packetLoss, func(_ *soak, _ *rand.Rand, l *farm.Director) func() {
		l.Host.LossIn(20)
		l.Host.LossOut(20)
		return func() { l.Host.LossIn(0); l.Host.LossOut(0) }
	}},
	{"sends 100 ms late", func(_ *soak, _ *rand.Rand, l *farm.Director) func() {
		l.Host.Delay(100 * time.Millisecond)
		return func() { l.Host.Delay(0) }
	}},
	{"busy processor for 2 s", func(_ *soak, _ *rand.Rand, l *farm.Director) func() { // each second takes ten of the real clock
		return l.Host.Start("sh", "-c", "ulimit -t 2; while :; do :; done").Kill
	}},
	{"full disk", func(_ *soak, _ *rand.Rand, l *farm.Director) func() {
		_, _ = l.Host.Try("dd", "if=/dev/zero", "of="+l.StateDir()+"/fill", "bs=4k")
		return func() { l.Host.Run("rm", l.StateDir()+"/fill") }
	}},
	{"frozen disk", func(s *soak, _ *rand.Rand, l *farm.Director) func() {
		s.disks[l].freeze()
		return s.disks[l].thaw
	}},
	{"kernel table wiped", func(_ *soak, _ *rand.Rand, l *farm.Director) func() {
		l.Host.Run("ipvsadm", "-C")
		return func() {}
	}},
	{"kernel table edited", func(_ *soak, r *rand.Rand, l *farm.Director) func() {
		_, _ = l.Host.Try("ipvsadm", "-d", "-t", farm.VIP4+":80", "-r", soakReals[r.IntN(4)])
		_, _ = l.Host.Try("ipvsadm", "-e", "-t", farm.VIP4+":80", "-r", soakReals[r.IntN(4)], "-g", "-w", "7")
		return func() {}
	}},
	{"reload", func(s *soak, _ *rand.Rand, l *farm.Director) func() {
		if l.Running() {
			l.HangUp(farm.ReadFile(s.T, l.Config()) + "\n# changed\n")
		}
		return func() {}
	}},
	{"ipvsd failover", func(s *soak, _ *rand.Rand, l *farm.Director) func() {
		l.Try("failover") // other faults may make it fail
		return func() {}
	}},
	{"clocks step by an hour", func(s *soak, r *rand.Rand, _ *farm.Director) func() {
		step := []time.Duration{time.Hour, -time.Hour}[r.IntN(2)]
		stepClock(s.T, step)
		return func() { stepClock(s.T, -step) }
	}},
}

// realFaults break a real server. At most three of four suffer one at once.
var realFaults = []struct {
	name string
	hurt func(host *lab.Host, w *lab.Web) (heal func())
}{
	{"refuses connections", func(_ *lab.Host, w *lab.Web) func() { w.Close(); return w.Reopen }},
	{"accepts and hangs", func(_ *lab.Host, w *lab.Web) func() {
		w.Hang(farm.TestPage)
		w.Hang("/")
		return func() { w.Page(farm.TestPage, 200, farm.TestBody+"\n"); w.Page("/", 200, w.Name) }
	}},
	{"answers 500", func(_ *lab.Host, w *lab.Web) func() {
		w.Page(farm.TestPage, 500, "")
		return func() { w.Page(farm.TestPage, 200, farm.TestBody+"\n") }
	}},
	{"answers 200 with a wrong page", func(_ *lab.Host, w *lab.Web) func() {
		w.Page(farm.TestPage, 200, "It works!\n")
		return func() { w.Page(farm.TestPage, 200, farm.TestBody+"\n") }
	}},
	{"passes the check, but fails its clients", func(_ *lab.Host, w *lab.Web) func() {
		w.Page("/", 500, "")
		return func() { w.Page("/", 200, w.Name) }
	}},
	{"cable cut", func(h *lab.Host, _ *lab.Web) func() { h.Cut(); return func() { h.Heal() } }},
}

// file is a director's file.
func (s *soak) file(l *farm.Director) string {
	i := slices.Index(s.Directors, l)
	text, _, _ := strings.Cut(s.Cluster.File(i, map[int]string{2: farm.Witnessed}[len(s.Directors)]), "[check]")
	var reals []string
	for _, a := range soakReals {
		reals = append(reals, fmt.Sprintf("address = %q", a))
	}
	all := "real = [{ " + strings.Join(reals, " }, { ") + " }]\n"
	return text + "[[vip]]\naddress = \"" + farm.VIP4 + "/24\"\ninterface = \"eth0\"\n" + farm.WebFile(`scheduler = "rr"`, reals...) +
		sshService + all + restingService + all + s.listedService()
}

// TestSoak hurts a cluster under traffic in random ways, one after the other and
// several at once, and checks after each round that all is well again. Meanwhile, operators
// work on it, see soakModel. `make soak` runs it for longer.
// A failure names the seed that leads to the failed round.
func TestSoak(t *testing.T) {
	s := newSoak(t)
	end := time.Now().Add(time.Duration(*soakMinutes) * time.Minute)
	next := soakSeed()
	defer func() { // also after Fatal
		if t.Failed() {
			t.Logf("round with seed %d failed; `make soak SEED=%d DIRECTORS=%d` leads to it. What happened:\n%s",
				next, soakSeed(), len(s.Directors), strings.Join(s.history, "\n"))
		}
	}()
	for ; time.Now().Before(end); next++ {
		s.history = nil
		if s.round(next); t.Failed() {
			return
		}
	}
}

func newSoak(t *testing.T) *soak {
	f, webs := farm.NewDR(t, 4)
	f.Nodes[2].DelAddr("eth0", "192.168.0.103/24") // the address of the farm's own director
	f.Nodes[2].AddAddr("eth0", soakReals[2]+"/24")
	s := &soak{Trial: scenario.NewTrial(farm.ClusterOf(f, *soakDirectors)), webs: webs, usage: map[string]float64{}, disks: map[*farm.Director]disk{}}
	for _, l := range s.Directors {
		s.disks[l] = newDisk(t, l.Host, l.StateDir())
	}
	for _, h := range f.Nodes {
		h.Echo("tcp", ":22", h.Name)
		h.QuietServer(":9")
	}
	s.startListed(f.Host)
	s.startDHCP()
	s.StartWith(func(i int) string { return s.file(s.Directors[i]) })
	for _, l := range s.Directors {
		s.startFirewall(l)
	}
	s.load = s.Client.Load("http://"+farm.VIP4+"/", lab.Every(50*time.Millisecond))
	s.Loads = append(s.Loads, s.load)
	return s
}

// round hurts the cluster, heals it, and waits until all is well.
func (s *soak) round(seed uint64) {
	r := rand.New(rand.NewPCG(seed, 0))
	operators := rand.New(rand.NewPCG(seed, 1))
	s.began = time.Now()
	used := s.processorTimes()
	stop, healing := make(chan struct{}), make(chan struct{})
	twoHolders, asked := make(chan time.Duration), make(chan int)
	go func() { twoHolders <- s.watchHolders(stop) }()
	go func() { asked <- s.watchStatus(healing) }()

	s.operateCalmly(operators)
	harmless := seed%harmlessEvery == 0
	hidden := r.IntN(8) == 0 && !harmless
	switch {
	case harmless:
		f := harmlessFaults[seed/harmlessEvery%uint64(len(harmlessFaults))]
		s.note("%s", f.name)
		time.Sleep(11 * time.Second) // for the requests and failed checks of the last round
		f.run(s, r)
		close(healing)
		<-asked
	case hidden:
		f := hiddenFaults[r.IntN(len(hiddenFaults))]
		s.note("%s", f.name)
		heal := f.hurt(s, r)
		time.Sleep(soakGreen + 3*time.Second)
		close(healing) // an answer after the end of the fault may be green
		if <-asked == 0 {
			s.T.Errorf("clients didn't fail for %v, so the status was never asked", soakGreen)
		}
		heal()
		// Many clients now repeat old packets. Beside those, the next hidden fault would look like a SYN flood for some seconds.
		time.Sleep(11 * time.Second)
	default:
		s.hurtAndHeal(r, operators)
		close(healing)
		<-asked
	}
	s.cut.Store(false)
	s.recovered()
	close(stop)
	if d := <-twoHolders; d > soakTwoHolders {
		s.T.Errorf("two directors had the address for %v", d)
	}
	report := s.load.Between(s.began, time.Now())
	s.T.Logf("%s\n%v", strings.Join(s.history, "\n"), report)
	if d := report.Outage.Duration(); !hidden && (d > soakOutage && len(s.Directors) > 2 || d > soakOutageOfTwo) {
		s.T.Errorf("no client was served for %v", d)
	}
	s.watchProcessor(used, time.Since(s.began))
	s.leaks()
}

// note adds a line to the history of the round.
func (s *soak) note(format string, args ...any) {
	s.history = append(s.history, fmt.Sprintf("%8.3f s  ", time.Since(s.began).Seconds())+fmt.Sprintf(format, args...))
}

// hurtAndHeal hurts up to four things at random moments, and heals them.
func (s *soak) hurtAndHeal(r, operators *rand.Rand) {
	var heals []func()
	hurt := func(what string, f func() func()) {
		time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
		s.note("%s", what)
		heal := f()
		heals = append(heals, func() {
			s.note("healed: %s", what)
			heal()
		})
	}
	order := r.Perm(len(s.Directors))
	var away *farm.Director
	if r.IntN(4) > 0 {
		l, faults := s.Directors[order[0]], slices.Concat(processFaults, neighborFaults)
		if l != s.Directors[len(s.Directors)-1] {
			faults = slices.Concat(directorFaults, faults)
		}
		f := faults[r.IntN(len(faults))]
		hurt(l.Name+": "+f.name, func() func() { return f.hurt(s, r, l) })
		away = l
	}
	healthy, brokenReals := s.Directors[order[1]], len(s.webs)-1
	if r.IntN(2) == 0 {
		f := smallFaults[r.IntN(len(smallFaults))]
		hurt(healthy.Name+": "+f.name, func() func() { return f.hurt(s, r, healthy) })
		if f.name == packetLoss {
			brokenReals = 1 // half of its checks time out, so a single good real server may be down for seconds
		}
	}
	reals := r.Perm(len(s.webs)) // the last one stays healthy, so it must not be drained
	if i := slices.Index(reals, slices.Index(soakReals, s.model.heldWeb())); i > 0 {
		reals[0], reals[i] = reals[i], reals[0]
	}
	for _, i := range reals[:min(r.IntN(len(s.webs)), brokenReals)] {
		f := realFaults[r.IntN(len(realFaults))]
		hurt(s.webs[i].Name+": "+f.name, func() func() { return f.hurt(s.Nodes[i], s.webs[i]) })
	}
	s.model.nextWeb = soakReals[reals[0]]
	until := time.Now().Add(time.Duration(r.IntN(8000)) * time.Millisecond)
	s.operateInTrouble(operators, healthy, away)
	time.Sleep(time.Until(until))
	for _, i := range r.Perm(len(heals)) {
		heals[i]()
		time.Sleep(time.Duration(r.IntN(1000)) * time.Millisecond)
	}
}

// recovered waits until one director has the address, all of them agree, and each
// kernel's table is what the file, the checks and the operators ask for.
func (s *soak) recovered() {
	s.T.Helper()
	s.Table = []string{"-A -t " + farm.VIP4 + ":80 -s rr"}
	for _, a := range soakReals {
		line := fmt.Sprintf("-a -t %s:80 -r %s:80 -g -w 1", farm.VIP4, a)
		if s.model.heldWeb() == a {
			line = "!" + line
		}
		s.Table = append(s.Table, line)
	}
	start := time.Now()
	s.Await("all is well again", func() bool {
		for _, l := range s.Directors {
			if s.Places[0].IsOn(l) {
				where := map[string]string{"default": l.Name}
				return !slices.ContainsFunc(s.Directors, func(other *farm.Director) bool {
					return other != l && s.Places[0].IsOn(other) || !s.Agrees(other, where)
				})
			}
		}
		return false
	})
	s.compare(nil)
	s.note("well after %v", time.Since(start).Round(100*time.Millisecond))
	s.Served("after the round")
}

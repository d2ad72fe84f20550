package ordinary

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
	"github.com/ipvsd/ipvsd/test/seed"
)

var pastSeed = seed.Flag("past", 0, "another number gives the lasting faults other chores as their past")

// fault is a defect of one director that stays until it is repaired.
type fault struct {
	name          string
	cause, repair func(*director)
}

var (
	powerOff = fault{"power-off", (*director).PowerOff, func(d *director) {
		d.Host.ForgetIPVS()
		d.Host.Heal()
		d.Launch()
	}}
	stopped   = fault{"stopped", func(d *director) { d.StopWith(syscall.SIGTERM, stopLimit) }, func(d *director) { d.Launch() }}
	deadProxy = fault{"dead-proxy", func(d *director) { d.proxy.Close() }, func(d *director) { d.proxy.Reopen() }}
)

var segmentNames = map[int]string{front: "front", back: "back", cable: "cable"}

// silentPort forwards nothing, but keeps its carrier.
func silentPort(segment int) fault {
	loss := func(percent float64) func(*director) {
		return func(d *director) {
			d.Host.LossIn(percent, eth(segment))
			d.Host.LossOut(percent, eth(segment))
		}
	}
	return fault{"silent-" + segmentNames[segment], loss(100), loss(0)}
}

func unplugged(segment int) fault {
	return fault{
		name:   "unplugged-" + segmentNames[segment],
		cause:  func(d *director) { d.Host.Cut(eth(segment)) },
		repair: func(d *director) { d.Host.Heal(eth(segment)) },
	}
}

// course says which directors get a fault, and which are repaired. It leaves a healthy one that the quorum lets serve.
type course struct {
	name string
	do   func(*testFarm, fault)
}

// recoveryTime is the longest time that the directors may need to answer a fault or a repair.
const recoveryTime = 15 * time.Second

var courses = []course{
	{"on-holder", func(f *testFarm, x fault) { x.cause(f.holder()) }},
	{"on-standby", func(f *testFarm, x fault) { x.cause(f.lastStandby()) }},
	{"in-turn", func(f *testFarm, x fault) {
		first := f.holder()
		x.cause(first)
		f.expectRecovery()
		x.repair(first)
		f.expectRecovery()
		x.cause(f.holder())
	}},
	{"holder-repaired", func(f *testFarm, x fault) { f.failAllAndRepair(x, f.holder()) }},
	{"standby-repaired", func(f *testFarm, x fault) { f.failAllAndRepair(x, f.lastStandby()) }},
}

// failAllAndRepair has an operator who first tries a failover, and then repairs no more than the quorum needs.
func (f *testFarm) failAllAndRepair(x fault, chosen *director) {
	holder := f.holder()
	for _, d := range f.others(holder) {
		x.cause(d)
	}
	time.Sleep(time.Second)
	x.cause(holder)
	time.Sleep(restTime)
	_, _ = holder.Try("failover") // most faults make it fail
	x.repair(chosen)
	if len(f.directors) == 3 {
		x.repair(f.others(chosen)[0])
	}
}

func (f *testFarm) others(d *director) []*director {
	return slices.DeleteFunc(slices.Clone(f.directors), func(other *director) bool { return other == d })
}

// expectRecovery wants all requests to be served after recoveryTime. Clients also come meanwhile, because directors watch them.
func (f *testFarm) expectRecovery() {
	f.t.Helper()
	load := f.client.Load(f.url(f.vip), lab.Every(250*time.Millisecond))
	time.Sleep(recoveryTime)
	since := time.Now()
	time.Sleep(restTime)
	f.t.Log(load.Stop())
	if r := load.Between(since, time.Now()); r.OK == 0 || len(r.Failed) > 0 {
		f.t.Fatalf("after %v, %d of %d requests are served, want all; the VIP is on %v", recoveryTime, r.OK, r.Sent, f.holders(f.vip))
	}
}

// natPair sends the cluster's messages through one of the two networks that it connects.
func natPair(segment int) setup {
	return setup{name: "nat-joined-at-" + segmentNames[segment], forward: "nat", build: func(f *testFarm) {
		f.equip(func(d *director) { d.addr = f.addr(segment, d.number) })
	}}
}

var lastingInCI = []string{
	"nat-joined-at-front/lasting-silent-front-on-holder",
	"tracked-proxy/lasting-dead-proxy-holder-repaired",
}

// lastingCells returns a history for each farm, fault and course.
func lastingCells() (cells []cell) {
	ports := []fault{silentPort(front), silentPort(back), unplugged(front), unplugged(back)}
	all := slices.Concat(ports, []fault{silentPort(cable), powerOff, stopped})
	add := func(s setup, faults ...fault) {
		for _, x := range faults {
			for _, c := range courses {
				h := lastingHistory{x, c, len(cells)}
				next := cell{setup: s, column: column{name: fmt.Sprintf("lasting-%s-%s", x.name, c.name), run: h.run}}
				next.inCI = slices.Contains(lastingInCI, next.String())
				cells = append(cells, next)
			}
		}
	}
	add(natPair(front), ports...)
	add(natPair(back), ports...)
	add(setupNamed("nat"), all...)
	add(setupNamed("three-directors"), all...)
	add(setupNamed("preempt"), silentPort(front), silentPort(back), powerOff)
	add(setupNamed("tracked-proxy"), deadProxy, silentPort(front))
	return cells
}

// lastingHistory is one seeded chore, and a fault that stays on at least one director.
type lastingHistory struct {
	fault  fault
	course course
	seed   int
}

func (h lastingHistory) run(t *testing.T, s setup) {
	past := randomChore(s, rand.New(rand.NewPCG(uint64(h.seed), pastSeed())))
	t.Log("past:", past)
	f := newFarm(t, s, prepareHistory)
	f.startWithPast(past)
	h.course.do(f, h.fault)
	f.expectRecovery()
}

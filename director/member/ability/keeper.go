package ability

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/firewall"
	"github.com/ipvsd/ipvsd/director/peers"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	examineEvery = 10 * time.Second
	refreshTime  = 700 * time.Millisecond // a move waits so long for an examination
	updatePause  = 100 * time.Millisecond // lets the other directors keep up with many changes
)

// Cluster is the part of a cluster that a Keeper uses.
type Cluster interface {
	Election() core.Status
	Interfaces() vip.KernelState
	SetAbilities(core.Abilities)
	peers.Transport
}

// Examination is the request to look for obstacles.
type Examination struct {
	Config  *config.Config
	Network bool // ask the neighbors, which may take seconds; otherwise look at this machine

	Interfaces vip.KernelState // without links: they are read
	Firewall   *firewall.Cache // for this machine

	// For the network:
	Elsewhere []netip.Addr            // VIPs that another director has
	CutOff    []netip.Addr            // other VIPs whose segment was silent the last time
	Disputed  []netip.Addr            // VIPs that this one has, and that another one would serve worse
	Unproven  map[string][]netip.Addr // by the key of a virtual service: real servers to which no check goes
}

// Keeper keeps the abilities of all directors up to date. Set its exported fields, and call Init.
type Keeper struct {
	Name     string // of this director
	Cluster  Cluster
	Kernel   table.Kernel
	Log      *slog.Logger
	Examine  func(context.Context, Examination) Obstacles // nil: there are none
	Problems func(map[string]string)                      // gets cluster.Serving.Problems

	input          atomic.Pointer[Input]
	machine, wire  atomic.Pointer[Obstacles]
	own            atomic.Pointer[report]
	faults         atomic.Value // []core.Fault
	weights        atomic.Value // of core.Ability.Faults
	firewall       firewall.Cache
	others         sync.Map // director -> core.Abilities
	wake, fetch    worker.Signal
	examineNow     worker.Signal
	owner          *worker.Worker // of the fields below
	began          time.Time
	failed         failedMoves
	tries          tries
	unused         map[string]bool
	sharedProblems map[string]string
}

// Init reads the state directory, and lets the other directors know that this one reports its abilities.
func (k *Keeper) Init(stateDir string) {
	k.wake, k.fetch, k.examineNow = worker.NewSignal(), worker.NewSignal(), worker.NewSignal()
	k.owner, k.began = worker.New(), time.Now()
	k.tries = tries{taken: map[string]time.Time{}, failed: map[string]bool{}}
	k.machine.Store(new(Obstacles))
	k.wire.Store(new(Obstacles))
	k.failed.load(stateDir, k.Log)
	k.publish(nil)
}

// Set replaces the state of the director. It never blocks.
func (k *Keeper) Set(in Input) {
	if old := k.input.Swap(&in); old != nil && old.Config.Hash != in.Config.Hash {
		k.examineNow.Set()
	}
	k.wake.Set()
}

// SetFaults reports the failed tracks of this director. They must not be changed. It never blocks.
func (k *Keeper) SetFaults(faults []core.Fault) {
	k.faults.Store(faults)
	k.wake.Set()
}

// SetWeights reports the failed tracks for core.Ability.Faults, and the names of those that have no verdict yet. It never blocks.
func (k *Keeper) SetWeights(faults []core.Fault, unchecked []string) {
	weights := map[string]int{}
	for _, f := range faults {
		weights[f.Name] += f.Weight
	}
	for _, name := range unchecked {
		weights[name] = core.NoVerdict
	}
	k.weights.Store(weights)
	k.wake.Set()
}

func (k *Keeper) failedTracks() (some bool, weight int, tracks uint64) {
	faults, _ := k.faults.Load().([]core.Fault)
	for _, f := range faults {
		if !f.Relative {
			some = true
			weight += f.Weight
			tracks |= f.Track
		}
	}
	return some, weight, tracks
}

// ElectionChanged must be called when the result of Cluster.Election may have changed. It never blocks.
func (k *Keeper) ElectionChanged() { k.fetch.Set() }

// Run works until ctx ends.
func (k *Keeper) Run(ctx context.Context) error {
	if !k.owner.Start(ctx) {
		return nil
	}
	defer k.owner.End()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // otherwise a panic would wait forever
	tasks.Go(func() { worker.ForEach(ctx, k.fetch, k.reporting, k.follow) })
	tasks.Go(func() { k.examineOften(ctx) })
	var settles <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case call := <-k.owner.Calls():
			call()
		case <-k.wake:
			worker.Sleep(ctx, updatePause)
		case <-settles:
		}
		settles = nil
		if next := k.update(); next > 0 {
			settles = time.After(time.Until(k.began.Add(next)))
		}
	}
}

// latest returns a copy of the last Input with its ways, or nil.
func (k *Keeper) latest() *Input {
	in := k.input.Load()
	if in == nil {
		return nil
	}
	in = new(*in)
	in.ways = Ways{To: Networks(in.Config, AllVIPs), Machine: k.Cluster.Interfaces()}
	return in
}

// update judges this director again. It returns when a level may settle or change by itself, or 0.
func (k *Keeper) update() (next time.Duration) {
	in := k.latest()
	if in == nil {
		return 0
	}
	in.unused, in.held, in.tried = k.unused, k.tries.heldTimes(k.Cluster.Election()), k.tries.failed
	before, groups := k.own.Load().groups, judge(*in, *k.machine.Load(), *k.wire.Load())
	for name, a := range groups {
		if at := a.Settle(before[name], time.Since(k.began)); at > 0 && (next == 0 || at < next) {
			next = at
		}
		a.Degraded, a.Penalty, a.Tracks = k.failedTracks()
		if i := slices.IndexFunc(in.Config.Groups, func(g config.Group) bool { return g.Name == name }); i >= 0 && a.Degraded {
			a.Priority = in.Config.Groups[i].Priority
		}
		a.Faults, _ = k.weights.Load().(map[string]int)
		all := k.directors(name)
		all[k.Name] = a
		a.Failed = k.failed.review(name, all, k.Name)
		groups[name] = a
		if at := time.Since(k.began) + tryPause; k.tries.review(name, all, k.Name) && (next == 0 || at < next) {
			next = at
		}
	}
	if !reflect.DeepEqual(groups, before) {
		k.publish(groups)
	}
	if problems := sharedProblems(*in, k.Name, k.directors); !maps.Equal(problems, k.sharedProblems) {
		k.sharedProblems = problems
		k.Problems(problems)
	}
	return next
}

func (k *Keeper) publish(groups map[string]core.Ability) {
	r := newReport(groups)
	k.own.Store(r)
	k.Cluster.SetAbilities(core.Abilities{Director: k.Name, Digest: r.digest, Groups: groups})
}

// do runs f on the goroutine of Run, and returns when the result is published.
func (k *Keeper) do(ctx context.Context, f func()) {
	_ = k.owner.Do(ctx, func() error { f(); k.update(); return nil }) // after ctx has ended, nobody waits for it
}

// directors returns the abilities of the live directors that are known.
func (k *Keeper) directors(group string) directors {
	all := directors{k.Name: k.own.Load().groups[group]}
	for _, p := range k.reporting() {
		if a, ok := k.others.Load(p.name); ok {
			all[p.name] = a.(core.Abilities).Groups[group]
		}
	}
	return all
}

// Untried returns the services of a group whose real servers a director can check only when it has had the VIPs for a moment.
func (k *Keeper) Untried(director, group string) []core.Service {
	return slices.DeleteFunc(slices.Clone(k.directors(group)[director].Services), func(s core.Service) bool { return !s.Untried })
}

// WouldServe returns whether a live director would serve each of the groups.
func (k *Keeper) WouldServe(director string, groups []cluster.GroupStatus) (out []cluster.WouldServe) {
	election := k.Cluster.Election()
	peer := slices.IndexFunc(election.Peers, func(p core.PeerStatus) bool { return p.Name == director })
	for _, g := range groups {
		all := k.directors(g.Name)
		w := cluster.WouldServe{Group: g.Name, Failed: all[director].Failed != ""}
		w.Value, w.Reason = all.verdict(director)
		lost, _ := all.lacks(director)
		for _, s := range append(lost, k.Untried(director, g.Name)...) {
			w.Lacks = append(w.Lacks, s.Name)
		}
		for _, m := range all.missingMarks(director) {
			w.MissingMarks = append(w.MissingMarks, cluster.MissingMark{Virtual: m.Name, Director: m.other})
		}
		faulty := func(s core.GroupState) bool { return s.ID == core.ID(g.Name) && s.State == core.Faulty }
		switch {
		case director == k.Name && g.State == core.Faulty.String():
			w.Value, w.Reason, w.Fault = cluster.No, g.Reason, true
		case peer < 0:
		case slices.ContainsFunc(election.Peers[peer].Groups, faulty):
			w.Value, w.Reason, w.Fault = cluster.No, "it reports a fault", true
		}
		out = append(out, w)
	}
	return out
}

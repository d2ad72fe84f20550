package ability

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/marks"
)

func (k *Keeper) examineOften(ctx context.Context) {
	for wait := time.Second; ; wait = examineEvery { // at first, the director sets its sysctls
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		case <-k.examineNow:
			worker.Sleep(ctx, time.Second)
		}
		k.examine(ctx)
	}
}

// examine looks for obstacles. If ctx ends first, the last results stay.
func (k *Keeper) examine(ctx context.Context) {
	in := k.latest()
	if in == nil || k.Examine == nil {
		return
	}
	machine := k.Examine(ctx, Examination{Config: in.Config, Interfaces: k.Cluster.Interfaces(), Firewall: &k.firewall})
	if in.KernelFails {
		k.examineKernel(ctx, in, machine)
	}
	unused := k.findUnused(ctx, in.Config)
	k.do(ctx, func() {
		k.machine.Store(&machine)
		k.unused = unused
	})
	if wire := k.Examine(ctx, k.networkExamination(in)); ctx.Err() == nil {
		k.do(ctx, func() { k.wire.Store(&wire) })
	}
}

func (k *Keeper) examineKernel(ctx context.Context, in *Input, found Obstacles) {
	have, err := k.Kernel.ReadState(ctx)
	for key := range in.Decision {
		if err != nil {
			found.Add(key.String(), core.ServesUnknown, "the IPVS table can't be read")
		} else if have[key].Live() == 0 {
			found.Add(key.String(), core.ServesNobody, "the kernel refuses the virtual service or its real servers")
		}
	}
	for _, rule := range marks.Missing(in.Config) {
		found.Add(rule.Service.String(), core.ServesNobody, "the kernel refuses the rules that give its firewall mark")
	}
}

func (k *Keeper) networkExamination(in *Input) Examination {
	e := Examination{Config: in.Config, Network: true, Interfaces: k.Cluster.Interfaces(), Unproven: in.unproven()}
	wire := *k.wire.Load()
	for _, g := range k.Cluster.Election().Groups {
		i := slices.IndexFunc(in.Config.Groups, func(c config.Group) bool { return c.Name == g.Name })
		if i < 0 {
			continue
		}
		vips := in.Config.Groups[i].VIPs
		cutOff := slices.DeleteFunc(slices.Clone(vips), func(a netip.Addr) bool { return wire[a.String()].Level != core.ServesNobody })
		switch {
		case g.Holder != "" && g.Holder != k.Name:
			e.Elsewhere = append(e.Elsewhere, vips...)
		case len(cutOff) > 0:
			e.CutOff = append(e.CutOff, cutOff...)
		case g.Holder == k.Name && k.directors(g.Name).anyUnserved(k.Name):
			e.Disputed = append(e.Disputed, vips...)
		}
	}
	return e
}

// anyUnserved reports whether a director, except the named one, would serve nobody with one of its services.
func (all directors) anyUnserved(except string) bool {
	for name, a := range all {
		if name != except && slices.ContainsFunc(a.Services, func(s core.Service) bool { return s.Level == core.ServesNobody }) {
			return true
		}
	}
	return false
}

// Refresh makes all directors look for obstacles now, and fetches their results. It gives up on those that take long.
func (k *Keeper) Refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, refreshTime+500*time.Millisecond)
	defer cancel()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	for _, p := range k.reporting() {
		tasks.Go(func() { _ = k.fetchReport(ctx, p.name, question{Refresh: true}) }) // the last report stays
	}
	k.refresh(ctx)
}

// refresh doesn't wait for a kernel that hangs: the addresses must be able to leave it.
func (k *Keeper) refresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, refreshTime)
	defer cancel()
	go func() {
		k.firewall.Expire()
		k.examine(ctx)
		cancel()
	}()
	<-ctx.Done()
}

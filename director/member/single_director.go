package member

import (
	"cmp"
	"net/netip"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
)

// WantedAddresses returns the VIPs in the configuration: those in [[vip]], then
// those of the other virtual services. Interface is empty if the host's subnets
// and routes decide where the address goes. Probe is always set, so that the
// network is asked before an address is added: a single director has no other
// way to detect a second one.
func WantedAddresses(cfg *config.Config) []vip.Want {
	var out []vip.Want
	seen := map[netip.Addr]bool{}
	want := func(w vip.Want) {
		if !seen[w.Addr.Addr()] {
			seen[w.Addr.Addr()], w.Probe = true, true
			out = append(out, w)
		}
	}
	for _, v := range cfg.VIPs {
		want(vip.Want{Addr: v.Address, Interface: v.Interface, Label: v.Label, Routes: string(v.Routes), Rules: string(v.Rules)})
	}
	for _, v := range cfg.Virtuals {
		for _, addr := range v.VIPs() {
			want(vip.Want{Addr: netip.PrefixFrom(addr, addr.BitLen())})
		}
	}
	return out
}

// PresentAddresses returns the VIPs of a configuration that this machine has, see [vip.KernelState.Instances].
func PresentAddresses(cfg *config.Config, kernel vip.KernelState) []vip.Held {
	wants := WantedAddresses(cfg)
	if c := cfg.Cluster; c != nil {
		kernel.Home = kernel.HomeOf(c.Listen.Addr(), cfg.Interfaces())
		for i := range wants {
			wants[i].Interface = cmp.Or(wants[i].Interface, c.Interface)
		}
	}
	return kernel.Instances(wants)
}

// Single adds the virtual addresses of a director that has no cluster.
type Single struct {
	*vip.Keeper
	Disk *worker.Task // writes the record of the addresses; nil: Set waits for the disk
}

func (k Single) Set(cfg *config.Config) {
	var earlier []netip.Addr
	if !k.HasClaimed() {
		earlier = earlierAddresses(cfg.Director.StateDir)
	}
	k.Claim(managedAddresses(cfg), earlier)
	recordAddresses(k.Disk, cfg, electionRecord{})
	if cfg.Director.LeaveAddresses {
		k.Observe(WantedAddresses(cfg))
	} else {
		k.Keeper.Set(WantedAddresses(cfg))
	}
}

func (k Single) Status() []status.Address { return addressStatus(k.Snapshot()) }

func (k Single) Updated() <-chan struct{} { return k.Changed() }

func addressStatus(list []vip.Status) []status.Address {
	var out []status.Address
	for _, s := range list {
		a := status.Address{
			Address:   s.Addr.String(),
			Interface: s.Interface,
			State:     status.AddressMissing,
			Since:     s.Since,
			Announced: uint64(s.Announced),
			Repaired:  uint64(s.Repaired),
			Error:     s.Err,
		}
		switch s.State {
		case vip.Holding:
			a.State = status.AddressAdded
		case vip.Own:
			a.State, a.NotRestored = status.AddressOwn, s.Foreign
		case vip.Here:
			a.State, a.Unmanaged = status.AddressOwn, true
		case vip.Away:
			a.State, a.Unmanaged = status.AddressElsewhere, true
		}
		out = append(out, a)
	}
	return out
}

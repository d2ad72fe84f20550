package gate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/member/ability"
)

// Addresses is the state of the VIPs, and of what decides who holds them.
type Addresses struct {
	VIPs     map[netip.Addr]Address // those of the running file
	Settings [sha256.Size]byte      // see settingsOf
	Tracks   map[fingerprint]checker.State
	Peers    []core.PeerStatus
	Networks []netip.Prefix // see ability.Networks; of the VIPs on this director
}

// Address is the state of one VIP.
type Address struct {
	Group      string
	Held, Here bool // by any director; by this one
	Alone      bool // no virtual service has it, so its clients can't be seen
}

// AddressesOf returns the state of the running file's addresses. states are the checker's verdicts. holder reports
// whether any director holds an address, and whether this one does.
func AddressesOf(cfg *config.Config, states map[checker.ID]checker.State, holder func(netip.Addr) (held, here bool)) Addresses {
	a := Addresses{VIPs: map[netip.Addr]Address{}, Settings: settingsOf(cfg), Tracks: map[fingerprint]checker.State{}}
	groups, balanced := map[netip.Addr]string{}, map[netip.Addr]bool{}
	for _, g := range cfg.Groups {
		for _, addr := range g.VIPs {
			groups[addr] = g.Name
		}
	}
	for i := range cfg.Virtuals {
		for _, addr := range cfg.Virtuals[i].VIPs() {
			balanced[addr] = true
		}
	}
	for _, w := range member.WantedAddresses(cfg) {
		addr := w.Addr.Addr()
		held, here := holder(addr)
		a.VIPs[addr] = Address{Group: groups[addr], Held: held, Here: here, Alone: !balanced[addr]}
	}
	a.Networks = ability.Networks(cfg, func(addr netip.Addr) bool { return a.VIPs[addr].Here })
	for _, w := range member.TrackWatches(cfg) {
		a.Tracks[fingerprinter{}.of(*w.Spec)] = states[w.ID]
	}
	return a
}

// settingsOf is the same for two files that give their addresses to the same directors.
func settingsOf(cfg *config.Config) [sha256.Size]byte {
	text := fmt.Append(nil, member.WantedAddresses(cfg), cfg.Director.LeaveAddresses)
	if cfg.Cluster != nil {
		o := member.ClusterOptions(cfg)
		o.Core.Fingerprint = 0 // it is that of the virtual services
		text = fmt.Append(text, o)
		for _, t := range cfg.Cluster.Tracks {
			text = fmt.Append(text, t.String(), t.Weight, fingerprinter{}.of(t.Check))
		}
	}
	return sha256.Sum256(text)
}

// hardTracks returns the checked tracks whose failure keeps a director from holding addresses.
func hardTracks(cfg *config.Config) []checker.Watch {
	if cfg.Cluster == nil {
		return nil
	}
	hard := *cfg
	hard.Cluster = new(*cfg.Cluster)
	hard.Cluster.Tracks = slices.DeleteFunc(slices.Clone(cfg.Cluster.Tracks), func(t config.Track) bool { return t.Weight != 0 })
	return member.TrackWatches(&hard)
}

func (g *Gate) addTracks(known fingerprinter) {
	if !g.changesHolders {
		return
	}
	for _, w := range hardTracks(g.cfg) {
		if g.now.Addresses.Tracks[known.of(*w.Spec)] == checker.Unknown {
			g.Checks = append(g.Checks, &Check{Spec: *w.Spec})
		}
	}
}

// trackFaults returns the tracks of the file that fail.
func (g *Gate) trackFaults(machine vip.KernelState) []core.Fault {
	states := map[checker.ID]checker.State{}
	for _, w := range hardTracks(g.cfg) {
		states[w.ID] = g.now.Addresses.Tracks[fingerprinter{}.of(*w.Spec)]
		if i := slices.IndexFunc(g.Checks, func(c *Check) bool { return c.isTrack() && c.Spec == *w.Spec }); i >= 0 {
			states[w.ID] = g.Checks[i].Verdict()
		}
	}
	return member.Faults(g.cfg, states, func(name string) bool { return machine.Problem(name) == nil }, "")
}

// judgeAddresses refuses a file with which an address loses its holder. measuring is the time that the checks took.
func (g *Gate) judgeAddresses(ctx context.Context, v *Verdict, measuring time.Duration) {
	if !g.Network || !g.changesHolders {
		return
	}
	machine, err := g.machine()
	if err != nil {
		v.Warnings = append(v.Warnings, fmt.Sprintf("could not check whether any director can take the VIPs: %v", err))
		return
	}
	if g.cfg.Cluster == nil {
		g.judgeSingle(v, machine)
		return
	}
	v.Tried = true
	o := member.ClusterOptions(g.cfg)
	faults, places := o.Survey(machine)
	tracks := g.trackFaults(machine)
	waited := false
	for _, group := range o.Groups {
		held, present := g.held(group.Addresses), g.stateOf(group.Name)
		if len(held) == 0 && present.Held { // all its addresses are new, and its holder would take them
			for _, w := range group.Addresses {
				held = append(held, w.Addr.Addr())
			}
		}
		g.askSegment(ctx, v, machine, places[group.Name], len(held) > 0)
		if len(held) == 0 {
			continue
		}
		why, unfit := core.Excludes(slices.Concat(tracks, faults[group.Name]))
		if unfit && !waited && !g.question.All && g.Peers != nil && (present.Here || g.now.Addresses.VIPs[held[0]].Here) {
			// The others may be loading the same file. Then their faults show in about the time that ours took.
			waited = worker.Sleep(ctx, time.Second+measuring/2)
		}
		lacking, noMajority := core.Status{Peers: g.peers()}.LacksMajority(o.Core)
		switch {
		case noMajority:
			g.refuseAddresses(v, held, g.cfg.Cluster.Line, "no director could take %s: %s", lacking)
		case !unfit:
		case g.question.All:
			if v.Unfit == nil {
				v.Unfit = map[core.GroupID]config.Problem{}
			}
			text := fmt.Sprintf("no director could take %s; on this one, %s", names(held), why)
			v.Unfit[core.ID(group.Name)] = g.problem(g.cfg.Cluster.Line, text, "the configuration")
			v.Stakes = append(v.Stakes, texts(held)...)
		case slices.ContainsFunc(held, func(addr netip.Addr) bool { return g.dependsOnThisDirector(addr, group.Name) }):
			g.refuseAddresses(v, held, g.cfg.Cluster.Line, "no other director can take %s, and this one could not keep it: %s", why)
		default:
			v.Warnings = append(v.Warnings, fmt.Sprintf("with this configuration, this director can't take %s: %s", names(held), why))
		}
	}
}

// judgeSingle looks at the interfaces that the file names. Other addresses stay where they are, and a new one is
// added only when no other machine answers for it.
func (g *Gate) judgeSingle(v *Verdict, machine vip.KernelState) {
	for _, w := range member.WantedAddresses(g.cfg) {
		held := g.held([]vip.Want{w})
		if err := machine.Problem(w.Interface); err != nil && w.Interface != "" && len(held) > 0 && !bool(g.cfg.Director.LeaveAddresses) {
			g.refuseAddresses(v, held, 0, "this director could not keep %s: %s", err)
		}
	}
}

// held returns the addresses that have a holder, or must get one.
func (g *Gate) held(wants []vip.Want) (held []netip.Addr) {
	for _, w := range wants {
		if addr := w.Addr.Addr(); g.now.Addresses.VIPs[addr].Held || g.needs(addr.String()) {
			held = append(held, addr)
		}
	}
	return held
}

func (g *Gate) peers() []core.PeerStatus {
	if g.Peers != nil {
		return g.Peers()
	}
	return g.now.Addresses.Peers
}

// stateOf returns the state of an address that a group has now.
func (g *Gate) stateOf(group string) Address {
	for _, a := range g.now.Addresses.VIPs {
		if a.Group == group && a.Held {
			return a
		}
	}
	return Address{}
}

// dependsOnThisDirector reports whether no other one can hold an address, which the file has in this group.
func (g *Gate) dependsOnThisDirector(addr netip.Addr, group string) bool {
	group = cmp.Or(g.now.Addresses.VIPs[addr].Group, group)
	return g.needs(addr.String()) || !slices.ContainsFunc(g.peers(), func(p core.PeerStatus) bool { return p.CanHold(group) })
}

func (g *Gate) refuseAddresses(v *Verdict, addrs []netip.Addr, line int, format string, why any) {
	v.refuse(g.problem(line, fmt.Sprintf(format, names(addrs), why), "the configuration"), Wait{}, texts(addrs)...)
}

func names(addrs []netip.Addr) string { return config.JoinNames(texts(addrs)) }

func texts(addrs []netip.Addr) (list []string) {
	for _, addr := range addrs {
		list = append(list, addr.String())
	}
	return list
}

// removedAddresses names the addresses that the file removes, and whose clients can't be seen.
func (g *Gate) removedAddresses() (warnings []string) {
	vips := maps.Clone(g.now.Addresses.VIPs)
	for _, w := range member.WantedAddresses(g.cfg) {
		delete(vips, w.Addr.Addr())
	}
	for _, addr := range slices.SortedFunc(maps.Keys(vips), netip.Addr.Compare) {
		if a := vips[addr]; a.Held && a.Alone {
			warnings = append(warnings, fmt.Sprintf("the new configuration removes the VIP %s, which may have clients", addr))
		}
	}
	return warnings
}

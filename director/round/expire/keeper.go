// Package expire decides when a director needs the two sysctls that let clients leave a real server, and switches them.
// Both apply to all real servers of the kernel.
//
//   - With expire_quiescent_template, a sticky session leaves a real server with weight 0. decideSessions says when.
//   - With expire_nodest_conn, a repeated SYN leaves such a server, and the kernel forgets the connections of a removed one.
//     A TOML file always has it. For an ldirectord.cf, connectionsMustMove says when.
//
// Those two functions are pure. cuts.go finds the real servers whose connections the director must end itself.
// Only the director's loop uses a Keeper.
package expire

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs"
	"github.com/ipvsd/ipvsd/director/kernel/sysctl"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/round/facts"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// mode says what a director may do with expire_quiescent_template.
type mode uint8

const (
	leaves  mode = iota // nothing: the file has no persistence, or it is TOML and has manage = false or a read-only sysctl
	manages             // with a TOML file, the sysctl is the director's
	borrows             // with an ldirectord.cf, it is only while the operator hasn't set it to 1
)

// Keeper switches the sysctls around each change of the kernel's table.
type Keeper struct {
	Sessions Sessions // as last decided

	kernel   table.Kernel
	list     func(context.Context) conns.Entries
	root     string
	shadow   bool // it switches nothing
	writable bool // false: /proc/sys is read-only, so a shield would only let new clients in
	mode     mode
	tracker  tracker

	expireSessions, expireConnections sysctl.Switch

	// As of the last decision:
	connectionsMove bool
	shared          bool
	watched         map[table.ServiceKey]bool
}

// NewKeeper returns a Keeper for the sysctls below root, which is /proc/sys.
func NewKeeper(kernel table.Kernel, checks facts.Checker, root string, shadow bool, log *slog.Logger) *Keeper {
	return &Keeper{
		kernel: kernel, list: conns.List, root: root, shadow: shadow, tracker: tracker{checks: checks},
		expireSessions:    sysctl.Switch{Key: sysctl.ExpireSessions, Root: root, Log: log},
		expireConnections: sysctl.Switch{Key: sysctl.ExpireConnections, Root: root, Log: log},
	}
}

// Use must be called for each configuration. It returns the value of decide.Facts.KeepsSessions.
func (k *Keeper) Use(cfg *config.Config) bool {
	sticky := slices.Collect(stickyServices(cfg)) != nil
	k.writable = k.expireSessions.Writable()
	switch {
	case k.shadow:
		return sticky && !cfg.Traits.BorrowsSysctls && cfg.Sysctl.Manage
	case !sticky:
		k.mode = leaves
		k.expireSessions.Return()
	case cfg.Traits.BorrowsSysctls:
		k.mode = borrows
	case cfg.Sysctl.Manage && k.writable:
		k.mode = manages
	case k.mode == manages: // until now; a drain must not leave the sysctl off for good
		k.mode = leaves
		k.expireSessions.Force(true)
		k.expireSessions.Unforce()
	default:
		k.mode = leaves
	}
	if !cfg.Traits.BorrowsSysctls {
		k.expireConnections.Return() // a director with an ldirectord.cf may have been killed
	}
	return k.mode == manages
}

// MovesByDefault reports whether sticky sessions leave a real server with weight 0 that has no reason to keep them.
func (k *Keeper) MovesByDefault() bool {
	if k.mode == borrows {
		return sysctl.IsFixedOn(k.root, sysctl.ExpireSessions)
	}
	return k.mode == manages || sysctl.IsOn(k.root, sysctl.ExpireSessions)
}

// Decide follows the decision f.Last, and adds the shields to want, which is its table or a part of it.
// shared says whether the kernel has virtual services of another program.
func (k *Keeper) Decide(ctx context.Context, run facts.Running, f *decide.Facts, have table.Have, want table.State, shared bool) {
	if run.Config.Traits.BorrowsSysctls && !k.shadow {
		k.connectionsMove = k.tracker.update(ctx, run, f) && !shared // nothing is known about another program's real servers
	}
	k.Sessions, k.shared, k.watched = Sessions{}, shared, map[table.ServiceKey]bool{}
	if k.mode == leaves || k.mode == borrows && k.MovesByDefault() {
		return
	}
	farm := stickyFarm{borrows: k.mode == borrows, shared: shared, now: time.Now()}
	for v := range stickyServices(run.Config) {
		farm.servers = append(farm.servers, k.stickyServers(v, f)...)
	}
	hasException := false
	for _, s := range farm.servers {
		stays := farm.stays(s)
		if stays {
			k.watched[s.pair.Service] = true
		}
		hasException = hasException || stays != farm.borrows
	}
	if hasException {
		farm.servers = k.withSessions(ctx, farm.servers, have)
	} else {
		farm.servers = nil // the counters would change nothing
	}
	k.Sessions = decideSessions(farm)
	if k.Sessions.Expire && k.writable {
		shield(want, k.Sessions.Stay)
	}
}

// Borrows reports whether a director with an ldirectord.cf has the sysctl on. A server that an operator gives weight 0 by
// ipvsadm then loses sessions until the next round shields it.
func (k *Keeper) Borrows() bool { return k.mode == borrows && k.Sessions.Expire }

// Watched returns the virtual services that each change of the table must include, because they may gain or lose a shield.
func (k *Keeper) Watched() map[table.ServiceKey]bool { return k.watched }

// shield replaces the maps that it changes, because they belong to the decision.
func shield(want table.State, servers map[table.Pair]bool) {
	copied := map[table.ServiceKey]bool{}
	for p := range servers {
		entry, ok := want[p.Service]
		if !ok {
			continue
		}
		if !copied[p.Service] {
			entry.Reals, copied[p.Service] = maps.Clone(entry.Reals), true
			want[p.Service] = entry
		}
		real := entry.Reals[p.Real]
		real.Shielded = true
		entry.Reals[p.Real] = real
	}
}

// SwitchOff must run before the kernel gets a table, so that no weight 0 moves clients that should stay.
func (k *Keeper) SwitchOff() {
	if k.shadow {
		return
	}
	if !k.connectionsMove {
		k.expireConnections.Return()
	}
	switch {
	case k.Sessions.Expire:
	case k.mode == manages:
		k.expireSessions.Force(false)
	case k.mode == borrows:
		k.expireSessions.Return()
	}
}

// SwitchOn must run after the kernel has got that table, with its shields.
func (k *Keeper) SwitchOn() {
	if k.connectionsMove {
		k.expireConnections.Borrow()
	}
	switch {
	case !k.Sessions.Expire:
	case k.mode == manages:
		k.expireSessions.Force(true)
	case k.mode == borrows:
		k.expireSessions.Borrow()
	}
}

// Stop leaves no shield, because that would let new clients in for good. Without shields, all sessions stay or all leave.
// Call it before deleting virtual services, or the kernel forgets their connections.
func (k *Keeper) Stop(ctx context.Context, forGood bool, ours func(table.ServiceKey) bool) error {
	if k.mode == manages && k.movesAllAtStop(ctx, forGood) {
		k.expireSessions.Unforce()
	} else {
		k.Sessions, k.connectionsMove = Sessions{}, false
		k.SwitchOff()
	}
	if k.mode == leaves {
		return nil
	}
	return unshield(ctx, k.kernel, ours)
}

// movesAllAtStop reports whether the sysctl stays on after a stop. Sessions that should stay are given up if the stop is
// no restart, and other users would otherwise remain on a dead server.
func (k *Keeper) movesAllAtStop(ctx context.Context, forGood bool) bool {
	if len(k.Sessions.Stay) == 0 || k.shared {
		return true
	}
	return forGood && k.Sessions.Leave != nil && k.hasUsers(ctx, k.Sessions.Leave)
}

// CleanUp does for a killed director what Stop would have done, and turns off what it has borrowed.
func CleanUp(ctx context.Context, ours func(table.ServiceKey) bool) error {
	mayHaveShields := sysctl.IsBorrowed(host.ProcSys, sysctl.ExpireSessions)
	sysctl.ReturnAll(host.ProcSys)
	if !mayHaveShields {
		return nil
	}
	kernel, err := ipvs.Open(ctx)
	if err != nil {
		return err
	}
	defer kernel.Close()
	return unshield(ctx, kernel, ours)
}

func unshield(ctx context.Context, kernel table.Kernel, ours func(table.ServiceKey) bool) error {
	have, err := kernel.ReadState(ctx)
	if err != nil {
		return err
	}
	return errors.Join(kernel.Do(ctx, table.Unshield(have, ours))...)
}

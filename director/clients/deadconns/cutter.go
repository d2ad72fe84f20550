package deadconns

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

const (
	// CutDelay limits the reading of the connections before a cut. Afterwards, the kernel has forgotten them.
	CutDelay = time.Second

	// tellEvery lets the last round come after the 3.5 s in which a director that has just taken over sends no resets.
	tellEvery = 2 * time.Second
)

// Cut is a real server that must have no connections.
type Cut struct {
	Service   table.ServiceKey
	Marked    []config.Ports // of the virtual service
	Real      table.Real
	CheckPort uint16
	Exclusive bool // its clients get an error, even if they only wait

	// Confirmed says that the director with the VIP has decided so. A standby that has just started may be out of date.
	Confirmed bool
}

func (c Cut) pair() table.Pair { return table.Pair{Service: c.Service, Real: c.Real.Addr} }

// Cutter ends what is left of a connection after its real server was deleted from the kernel's table: the socket of a
// server on this machine, which gets its packets without IPVS, and the socket of a client that waits for an answer.
// Only the director's loop may use it.
type Cutter struct {
	holds   func(table.ServiceKey) bool
	own     func() (map[netip.Addr]bool, error)
	members func() []Member
	destroy func(port uint16, selects func(local, remote netip.AddrPort) bool) (int, error)
	source  conns.Source
	list    func(context.Context, conns.Source, time.Duration, *records.Filter) ([]records.Conn, error)
	log     *slog.Logger

	cuts    map[table.Pair]*progress
	telling sync.WaitGroup
}

// progress is the state of one cut.
type progress struct {
	Cut
	listed  []records.Conn // what the kernel had before the cut
	active  uint32         // how many of them it counted for this virtual service
	spared  string         // says which sockets were left for other services
	done    bool
	problem string
}

type endpoints struct{ virtual, client netip.AddrPort }

// NewCutter returns a Cutter. holds reports whether this director holds the address of a virtual service, and own
// returns the addresses of this machine. members returns the real servers that stay, in all virtual services.
func NewCutter(source conns.Source, holds func(table.ServiceKey) bool, own func() (map[netip.Addr]bool, error),
	members func() []Member, log *slog.Logger,
) *Cutter {
	return &Cutter{
		holds: holds, own: own, members: members, log: log,
		source: source, list: listEstablished, destroy: destroySockets, cuts: map[table.Pair]*progress{},
	}
}

// Begin must be called before the kernel's table changes from have to want, which lacks the real servers in cuts.
// The caller must pass the steps that have succeeded to finish.
func (c *Cutter) Begin(ctx context.Context, cuts []Cut, have table.Have, want table.State) (finish func([]table.Step)) {
	listed := c.listBefore(ctx, cuts, have)
	return func(steps []table.Step) {
		members := sync.OnceValue(c.members)
		begun := false
		var told []Cut
		var clients []records.Conn
		deleted := pairsOf(steps, table.DeleteReal)
		for _, cut := range cuts {
			p := cut.pair()
			_, wasInTable := have.State[p.Service].Reals[p.Real]
			switch {
			case wasInTable && deleted[p]:
				c.cuts[p] = &progress{Cut: cut, listed: fitting(listed, cut), active: have.Reals[p].Active}
				begun = true
				if c.mayTell(cut) {
					told = append(told, cut)
					clients = append(clients, c.cuts[p].unclaimed(members())...)
				}
			case !wasInTable && c.cuts[p] == nil && cut.Confirmed:
				c.cuts[p] = &progress{Cut: cut}
				begun = true
			}
		}
		if begun {
			c.retrySpared()
		}
		c.resetSockets(want, steps, members)
		c.tell(ctx, told, clients)
	}
}

// pairsOf returns what the steps of one kind are about.
func pairsOf(steps []table.Step, op table.Op) map[table.Pair]bool {
	pairs := map[table.Pair]bool{}
	for _, s := range steps {
		if s.Op == op {
			pairs[s.Pair()] = true
		}
	}
	return pairs
}

// retrySpared repeats the cuts that have spared sockets. A new cut may have removed the server from the other service, too.
func (c *Cutter) retrySpared() {
	for _, earlier := range c.cuts {
		if earlier.spared != "" {
			earlier.done = false
		}
	}
}

// listBefore reads the connections that are about to be cut. They are needed to notify the clients of a former
// writer, and to find the local sockets of a virtual service without a port.
func (c *Cutter) listBefore(ctx context.Context, cuts []Cut, have table.Have) (list []records.Conn) {
	pick := filterOf(cuts, func(cut Cut) bool {
		return have.Reals[cut.pair()].Active > 0 && (c.mayTell(cut) || c.lacksPort(cut))
	})
	if pick == nil {
		return nil
	}
	list, err := c.list(ctx, c.source, CutDelay, pick)
	if err != nil {
		c.log.Warn("cannot list all connections of a removed real server, some clients may hang until they time out",
			"found", len(list), "err", err)
	}
	return list
}

// lacksPort reports whether a cut is for a server on this machine whose virtual service has a firewall mark, or all ports.
func (c *Cutter) lacksPort(cut Cut) bool {
	if cut.Service.Addr.Port() != 0 {
		return false
	}
	own, _ := c.own() // resetSockets reports an error
	return IsLocal(cut.Service, cut.Real, own)
}

func (c *Cutter) mayTell(cut Cut) bool { return cut.Exclusive && c.holds(cut.Service) }

// tell makes the clients send a packet. It belongs to no connection any more, so the kernel answers with a reset.
func (c *Cutter) tell(ctx context.Context, cuts []Cut, list []records.Conn) {
	wanted := func() *records.Filter { return filterOf(cuts, c.mayTell) }
	if len(list) == 0 || wanted() == nil {
		return
	}
	c.log.Info("resetting the client connections of the former writer", "connections", len(list))
	c.telling.Go(func() {
		if err := askByNextHop(ctx, list, tellEvery, wanted); err != nil && ctx.Err() == nil {
			c.log.Warn("cannot reset all connections of the former writer, some clients may hang until they time out", "err", err)
		}
	})
}

// resetSockets works on the unfinished cuts of the virtual services in want.
func (c *Cutter) resetSockets(want table.State, steps []table.Step, members func() []Member) {
	readOwn := sync.OnceValues(c.own)
	restored := pairsOf(steps, table.AddService)
	for p, cut := range c.cuts {
		entry, compared := want[p.Service]
		if _, isBack := entry.Reals[p.Real]; isBack {
			delete(c.cuts, p)
			continue
		}
		// While a virtual service is missing, its clients reach the server on this machine.
		if !compared || cut.done && !restored[table.Pair{Service: p.Service}] {
			continue
		}
		left := 0
		own, err := readOwn()
		if err == nil && IsLocal(p.Service, cut.Real, own) && !HasLocal(entry, own) {
			left, err = c.reset(cut, members(), own)
		}
		cut.record(left, err)
	}
}

// reset resets the sockets of one cut, and notes those that it spares. It returns how many the kernel could not reset.
func (c *Cutter) reset(cut *progress, members []Member, own map[netip.Addr]bool) (left int, err error) {
	claims := cut.claims(members)
	onAddress := cut.claimOnAddress(members, own)
	if onAddress != "" && cut.spared == "" && c.countSockets(cut.Service.Addr) <= cut.active {
		onAddress = "" // the kernel has counted all of them for this service
	}
	var sparedFor []string
	left, err = c.destroy(cut.Service.Addr.Port(), func(local, remote netip.AddrPort) bool {
		other, fits := claims[endpoints{local, remote}]
		if local == cut.Service.Addr {
			other, fits = onAddress, true
		}
		if other != "" {
			sparedFor = append(sparedFor, other)
		}
		return fits && other == ""
	})
	note := sparedNote(sparedFor)
	if note != "" && note != cut.spared {
		c.log.Info("some connections of a removed real server were left open",
			"service", cut.Service.String(), "real", cut.Real.Addr.String(), "reason", note)
	}
	cut.spared = note
	return left, err
}

func (c *Cutter) countSockets(at netip.AddrPort) (n uint32) {
	_, _ = c.destroy(at.Port(), func(local, _ netip.AddrPort) bool { // reset reports an error
		if local == at {
			n++
		}
		return false
	})
	return n
}

func (p *progress) record(left int, err error) {
	p.done = err == nil
	switch {
	case left > 0:
		p.problem = fmt.Sprintf("the kernel can't cut %s to %s on this machine: %v", table.Count(left, "connection"), p.Real.Addr, err)
	case err != nil:
		p.problem = fmt.Sprintf("the connections to %s on this machine can't be listed: %v", p.Real.Addr, err)
	default:
		p.problem = ""
	}
	if p.isOver() {
		p.listed = nil
	}
}

func (p *progress) isOver() bool { return p.done && p.spared == "" }

// Spared says for each real server which of its connections a cut has left to other virtual services.
func (c *Cutter) Spared() map[table.Pair]string {
	notes := map[table.Pair]string{}
	for p, cut := range c.cuts {
		if cut.spared != "" {
			notes[p] = cut.spared
		}
	}
	return notes
}

// Forget drops the cuts of the virtual services that have left the configuration, and the finished ones.
func (c *Cutter) Forget(configured func(table.ServiceKey) bool) {
	maps.DeleteFunc(c.cuts, func(p table.Pair, cut *progress) bool { return cut.isOver() || !configured(p.Service) })
}

// Problems says in which virtual services connections may have survived a cut. Those on a standby get no packets.
func (c *Cutter) Problems() map[table.ServiceKey]string {
	problems := map[table.ServiceKey]string{}
	for p, cut := range c.cuts {
		if cut.problem != "" && c.holds(p.Service) {
			problems[p.Service] = cut.problem
		}
	}
	return problems
}

// Wait returns when no client is being told any more. That ends with the context of Begin.
func (c *Cutter) Wait() { c.telling.Wait() }

// IsLocal reports whether a real server has its sockets on this machine, at the address of the virtual service.
func IsLocal(key table.ServiceKey, r table.Real, own map[netip.Addr]bool) bool {
	here := own[r.Addr.Addr()] || r.Addr.Addr().IsLoopback()
	return here && (r.Forward != table.NAT || r.Addr == key.Addr)
}

// HasLocal reports whether one of the real servers of a virtual service IsLocal.
func HasLocal(e table.Entry, own map[netip.Addr]bool) bool {
	return slices.ContainsFunc(e.Addrs(), func(a netip.AddrPort) bool { return IsLocal(e.Service.ServiceKey, e.Reals[a], own) })
}

func endpointsOf(c records.Conn) endpoints { return endpoints{c.Virtual, c.Client} }

// fitting returns the connections that may belong to a cut.
func fitting(list []records.Conn, cut Cut) []records.Conn {
	pick := filterOf([]Cut{cut}, func(Cut) bool { return true })
	var fit []records.Conn
	for _, c := range list {
		if pick.Selects(c) && mayArriveAt(cut.Marked, c.Protocol, c.Virtual) {
			fit = append(fit, c)
		}
	}
	return fit
}

package served

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const (
	askInterval  = 5 * time.Second
	askAgain     = 2 * time.Second        // while another machine answers
	answerWait   = 500 * time.Millisecond // for more answers, after the first
	readInterval = time.Minute            // for the interfaces, if nothing suggests a change
	maxQuestions = 10                     // in one round, besides those that were answered before; more addresses take turns
	maxMachines  = 4                      // named for one address

	answersToReport = 3 // during a failover, two directors have the address for a moment
	silencesToEnd   = 3 // packets get lost
)

// conflict is the recent history of an address for which another machine has answered.
type conflict struct {
	macs              [][6]byte
	answers, silences int
}

// conflicts decides from a series of rounds for which addresses other machines answer.
type conflicts map[netip.Addr]conflict

// update adds the answers of a round to the questions asked.
func (c conflicts) update(asked []netip.Addr, answers []vip.Announcement, own []vip.Held, links []vip.Link) {
	macs := map[netip.Addr][][6]byte{}
	for _, a := range vip.FromStrangers(answers, links, own) {
		if list := macs[a.Addr]; len(list) < maxMachines && !slices.Contains(list, a.MAC) {
			macs[a.Addr] = append(list, a.MAC)
		}
	}
	before := maps.Clone(c)
	clear(c)
	for _, addr := range asked {
		old := before[addr]
		switch list := macs[addr]; {
		case len(list) > 0:
			slices.SortFunc(list, func(a, b [6]byte) int { return slices.Compare(a[:], b[:]) })
			c[addr] = conflict{macs: list, answers: old.answers + 1}
		case old.answers > 0 && old.silences+1 < silencesToEnd:
			old.silences++
			c[addr] = old
		}
	}
}

// WatchAddresses asks the network whether other machines answer for the addresses of this one, until ctx ends. held
// returns the addresses with their interfaces, and credible those answers of a round that count. After each round, report
// gets the other machines for each such address.
func WatchAddresses(
	ctx context.Context, log *slog.Logger, held func() map[netip.Addr]string,
	credible func([]vip.Announcement) []vip.Announcement, report func(map[netip.Addr][]string),
) {
	n := neighbors{watcher: vip.NewNeighborWatcher(log), credible: credible, conflicts: conflicts{}}
	var running sync.WaitGroup
	defer running.Wait()
	// The watcher closes the socket for questions when it ends, so it ends after the last round.
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	running.Go(func() { n.watcher.Run(watching) })
	for next := time.Now().Add(askAgain); worker.Sleep(ctx, time.Until(next)); {
		began := time.Now()
		n.round(ctx, held(), began.Add(n.pause()))
		report(n.machines())
		next = began.Add(n.pause())
	}
}

type neighbors struct {
	watcher   *vip.NeighborWatcher
	credible  func([]vip.Announcement) []vip.Announcement
	conflicts conflicts
	turn      int // of the address that is asked for next

	held   map[netip.Addr]string // when kernel was read
	kernel vip.KernelState
	read   time.Time
}

func (n *neighbors) pause() time.Duration {
	if len(n.conflicts) > 0 {
		return askAgain
	}
	return askInterval
}

// round asks for the addresses. If nobody answers, it returns at end, so that an idle director wakes up only once for it.
func (n *neighbors) round(ctx context.Context, held map[netip.Addr]string, end time.Time) {
	if len(held) > 0 && (!maps.Equal(held, n.held) || len(n.conflicts) > 0 || time.Since(n.read) > readInterval) {
		n.kernel, _ = vip.ReadWithoutDefaults() // the keeper of the addresses reports this error
		n.read = time.Now()
	}
	n.held = held
	kernel := n.kernel
	all := slices.SortedFunc(maps.Keys(held), netip.Addr.Compare)
	var asked []netip.Addr
	for i, addr := range all {
		if _, again := n.conflicts[addr]; again || (i+len(all)-n.turn%len(all))%len(all) < maxQuestions {
			asked = append(asked, addr)
		}
	}
	n.turn += maxQuestions

	var watched []vip.WatchedInterface
	var own []vip.Held
	var questions []func() error
	for _, l := range kernel.Links {
		addrs := slices.DeleteFunc(slices.Clone(all), func(a netip.Addr) bool { return held[a] != l.Name })
		if !l.Ethernet || len(addrs) == 0 {
			continue
		}
		controls, linkLocal := ownAddresses(kernel, l, held)
		watched = append(watched, vip.WatchedInterface{Link: l, Addrs: append(addrs, controls...)})
		for _, addr := range controls {
			own = append(own, vip.Held{Interface: l.Name, Addr: netip.PrefixFrom(addr, addr.BitLen())})
		}
		for _, addr := range slices.Concat(controls, asked) {
			var from netip.Addr // IPv4: none, so that no neighbor cache changes
			if addr.Is6() {
				from = linkLocal // without one, the answer would go to all neighbors and send them to the other machine
			}
			if held[addr] == l.Name || len(n.conflicts) > 0 && slices.Contains(controls, addr) {
				questions = append(questions, func() error { return n.watcher.Query(l, addr, from) })
			}
		}
	}
	n.watcher.Watch(watched)
	for _, ask := range questions {
		if !vip.AwaitTurn(ctx) {
			return
		}
		if ask() != nil { // the interface may have been created again
			n.read = time.Time{}
		}
	}
	var answers []vip.Announcement
	wait, cancel := context.WithTimeout(ctx, max(time.Until(end), answerWait))
	defer cancel()
	for len(questions) > 0 && wait.Err() == nil && len(answers) < 100*len(questions) {
		select {
		case a := <-n.watcher.Announcements():
			if name, ok := held[a.Addr]; !ok || name == a.Interface {
				if answers = append(answers, a); len(answers) == 1 {
					defer time.AfterFunc(answerWait, cancel).Stop()
				}
			}
		case <-wait.Done():
		}
	}
	n.conflicts.update(asked, n.credible(answers), own, kernel.Links)
}

// ownAddresses returns one of the machine's own addresses on an interface for each family that has a VIP there, and its
// link-local address.
func ownAddresses(kernel vip.KernelState, l vip.Link, vips map[netip.Addr]string) (own []netip.Addr, linkLocal netip.Addr) {
	wanted := map[bool]bool{} // by Is6
	for addr, name := range vips {
		wanted[addr.Is6()] = wanted[addr.Is6()] || name == l.Name
	}
	for _, h := range kernel.Held {
		switch addr := h.Addr.Addr(); {
		case h.Interface != l.Name || h.Managed || vips[addr] != "":
		case addr.Is6() && addr.IsLinkLocalUnicast():
			linkLocal = addr
		case wanted[addr.Is6()]:
			own, wanted[addr.Is6()] = append(own, addr), false
		}
	}
	return own, linkLocal
}

// machines returns the MAC addresses that answer for each address, with another address of theirs if the kernel knows one.
func (n *neighbors) machines() map[netip.Addr][]string {
	out := map[netip.Addr][]string{}
	known := sync.OnceValue(func() []netlink.Neigh {
		list, _ := host.Neighbors() // the names are only a help
		return list
	})
	for addr, c := range n.conflicts {
		for i := 0; c.answers >= answersToReport && i < len(c.macs); i++ {
			mac := net.HardwareAddr(c.macs[i][:])
			var names []string
			for _, neighbor := range known() {
				if slices.Equal(neighbor.HardwareAddr, mac) && neighbor.IP.IsGlobalUnicast() && !neighbor.IP.Equal(addr.AsSlice()) {
					names = append(names, neighbor.IP.String())
				}
			}
			name := mac.String()
			if len(names) > 0 {
				name = slices.Min(names) + " (" + name + ")"
			}
			out[addr] = append(out[addr], name)
		}
	}
	return out
}

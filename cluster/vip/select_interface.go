package vip

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// InterfaceFor returns the interface for addr: the one with the smallest
// connected subnet that contains addr, or else the one of the default route. It
// returns "" if addr needs no interface: if it is a loopback, unspecified or
// multicast address, or if the host already has it as its own. An address on the
// loopback interface, as real servers have it, counts only if no interface has a
// subnet with addr, because the host doesn't answer ARP requests for it.
// Addresses that ipvsd added are ignored, so that the result after a restart is
// the same as at the first start.
//
// All this happens within one VRF: in f.Home, unless only another VRF has a
// subnet with addr.
func (f KernelState) InterfaceFor(addr netip.Addr) (string, error) {
	return f.InterfaceForPrefix(netip.PrefixFrom(addr, addr.BitLen()))
}

// InterfaceForPrefix is InterfaceFor for an address that may have a prefix. Such an address never follows the default
// route: it would take the route to its subnet to an interface that is only a guess.
func (f KernelState) InterfaceForPrefix(p netip.Prefix) (string, error) { return f.interfaceFor(p, "") }

// interfaceFor is InterfaceForPrefix for an address that ipvsd already has on the
// interface current, or on none if current is "". If several interfaces are
// equally good, the address stays on current. It also stays there if the host
// gets the same address on its loopback interface, where neighbors can't reach
// it.
func (f KernelState) interfaceFor(p netip.Prefix, current string) (string, error) {
	addr := p.Addr().Unmap()
	if addr.IsLoopback() || addr.IsUnspecified() || addr.IsMulticast() {
		return "", nil
	}
	vrf, err := f.vrfFor(addr, current)
	if err != nil {
		return "", err
	}
	own := slices.DeleteFunc(slices.Clone(f.Held), func(h Held) bool {
		return h.Managed || !h.Addr.Contains(addr) || f.vrfOf(h.Interface) != vrf
	})
	onLoopback := false
	for _, h := range own {
		if h.Addr.Addr() == addr && !h.Loopback {
			return "", nil
		}
		onLoopback = onLoopback || h.Addr.Addr() == addr
	}
	onLoopback = onLoopback && current == ""
	if addr.IsLinkLocalUnicast() {
		if onLoopback {
			return "", nil
		}
		return "", fmt.Errorf("%s is link-local and could be on any interface: set its interface in [[vip]]", addr)
	}
	if name, ok := f.connected(own, addr, current); ok {
		return name, nil
	}
	if onLoopback {
		return "", nil
	}
	if !p.IsSingleIP() {
		return "", fmt.Errorf("no interface has a subnet with %s: set its interface in [[vip]]", addr)
	}
	if name, ok := f.defaultRoute(addr.Is6(), vrf, current); ok {
		return name, nil
	}
	return "", fmt.Errorf("no interface has a subnet with %s, and there is no default route: set its interface in [[vip]]", addr)
}

// Subnets returns the host's own addresses whose subnet contains addr, without those of the loopback interface.
func (f KernelState) Subnets(addr netip.Addr) []Held {
	return slices.DeleteFunc(slices.Clone(f.Held), func(h Held) bool { return h.Managed || h.Loopback || !h.Addr.Contains(addr) })
}

// vrfFor returns the name of the VRF for an address. An address never moves to another VRF.
func (f KernelState) vrfFor(addr netip.Addr, current string) (string, error) {
	if current != "" {
		return f.vrfOf(current), nil
	}
	var found []string
	for _, h := range f.Subnets(addr) {
		if !addr.IsLinkLocalUnicast() {
			found = append(found, f.vrfOf(h.Interface))
		}
	}
	slices.Sort(found)
	switch found = slices.Compact(found); {
	case len(found) == 0 || slices.Contains(found, f.Home):
		return f.Home, nil
	case len(found) == 1:
		return found[0], nil
	}
	return "", fmt.Errorf("the VRFs %s and %s both have a subnet with %s: set its interface in [[vip]]",
		cmp.Or(found[0], "default"), found[1], addr)
}

// vrfOf returns the name of an interface's VRF.
func (f KernelState) vrfOf(name string) string {
	l, _ := f.Link(name)
	return l.VRF.Name
}

// Interfaces returns the interfaces with the host's own addresses.
func (f KernelState) Interfaces() host.Interfaces {
	own := map[string][]netip.Prefix{}
	for _, h := range f.Held {
		if !h.Managed {
			own[h.Interface] = append(own[h.Interface], h.Addr)
		}
	}
	var out host.Interfaces
	for _, l := range f.Links {
		out = append(out, host.Interface{Name: l.Name, AltNames: strings.Fields(l.AltName), VRF: l.VRF, Addrs: own[l.Name]})
	}
	return out
}

// HomeOf returns the value of Home for a director with this listen address; near
// is as in [host.Interfaces.With]. While the address is missing, it is the VRF of the VIPs that are held.
func (f KernelState) HomeOf(listen netip.Addr, near []string) string {
	if link, err := f.Interfaces().With(listen, near); err == nil {
		return link.VRF.Name
	}
	if i := slices.IndexFunc(f.Held, func(h Held) bool { return h.Managed && !h.Loopback }); i >= 0 {
		return f.vrfOf(f.Held[i].Interface)
	}
	return ""
}

// connected returns the interface with the smallest subnet that contains addr.
// Among equal subnets it prefers, in this order, an interface that is up, the
// current one, one with a carrier, and the lowest index.
func (f KernelState) connected(own []Held, addr netip.Addr, current string) (string, bool) {
	var found []Held
	for _, h := range own {
		if !h.Loopback && h.Addr.Contains(addr) {
			found = append(found, h)
		}
	}
	if len(found) == 0 {
		return "", false
	}
	best := slices.MinFunc(found, func(a, b Held) int {
		la, _ := f.Link(a.Interface)
		lb, _ := f.Link(b.Interface)
		return cmp.Or(
			cmp.Compare(b.Addr.Bits(), a.Addr.Bits()),
			yesFirst(la.Up, lb.Up),
			yesFirst(a.Interface == current, b.Interface == current),
			yesFirst(la.Carrier, lb.Carrier),
			cmp.Compare(la.Index, lb.Index))
	})
	return best.Interface, true
}

func (f KernelState) defaultRoute(ipv6 bool, vrf, current string) (string, bool) {
	found := slices.DeleteFunc(slices.Clone(f.Defaults), func(d Default) bool { return d.IPv6 != ipv6 || f.vrfOf(d.Interface) != vrf })
	if len(found) == 0 {
		return "", false
	}
	return slices.MinFunc(found, func(a, b Default) int {
		return cmp.Or(
			yesFirst(a.Interface == current, b.Interface == current),
			cmp.Compare(a.Metric, b.Metric))
	}).Interface, true
}

// yesFirst compares two booleans, true first.
func yesFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// Link returns the interface that has this name or alternative name.
func (f KernelState) Link(name string) (Link, bool) {
	for _, l := range f.Links {
		if l.Name == name || slices.Contains(strings.Fields(l.AltName), name) {
			return l, true
		}
	}
	return Link{}, false
}

// Problem returns the reason why an address on the named interface can't be
// reached, or nil.
func (f KernelState) Problem(name string) error {
	l, ok := f.Link(name)
	switch {
	case !ok:
		return fmt.Errorf("there is no interface %s", name)
	case !l.Up:
		return fmt.Errorf("interface %s is down (ip link set %s up)", l.Name, l.Name)
	case !l.Carrier:
		return fmt.Errorf("interface %s has no carrier", l.Name)
	}
	return nil
}

// placementRetry is how soon the kernel's state is read again while a want has no
// interface. Changes of interfaces and addresses cause events. Changes of
// routes are not subscribed to, because a machine may have a million routes
// that change all the time.
const placementRetry = 5 * time.Second

// placement is a want with the interface that was selected for it.
type placement struct {
	Want        // Interface is the real name, not an alternative one
	state State // Own or Failed if there is nothing to do, else ""
	err   error // why no interface was found
}

// placements selects the interface of each want. last returns the index of the
// interface that had the address a moment ago, or 0.
func (f KernelState) placements(wants []Want, last func(netip.Addr) int) []placement {
	out := make([]placement, 0, len(wants))
	for _, w := range wants {
		switch l, ok := f.Link(w.Interface); {
		case w.Interface == "":
			out = append(out, f.find(w, last(w.Addr.Addr())))
		case ok:
			w.Interface = l.Name
			fallthrough
		default:
			out = append(out, placement{Want: w})
		}
	}
	return out
}

// find selects the interface of one want. If no interface matches, an address
// that this machine holds stays where it is: its subnet may be missing only for
// a moment, for instance while the network is reconfigured.
func (f KernelState) find(w Want, last int) placement {
	a := w.Addr.Addr()
	current := f.current(a)
	if i := slices.IndexFunc(f.Links, func(l Link) bool { return l.Index == last }); current == "" && i >= 0 {
		current = f.Links[i].Name
	}
	name, err := f.interfaceFor(w.Addr, current)
	switch {
	case err != nil && current == "":
		return placement{w, Failed, err}
	case err != nil:
		w.Interface = current
		return placement{w, "", err}
	case name == "":
		vrf, _ := f.vrfFor(a, current) // interfaceFor had no error
		w.Interface = f.hostAddressOn(a, vrf)
		return placement{w, Own, nil}
	}
	w.Interface = name
	return placement{Want: w}
}

// current returns the interface on which ipvsd has the address, or "".
func (f KernelState) current(addr netip.Addr) string {
	for _, h := range f.Held {
		if h.Managed && h.Addr.Addr() == addr {
			return h.Interface
		}
	}
	return ""
}

// hostAddressOn returns the interface on which the host has the address as its
// own in a VRF, or "".
func (f KernelState) hostAddressOn(addr netip.Addr, vrf string) string {
	name := ""
	for _, h := range f.Held {
		if !h.Managed && h.Addr.Addr() == addr && f.vrfOf(h.Interface) == vrf && (name == "" || !h.Loopback) {
			name = h.Interface
		}
	}
	for _, l := range f.Links {
		if name == "" && l.Loopback && addr.IsLoopback() {
			name = l.Name
		}
	}
	return name
}

// last returns the index of the interface that had addr when the kernel's state
// was last read, or 0.
func (l *loop) last(addr netip.Addr) int {
	if t := l.tracks[addr]; t != nil && t.status.State == Holding {
		return t.link.Index
	}
	return 0
}

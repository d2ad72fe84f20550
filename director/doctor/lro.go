package doctor

import (
	"maps"
	"slices"
	"unsafe"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// mergingCards notes large receive offload (LRO). The kernel turns it off with forwarding, which dr and tun don't need.
// IPVS rejects a merged packet unless the driver has recorded the size of its segments (ensure_mtu_is_adequate in
// ip_vs_xmit.c). hv_netvsc doesn't.
func mergingCards(f *Facts) (out []Finding) {
	for _, name := range f.lro {
		out = append(out, Finding{
			Object: name,
			Reason: "large receive offload (LRO) is on. With some drivers, such as Hyper-V's, IPVS drops the merged packets, " +
				"and uploads are very slow while all checks pass. Add the command to the network configuration, too",
			Fix: "ethtool -K " + escape.ShellWord(name) + " lro off",
		})
	}
	return out
}

func (f *Facts) readLRO() error {
	if len(f.config().Virtuals) == 0 {
		return nil
	}
	links, err := host.ReadLinks()
	if err != nil {
		return err
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	f.lro = slices.DeleteFunc(f.clientCards(links), func(name string) bool { return !hasLRO(socket, name) })
	return nil
}

// clientCards returns the network cards on which the packets of clients may arrive.
func (f *Facts) clientCards(links []netlink.Link) (cards []string) {
	places := slices.Collect(maps.Values(f.places))
	anywhere := len(places) == 0 || slices.Contains(places, "lo") // only firewall marks, or routed addresses
	for _, l := range links {
		if anywhere || slices.Contains(places, l.Attrs().Name) {
			cards = append(cards, cardsOf(l, links)...)
		}
	}
	slices.Sort(cards)
	return slices.Compact(cards)
}

// cardsOf returns the cards below an interface, or the interface itself. A bond or macvlan has the flag for LRO
// even if its cards don't.
func cardsOf(link netlink.Link, links []netlink.Link) (cards []string) {
	upper := link.Attrs()
	if upper.RawFlags&unix.IFF_UP == 0 || upper.NetNsID >= 0 {
		return nil // it is unused, or its card is in another namespace
	}
	var lowers, others []netlink.Link
	for _, l := range links {
		if l.Attrs().Index == upper.ParentIndex || l.Attrs().MasterIndex == upper.Index {
			lowers = append(lowers, l)
		} else {
			others = append(others, l)
		}
	}
	if len(lowers) == 0 || link.Type() == "device" { // Hyper-V's card has its SR-IOV function as a port
		cards = []string{upper.Name}
	}
	for _, l := range lowers {
		cards = append(cards, cardsOf(l, others)...) // the list shrinks, because the ends of a veth name each other
	}
	return cards
}

// hasLRO reports false if the kernel doesn't answer, as for an interface that was just removed.
func hasLRO(socket int, name string) bool {
	const flagLRO = 1 << 15 // ETH_FLAG_LRO
	type ethtoolValue struct{ command, flags uint32 }
	var request struct { // struct ifreq
		name  [unix.IFNAMSIZ]byte
		value *ethtoolValue
		_     [16]byte
	}
	copy(request.name[:], name)
	request.value = &ethtoolValue{command: unix.ETHTOOL_GFLAGS}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(socket), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request)))
	return errno == 0 && request.value.flags&flagLRO != 0
}

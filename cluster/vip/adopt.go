package vip

import (
	"net/netip"
	"slices"
)

// Instances returns the wanted addresses that this machine has, with or without the Mark. It leaves out those on the
// loopback interface, and those that only look like a wanted one because they are in another VRF or on another link.
func (f KernelState) Instances(wants []Want) []Held {
	on := make(map[netip.Addr]string, len(wants))
	for _, w := range wants {
		on[w.Addr.Addr()] = w.Interface
	}
	return slices.DeleteFunc(slices.Clone(f.Held), func(h Held) bool {
		name, wanted := on[h.Addr.Addr()]
		if !wanted || h.Loopback {
			return true
		}
		if link, named := f.Link(name); named {
			return f.isNamesake(h, link.Name)
		}
		vrf, err := f.vrfFor(h.Addr.Addr(), "")
		return err != nil || vrf != f.vrfOf(h.Interface)
	})
}

// Adopt gives the Mark to one of the addresses in Held, there and in the kernel. Its prefix, label and interface stay.
func (f *KernelState) Adopt(h Held) error {
	f.Held[slices.Index(f.Held, h)].Managed = true
	s := Step{Op: Change, Addr: h.Addr, Interface: h.Interface, Seconds: NoExpiry}
	// The kernel keeps the flags of an IPv4 address. An IPv6 address keeps the route to its subnet if no own address has it.
	s.PrefixRoute = !inSubnet(ownAddresses(f.Held, h.Interface, true), h.Addr)
	var k linux
	defer k.Close()
	return k.Do(s)
}

package host

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// VRF is a routing domain: interfaces with a routing table and addresses of
// their own. The zero value is the default VRF, which has all other interfaces.
type VRF struct {
	Name  string // of its device, to which a socket is bound to use the VRF
	Table int
}

// VRFsOf returns the VRFs of these interfaces, by the interface's index. The
// device of a VRF belongs to that VRF. Interfaces of the default VRF are left out.
func VRFsOf(links []netlink.Link) map[int]VRF {
	out := map[int]VRF{}
	for _, l := range links {
		if device, ok := l.(*netlink.Vrf); ok {
			out[device.Index] = VRF{device.Name, int(device.Table)}
		}
	}
	for _, l := range links {
		if vrf, ok := out[l.Attrs().MasterIndex]; ok && l.Attrs().Slave != nil && l.Attrs().Slave.SlaveType() == "vrf" {
			out[l.Attrs().Index] = vrf
		}
	}
	return out
}

// Interface is a network interface with its VRF and its addresses.
type Interface struct {
	Name     string
	AltNames []string
	VRF      VRF
	Addrs    []netip.Prefix
}

// Interfaces are the interfaces of a machine.
type Interfaces []Interface

// ReadInterfaces returns the interfaces of this machine.
func ReadInterfaces() (Interfaces, error) {
	links, err := ReadLinks()
	if err != nil {
		return nil, fmt.Errorf("read interfaces: %w", err)
	}
	return withAddresses(links)
}

func withAddresses(links []netlink.Link) (Interfaces, error) {
	addrs, err := ReadAddrs()
	if err != nil {
		return nil, fmt.Errorf("read addresses: %w", err)
	}
	byLink := map[int][]netip.Prefix{}
	for _, a := range addrs {
		byLink[a.LinkIndex] = append(byLink[a.LinkIndex], a.Prefix)
	}
	var out Interfaces
	vrfs := VRFsOf(links)
	for _, l := range links {
		a := l.Attrs()
		out = append(out, Interface{a.Name, a.AltNames, vrfs[a.Index], byLink[a.Index]})
	}
	return out, nil
}

// VRFWith returns the VRF of the interface that [Interfaces.With] selects. On a
// machine without VRFs it reads no addresses and returns the default VRF.
func VRFWith(own netip.Addr, near []string) (VRF, error) {
	links, err := ReadLinks()
	if err != nil || len(VRFsOf(links)) == 0 || own.IsLoopback() {
		return VRF{}, err
	}
	all, err := withAddresses(links)
	if err != nil {
		return VRF{}, err
	}
	link, err := all.With(own, near)
	return link.VRF, err
}

// VRFs returns the VRFs of the named interfaces that exist, in the same order.
func (all Interfaces) VRFs(names []string) []VRF {
	var out []VRF
	for _, name := range names {
		if i := slices.IndexFunc(all, func(l Interface) bool { return l.Name == name || slices.Contains(l.AltNames, name) }); i >= 0 {
			out = append(out, all[i].VRF)
		}
	}
	return out
}

// With returns the interface that has an address. If several VRFs have it, those
// of the interfaces in near come first, and then the default VRF.
func (all Interfaces) With(own netip.Addr, near []string) (Interface, error) {
	found := slices.DeleteFunc(slices.Clone(all), func(l Interface) bool {
		return !slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return p.Addr() == own })
	})
	if len(found) == 0 {
		return Interface{}, fmt.Errorf("no interface of this machine has the address %s", own)
	}
	for _, vrf := range append(all.VRFs(near), VRF{}) {
		if i := slices.IndexFunc(found, func(l Interface) bool { return l.VRF == vrf }); i >= 0 {
			return found[i], nil
		}
	}
	if i := slices.IndexFunc(found, func(l Interface) bool { return l.VRF != found[0].VRF }); i >= 0 {
		return Interface{}, fmt.Errorf("the VRFs %s and %s both have the address %s; set [cluster] interface to an interface of the right one",
			found[0].VRF.Name, found[i].VRF.Name, own)
	}
	return found[0], nil
}

// Toward returns the VRF in which a director with the address own reaches a
// neighbor: the first VRF of the interfaces in near that has its subnet, or else the VRF of own.
func (all Interfaces) Toward(neighbor, own netip.Addr, near []string) VRF {
	if neighbor.IsLoopback() {
		return VRF{}
	}
	for _, vrf := range all.VRFs(near) {
		if slices.ContainsFunc(all, func(l Interface) bool { return l.VRF == vrf && l.HasSubnet(neighbor) }) {
			return vrf
		}
	}
	link, _ := all.With(own, near)
	return link.VRF
}

// HasSubnet reports whether an address is in a subnet of the interface.
func (l Interface) HasSubnet(a netip.Addr) bool {
	return slices.ContainsFunc(l.Addrs, func(p netip.Prefix) bool { return p.Contains(a) })
}

// BindToDevice restricts a socket to an interface or to the device of a VRF.
// With "" the socket uses the default VRF.
func BindToDevice(socket syscall.RawConn, name string) error {
	var err error
	closed := socket.Control(func(fd uintptr) { err = unix.BindToDevice(int(fd), name) })
	if name == "" {
		return closed // without CAP_NET_RAW the kernel may refuse, but then the socket was never bound
	}
	return cmp.Or(closed, err)
}

// ServerAddresses returns the addresses at which IPVS finds a real server on this
// machine. IPVS uses the routes of the default VRF, so an address in another VRF
// counts only if these lead to it.
func ServerAddresses() (map[netip.Addr]bool, error) {
	links, err := ReadInterfaces()
	out := map[netip.Addr]bool{}
	for _, l := range links {
		for _, p := range l.Addrs {
			if l.VRF == (VRF{}) {
				out[p.Addr()] = true
			} else if r, err := netlink.RouteGet(p.Addr().AsSlice()); err == nil && len(r) > 0 && r[0].Type == unix.RTN_LOCAL {
				out[p.Addr()] = true
			}
		}
	}
	return out, err
}

package host

import "github.com/vishvananda/netlink"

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

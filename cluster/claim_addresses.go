package cluster

import "net/netip"

// Claim is vip.Keeper.Claim for the VIPs of this director. Call it before Run, and before each Reload.
func (n *Node) Claim(configured, earlier []netip.Addr) {
	n.host.Claim(configured, earlier)
}

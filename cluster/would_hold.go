package cluster

import (
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

// Survey returns what a director with these options would find on a machine: the faults of each group, and its
// addresses with their interfaces.
func (o Options) Survey(machine vip.KernelState) (faults map[string][]core.Fault, places map[string][]vip.Want) {
	p := newLocalNetwork(machine, o)
	return p.faults, p.wants
}

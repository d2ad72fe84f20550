package core

import "slices"

// The ports of a machine. Clients and witnesses are on the outer network. Real servers are on the inner one, if there is one.
const (
	outer = iota
	inner
	cable // only for the cluster's messages
)

var portNames = []string{"eth0", "eth1", "eth2"}

// interfaces returns those on which each group has a VIP.
func (w *world) interfaces() []string { return portNames[:w.plan.serverPort+1] }

// forwards reports whether a port of n passes packets.
func (n *node) forwards(port int) bool { return !n.silent[port] }

// shares reports whether the ports of two machines on the network of an interface pass packets.
func (n *node) shares(face string, other *node) bool {
	port := slices.Index(portNames, face)
	return n.forwards(port) && other.forwards(port)
}

// rewire derives all links from the ports and the firewalls of the machines.
func (w *world) rewire() {
	for i, a := range w.nodes {
		w.gwDown[i] = a.noGateway || !a.forwards(outer)
		for j, b := range w.nodes {
			if i == j {
				continue
			}
			w.cut[i][j] = a.blocked || b.blocked || !a.shares(portNames[w.plan.clusterPort], b)
			w.cutARP[i][j] = !slices.ContainsFunc(w.interfaces(), func(face string) bool { return a.shares(face, b) })
		}
	}
}

// askReadiness sends a readiness query. Its ID is the way back for the answer.
func (n *node) askReadiness(a AskReadiness) {
	w := n.w
	frame := func(from, to *node, in Input) {
		if to.runs() && !w.cutARP[from.i][to.i] && from.shares(a.Interface, to) && w.frames.Float64() >= w.plan.loss {
			w.after(ms(1), func() { // node.later would draw from w.rng, and change all schedules
				if to.runs() {
					to.step(in)
				}
			})
		}
	}
	for _, to := range w.nodes {
		addressed := a.MAC == everyone || a.MAC == to.mac
		if addressed && to != n {
			frame(n, to, ReadinessAsked{Group: a.Group, ID: func(r Readiness) { frame(to, n, r) }})
		}
	}
}

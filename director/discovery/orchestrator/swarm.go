package orchestrator

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
)

// The elements of GET /nodes, /services and /tasks in the Docker Engine API.
type (
	swarmNode struct {
		ID            string
		Description   struct{ Hostname string }
		Spec          struct{ Availability string }
		Status        struct{ State, Addr string }
		ManagerStatus struct{ Addr string }
	}
	swarmService struct {
		ID   string
		Spec struct {
			Name   string
			Labels map[string]string
		}
		Endpoint struct{ Ports []swarmPort }
	}
	swarmTask struct {
		ServiceID, NodeID string
		Status            struct {
			State      string
			PortStatus struct{ Ports []swarmPort }
		}
	}
	swarmPort struct {
		Protocol, PublishMode     string
		TargetPort, PublishedPort int
	}
)

func (n swarmNode) name() string { return "node " + cmp.Or(n.Description.Hostname, n.ID) }

// address prefers the address that a manager advertises. The other one is where the leader sees the node's
// connection come from, and a leader may see its own come from 0.0.0.0.
func (n swarmNode) address() string {
	if address, _, err := net.SplitHostPort(n.ManagerStatus.Addr); err == nil {
		if ip := net.ParseIP(address); ip != nil && !ip.IsUnspecified() {
			return address
		}
	}
	return n.Status.Addr
}

// swarm lists the nodes that answer for the services with the label: all for a port of the routing mesh,
// and those with a running task for a port in mode host.
func (o *Lister) swarm(ctx context.Context, l *list) error {
	listed, err := getAll[swarmNode](ctx, o, "node", "/nodes", "")
	if err != nil {
		o.ownNode = "" // the socket may lead to another manager next time
		return err
	}
	services, err := getAll[swarmService](ctx, o, "service", "/services", dockerFilter("label", o.label))
	if err != nil {
		return err
	}
	if len(services) == 0 {
		l.warn("no service has the label %s", o.label)
		return nil
	}
	// A paused node still serves. So do nodes in the state "unknown", as all are after a change of the leader.
	nodes := slices.DeleteFunc(slices.Collect(listed.all(l, "node")), func(n swarmNode) bool {
		drained, down := n.Spec.Availability == "drain", n.Status.State == "down"
		l.doubtful = l.doubtful || down && !drained // perhaps only the leader can't reach it
		return drained || down
	})
	for service := range services.all(l, "service") {
		name := "service " + cmp.Or(service.Spec.Name, service.ID)
		weight, ok := l.weight(name, service.Spec.Labels)
		if !ok {
			continue
		}
		ports := o.swarmPorts(service.Endpoint.Ports)
		if len(ports) == 0 {
			l.skip(name, "it doesn't publish port %d of its containers", o.port)
		}
		for _, p := range ports {
			if p.PublishMode != "host" {
				o.addMesh(ctx, l, nodes, p.PublishedPort, server{weight: weight})
			} else if err := o.addTasks(ctx, l, nodes, service.ID, server{weight: weight}); err != nil {
				return err
			}
		}
	}
	return nil
}

func (o *Lister) swarmPorts(all []swarmPort) []swarmPort {
	ports := slices.DeleteFunc(slices.Clone(all), func(p swarmPort) bool { return p.TargetPort != o.port })
	return withProtocol(ports, o.protocol, func(p swarmPort) string { return p.Protocol })
}

// addMesh adds a port of the routing mesh on all nodes.
//
// Docker's rules pass that port on to the mesh, but they don't see what IPVS on the same node delivers. Such
// connections hang in a socket that only reserves the port. So each node gets the label ipvsd_local, which
// gives a director on that node the address of the mesh itself, where it is known.
func (o *Lister) addMesh(ctx context.Context, l *list, nodes []swarmNode, port int, s server) {
	entrance := o.meshEntrance(ctx)
	for _, n := range nodes {
		s.local = "none"
		if n.ID == o.ownNode && entrance.IsValid() {
			s.local = netip.AddrPortFrom(entrance, uint16(port)).String()
		}
		l.add(n.name(), n.address(), port, s)
	}
}

// meshEntrance returns the address of the routing mesh on the node behind the socket, and sets ownNode.
// Without it the list is still right, and the director reports that it can't use its own node.
func (o *Lister) meshEntrance(ctx context.Context) netip.Addr {
	var info struct{ Swarm struct{ NodeID string } }
	if o.ownNode == "" && o.get(ctx, "/info", "", &info) == nil { // Docker starts several programs for this answer
		o.ownNode = info.Swarm.NodeID
	}
	var bridge struct {
		Containers map[string]struct{ IPv4Address string }
	}
	if o.ownNode == "" || o.get(ctx, "/networks/docker_gwbridge", "", &bounded{&bridge}) != nil {
		return netip.Addr{}
	}
	prefix, _ := netip.ParsePrefix(bridge.Containers["ingress-sbox"].IPv4Address)
	return prefix.Addr()
}

// addTasks adds the ports that the running tasks of a service have on their nodes.
func (o *Lister) addTasks(ctx context.Context, l *list, nodes []swarmNode, service string, s server) error {
	tasks, err := getAll[swarmTask](ctx, o, "task", "/tasks", dockerFilter("desired-state", "running"))
	for t := range tasks.all(l, "task") {
		if t.ServiceID != service || t.Status.State != "running" {
			continue
		}
		if i := slices.IndexFunc(nodes, func(n swarmNode) bool { return n.ID == t.NodeID }); i >= 0 {
			for _, p := range o.swarmPorts(t.Status.PortStatus.Ports) {
				l.add(nodes[i].name(), nodes[i].address(), p.PublishedPort, s)
			}
		}
	}
	return err
}

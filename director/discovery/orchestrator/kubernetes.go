package orchestrator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

const excludeLabel = "node.kubernetes.io/exclude-from-external-load-balancers"

// The parts of Node and Service in the API core/v1.
type (
	kubeNode struct {
		Metadata struct {
			Name   string
			Labels map[string]string
		}
		Spec   struct{ Unschedulable bool }
		Status struct {
			Conditions []kubeCondition
			Addresses  []struct{ Type, Address string }
		}
	}
	kubeCondition struct{ Type, Status string }
	kubeService   struct {
		Spec struct {
			Ports      []kubePort
			IPFamilies []string
		}
	}
	kubePort struct {
		Protocol       string
		Port, NodePort int
	}
)

// kubernetes lists the nodes behind a NodePort. Cordoned nodes are left out, so `kubectl drain` first stops their
// new connections.
func (o *Lister) kubernetes(ctx context.Context, l *list) error {
	namespace, name, ok := strings.Cut(o.service, "/")
	if !ok {
		// Without a namespace, settings have always meant the one with the name of the service.
		namespace, name = cmp.Or(o.namespace, o.service), o.service
	}
	if o.namespace != "" && o.namespace != namespace {
		return errors.New("the settings service and namespace name different namespaces; remove one of the two")
	}
	var service kubeService
	if err := o.get(ctx, "/api/v1/namespaces/"+namespace+"/services/"+name, "", &bounded{&service}); err != nil {
		return err
	}
	ports := slices.DeleteFunc(service.Spec.Ports, func(p kubePort) bool { return p.Port != o.port || p.NodePort == 0 })
	if ports = withProtocol(ports, o.protocol, func(p kubePort) string { return p.Protocol }); len(ports) == 0 {
		return fmt.Errorf("the service %s has no NodePort for port %d; it needs that port, and the type NodePort or LoadBalancer",
			escape.Excerpt(o.service), o.port)
	}
	var answer struct{ Items entries[kubeNode] }
	if err := o.get(ctx, "/api/v1/nodes", "", &answer); err != nil {
		return err
	}
	for n := range answer.Items.all(l, "node") {
		switch _, excluded := n.Metadata.Labels[excludeLabel]; {
		case excluded || n.Spec.Unschedulable:
		case slices.Contains(n.Status.Conditions, kubeCondition{"Ready", "True"}):
			addNode(l, n, service.Spec.IPFamilies, ports[0].NodePort)
		}
	}
	if len(l.servers) == 0 {
		l.warn("each node is cordoned, is not ready, or has the label %s", excludeLabel)
	}
	l.doubtful = true // pods go on serving on nodes that are cordoned, or cut off from the control plane
	return answer.Items.check("node")
}

// addNode adds a node's first internal address in each family of the service.
func addNode(l *list, n kubeNode, families []string, port int) {
	name, added := "node "+n.Metadata.Name, map[string]bool{}
	for _, a := range n.Status.Addresses {
		family := "IPv4"
		if strings.Contains(a.Address, ":") {
			family = "IPv6"
		}
		if a.Type == "InternalIP" && !added[family] && (len(families) == 0 || slices.Contains(families, family)) {
			added[family] = true
			l.add(name, a.Address, port, server{weight: 1})
		}
	}
	if len(added) == 0 {
		l.skip(name, "it has no InternalIP in an address family of the service")
	}
}

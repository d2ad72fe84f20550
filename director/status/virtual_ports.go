package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

// Label returns the virtual service's name for use in a sentence; see config.VirtualLabel.
func (v *Virtual) Label() string { return config.VirtualLabel(v.Name, v.Ports) }

// Where returns the addresses and ports of the virtual service, or its firewall mark if the file names none.
func (v *Virtual) Where() string { return cmp.Or(config.PortList(v.Ports), v.Service) }

// ID returns what an operator may call the virtual service by.
func (v *Virtual) ID() config.VirtualID {
	return config.VirtualID{Name: v.Name, Service: v.Service, Ports: strings.Join(v.Ports, " ")}
}

// HasProtocol reports whether the file names a protocol for the virtual service.
func (v *Virtual) HasProtocol(p table.Protocol) bool {
	suffix := "/" + p.String()
	has := func(text string) bool { return strings.HasSuffix(text, suffix) }
	return has(v.Service) || slices.ContainsFunc(v.Ports, has)
}

// FlowsText returns the words for the inactive connections of virtual services with UDP. Beside TCP, the kernel has
// one number for UDP flows and closed connections.
func FlowsText(n int, besideTCP bool) string {
	text := table.Count(n, "UDP flow")
	switch {
	case !besideTCP:
		return text
	case n == 1:
		return text + " or closed connection"
	}
	return text + " or closed connections"
}

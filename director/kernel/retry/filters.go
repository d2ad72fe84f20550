// Package retry keeps the tc filters for retry = true. They drop the reset with which a real server refuses a client, after IPVS
// has seen it and closed the connection. So the client repeats its SYN, and IPVS schedules that again.
//
// The director's own checks never leave through such a filter. The filters belong to the IPVS table: a standby has them, too,
// and they outlast the process.
package retry

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host"
	"github.com/ipvsd/ipvsd/realserver/host/tc"
)

// priority differs from that of "ipvsd realserver setup --retry", which may have filters on the same interface.
const priority = 7765

func servicesOf(cfg *config.Config) (list []netip.AddrPort) {
	for i := range cfg.Virtuals {
		if v := &cfg.Virtuals[i]; v.Retry {
			list = append(list, v.Service.Addr)
		}
	}
	return list
}

// mayReachClients reports whether the route to a client can name an interface. Tunnels count, because a card sees only their
// outer headers. The device of a VRF is its loopback, so it carries the replies to checks.
func mayReachClients(link netlink.Link) bool {
	a := link.Attrs()
	_, inVRF := a.Slave.(*netlink.VrfSlave)
	isPort := a.MasterIndex != 0 && !inVRF // of a bridge or bond
	isLoopback := a.Flags&net.FlagLoopback != 0 || link.Type() == "vrf"
	return !isPort && !isLoopback && link.Type() != "ifb" // an ifb only gets packets of other interfaces
}

// eachInterface calls visit with the filters that each interface needs, and with the kind of its qdisc.
func eachInterface(services []netip.AddrPort, visit func(link int, qdisc string, want []*netlink.U32) error) error {
	links, linksErr := host.ReadLinks()
	kinds, qdiscsErr := tc.Kinds()
	if err := cmp.Or(linksErr, qdiscsErr); err != nil {
		return fmt.Errorf("list interfaces: %v", err)
	}
	var errs []error
	for _, link := range links {
		a := link.Attrs()
		// An interface that is down gets no qdisc, so that the operator's own comes first. But it keeps its filters.
		isReady := a.Flags&net.FlagUp != 0 || kinds[a.Index] == "clsact"
		var want []*netlink.U32
		if isReady && mayReachClients(link) {
			for _, service := range services {
				want = append(want, tc.DropRefusals(a.Index, priority, service))
			}
		}
		if err := visit(a.Index, kinds[a.Index], want); err != nil && !errors.Is(err, unix.ENODEV) {
			errs = append(errs, fmt.Errorf("filters for retry on %s: %w", a.Name, err))
		}
	}
	return errors.Join(errs...)
}

// apply gives the interfaces filters for exactly these services, and reports whether they had others.
// An empty qdisc stays, because the interface would drop packets while the kernel deletes it.
func apply(services []netip.AddrPort) (changed bool, err error) {
	err = eachInterface(services, func(link int, qdisc string, want []*netlink.U32) error {
		differed, err := tc.SetEgress(link, qdisc, want, priority)
		changed = changed || differed
		return err
	})
	return changed, err
}

// Remove deletes all filters, and reports whether there were any. Interfaces that can't be read count as having none,
// because a kernel may lack traffic control.
func Remove() (removed bool, err error) {
	if removed, err = apply(nil); !removed {
		return false, nil
	}
	return err == nil, err
}

// Preview describes how a director with this configuration would change the filters, or returns "".
func Preview(cfg *config.Config) string {
	services := servicesOf(cfg)
	outdated := false
	err := eachInterface(services, func(link int, qdisc string, want []*netlink.U32) error {
		if qdisc == "ingress" {
			return nil // it can't have them; the status says so
		}
		surplus, missing, err := tc.CompareEgress(link, qdisc, want, priority)
		outdated = outdated || len(surplus)+len(missing) > 0
		return err
	})
	mayLack := err != nil && len(services) > 0
	if cfg.Traits.ForeignSyntax || !outdated && !mayLack {
		return ""
	}
	var names []string
	for _, service := range services {
		names = append(names, service.String())
	}
	return "The new filters for retry are: " + cmp.Or(strings.Join(names, ", "), "none") + "."
}

package realserver

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// standInMetric marks the local routes that restore.sh adds for the VIPs. Teardown must remove them,
// or the node would answer ARP for the VIPs once it has its previous sysctls.
const standInMetric = 4105

// standInLink is the interface on which restore.sh keeps the IPv6 VIPs while stanzas run. An ifup that fails can leave it.
const standInLink = "ipvsd-vips"

// withoutStandInLink hides that interface, so that its addresses count neither as the VIPs nor as conflicts.
func (s State) withoutStandInLink() State {
	delete(s.Links, standInLink)
	s.Addrs = slices.DeleteFunc(s.Addrs, func(a Addr) bool { return a.Link == standInLink })
	maps.DeleteFunc(s.Sysctls, func(key host.Sysctl, _ string) bool { return linkOf(key) == standInLink })
	return s
}

func standIns() ([]netlink.Route, error) {
	routes, err := host.Dump(func() ([]netlink.Route, error) {
		return netlink.RouteListFiltered(netlink.FAMILY_ALL, &netlink.Route{Table: unix.RT_TABLE_LOCAL}, netlink.RT_FILTER_TABLE)
	})
	return slices.DeleteFunc(routes, func(r netlink.Route) bool { return r.Priority != standInMetric }), err
}

func (n *Node) isThisMachine() bool {
	_, isLinux := n.Kernel.(Linux)
	return isLinux && n.Root == ""
}

// updateStandIns runs the script that setup has just written. The script decides whether this node needs the routes all the time.
func (n *Node) updateStandIns() error {
	if !n.isThisMachine() {
		return nil
	}
	if out, err := exec.Command("/bin/sh", scriptFile, "add").CombinedOutput(); err != nil {
		return fmt.Errorf("run %s: %v: %s", scriptFile, err, out)
	}
	return nil
}

// standInSteps returns the steps that remove these routes, if there may be any, and standInLink.
func (n *Node) standInSteps() (steps []Step) {
	if !n.isThisMachine() {
		return nil
	}
	if routes, err := standIns(); err != nil || len(routes) > 0 {
		steps = append(steps, Step{Op: opFlush})
	}
	if _, err := netlink.LinkByName(standInLink); err == nil {
		steps = append(steps, Step{Op: opUnlink})
	}
	return steps
}

func deleteStandInLink() error {
	link, err := netlink.LinkByName(standInLink)
	if err == nil {
		err = netlink.LinkDel(link)
	}
	if err != nil {
		return fmt.Errorf("remove the interface %s: %w", standInLink, err)
	}
	return nil
}

func flushStandIns() error {
	routes, err := standIns()
	for _, r := range routes {
		err = errors.Join(err, netlink.RouteDel(&r))
	}
	if err != nil {
		return fmt.Errorf("remove the local routes with metric %d: %w", standInMetric, err)
	}
	return nil
}

package checker

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// vrfs selects the VRF of each check. A socket must be bound to a VRF to receive
// answers from it. It is safe for concurrent use.
type vrfs struct {
	current atomic.Bool // no interface has changed since byLink was read

	mu     sync.Mutex
	byLink map[int]host.VRF
}

// watch notes changes of interfaces until ctx ends.
func (v *vrfs) watch(ctx context.Context) {
	changed := func() { v.current.Store(false) }
	worker.Retry(ctx, func(ctx context.Context) error { return host.WatchNetwork(ctx, changed, unix.RTNLGRP_LINK) }, func(error) { changed() })
}

func (v *vrfs) links() map[int]host.VRF {
	v.mu.Lock()
	defer v.mu.Unlock()
	if !v.current.Swap(true) {
		if links, err := host.ReadLinks(); err == nil {
			v.byLink = host.VRFsOf(links)
		} else {
			v.current.Store(false)
		}
	}
	return v.byLink
}

// of returns the name of the VRF for a check of target, or "" for the default VRF.
//
// IPVS looks up a real server in the routes of the default VRF, wherever the client's packet
// came from. A check takes the same route, so that it fails if IPVS can't forward.
func (v *vrfs) of(spec *Spec, target netip.Addr) (string, error) {
	links := v.links()
	target = target.Unmap()
	switch {
	case len(links) == 0 || target.IsLoopback():
		return "", nil
	case target.Zone() != "":
		index, err := zoneID(target)
		return links[int(index)].Name, err
	case spec.Own.IsValid():
		all, err := host.ReadInterfaces()
		if err != nil {
			return "", localError(err.Error())
		}
		return all.Toward(target, spec.Own, strings.Fields(spec.Near)).Name, nil
	}
	routes, err := netlink.RouteGet(target.AsSlice())
	switch {
	case err == unix.ENETUNREACH:
		return "", fmt.Errorf("%v: IPVS ignores the routes of VRFs; `ipvsd doctor` shows the rule to add", err)
	case err != nil || len(routes) == 0:
		return "", nil // connect reports the error
	}
	for _, vrf := range links {
		if routes[0].Type == unix.RTN_LOCAL && routes[0].Table == vrf.Table { // its interface is lo
			return vrf.Name, nil
		}
	}
	return links[routes[0].LinkIndex].Name, nil
}

func bindToVRF(fd int, name string) error {
	if name == "" {
		return nil
	}
	if err := unix.BindToDevice(fd, name); err != nil {
		return localError(fmt.Sprintf("use the VRF %s: %v", name, err))
	}
	return nil
}

package realserver

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host/tc"
)

// retryPreference is the priority of the filters (tc-u32(8)) of --retry. A director uses the four before it, and the next.
// They are not firewall rules, because reloading a firewall removes those.
const retryPreference = 7764

// formatRefusal returns the keys of the filter for a service as arguments of tc(8).
func formatRefusal(service netip.AddrPort) string { return formatKeys(tc.RefusalKeys(service)) }

// formatKeys returns the keys as arguments of tc(8).
func formatKeys(keys []netlink.TcU32Key) string {
	var words []string
	for _, k := range keys {
		if k.Mask != 0 { // package netlink pads the list
			words = append(words, fmt.Sprintf("match u32 %#x %#x at %d", k.Val, k.Mask, k.Off))
		}
	}
	return strings.Join(words, " ")
}

// egress is the state of an interface's outgoing filters.
type egress struct {
	qdisc      string   // "clsact", "ingress", which takes the same place, or ""
	filters    []string // the keys of each filter of --retry
	isOnlyOurs bool     // ipvsd added the qdisc, and it has no other filter
}

// egress treats what it can't read as missing. A kernel may lack traffic control.
func (Linux) egress(name string) (e egress) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return e
	}
	index := link.Attrs().Index
	kinds, _ := tc.Kinds()
	if e.qdisc = kinds[index]; e.qdisc != "clsact" {
		return e
	}
	outgoing, _ := tc.Filters(index, netlink.HANDLE_MIN_EGRESS)
	incoming, _ := tc.Filters(index, netlink.HANDLE_MIN_INGRESS)
	for _, f := range outgoing {
		if u, ok := f.(*netlink.U32); ok && u.Priority == retryPreference {
			e.filters = append(e.filters, formatKeys(u.Sel.Keys))
		}
	}
	isOwn, _ := tc.IsOwn(index)
	e.isOnlyOurs = isOwn && len(incoming)+len(outgoing) == len(e.filters)
	return e
}

// changeEgress performs a step of planRetry.
func changeEgress(s Step) error {
	link, err := netlink.LinkByName(s.Link)
	if err != nil {
		return err
	}
	index := link.Attrs().Index
	switch s.Op {
	case opDeleteFilters:
		return netlink.FilterDel(&netlink.U32{FilterAttrs: tc.EgressAt(index, retryPreference, unix.ETH_P_ALL)})
	case opDeleteQdisc:
		_, err = tc.RemoveOwn(index)
		return err
	case opAddQdisc:
		err = tc.AddOwn(index)
	case opAddFilter:
		err = netlink.FilterAdd(tc.DropRefusals(index, retryPreference, s.service))
	}
	if err != nil {
		return fmt.Errorf("%w; --retry needs the qdisc clsact and the modules cls_u32 and act_gact; `--retry none` turns it off", err)
	}
	return nil
}

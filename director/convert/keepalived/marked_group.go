package keepalived

import (
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
)

// maxMarked is the number of addresses and ports that the key address can have beside fwmark.
const maxMarked = 1000

// firstGroupMark returns the firewall mark that keepalived gives to the first group, or 0 if it marks no packets.
func (im *importer) firstGroupMark(global []*node) int64 {
	if inner(global, "nftables_ipvs") == nil {
		return 0
	}
	const usual = 1000
	if n := inner(global, "nftables_ipvs_start_fwmark"); n != nil {
		return im.number(n, 0, usual, 1, 1<<31-1)
	}
	return usual
}

// handMarks returns the firewall marks that the file names.
func handMarks(root *node) map[string]bool {
	marks := map[string]bool{}
	for _, n := range root.all("virtual_server") {
		if n.arg(0) == "fwmark" {
			marks[n.arg(1)] = true
		}
	}
	for _, group := range root.all("virtual_server_group") {
		for _, n := range group.all("fwmark") {
			marks[n.arg(0)] = true
		}
	}
	return marks
}

// joinGroup returns one target for all those of a virtual_server, if keepalived marks their packets and one address can
// express them. Otherwise it returns the list. The mark is keepalived's own, so that ipvsd can take over its IPVS table.
func (im *importer) joinGroup(n *node, list []target) []target {
	hasMark := func(t target) bool { return t.mark != 0 }
	if im.groupMark == 0 || n.arg(0) != "group" || len(list) == 0 || slices.ContainsFunc(list, hasMark) {
		return list
	}
	for im.handMarks[strconv.FormatInt(im.groupMark, 10)] {
		im.groupMark++
	}
	mark := im.groupMark
	im.groupMark++
	list = slices.Clone(list)
	for i := range list {
		list[i].groupMarked = true
	}
	protocol := (&virtual{importer: new(importer), n: n}).protocolOf() // its notes come when the service is written
	isWritten := func(t target) bool { return im.keys[t.key(protocol)] != nil }
	isFTP := func(t target) bool { return t.port == config.FTPPort } // a mark would lack its data connections
	if slices.ContainsFunc(list, isFTP) {
		return list
	}
	address, ok := addressOf(list)
	if ok && !slices.ContainsFunc(list, isWritten) {
		return []target{{n: list[0].n, addr: list[0].addr, mark: mark, members: list, address: address, groupMarked: true}}
	}
	if n.last("persistence_timeout", "persistence_granularity") != nil {
		im.noteDropped(n, "one [[virtual]] can't have the addresses and ports of this group, "+
			"so each gets its own persistence; if clients must stay on one real server across them, "+
			"mark the packets in your firewall and write fwmark")
	}
	return list
}

// addressOf returns the value of the key address for some targets.
// They must have consecutive addresses with the same ports.
func addressOf(list []target) (address string, ok bool) {
	var addrs []netip.Addr
	var ports []uint16
	distinct := map[netip.AddrPort]bool{}
	for _, t := range list {
		if t.bad != "" || t.port == 0 {
			return "", false
		}
		addrs, ports = append(addrs, t.addr), append(ports, t.port)
		distinct[netip.AddrPortFrom(t.addr, t.port)] = true
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	slices.Sort(ports)
	addrs, ports = slices.Compact(addrs), slices.Compact(ports)
	if len(distinct) != len(addrs)*len(ports) || len(distinct) > maxMarked {
		return "", false
	}
	for i := 1; i < len(addrs); i++ {
		if addrs[i] != addrs[i-1].Next() {
			return "", false
		}
	}
	host := addrs[0].String()
	if len(addrs) > 1 {
		host += "-" + addrs[len(addrs)-1].String()
	}
	var texts []string
	for _, port := range ports {
		texts = append(texts, strconv.Itoa(int(port)))
	}
	return net.JoinHostPort(host, strings.Join(texts, ",")), true
}

// identifyGroup writes the keys of a target of joinGroup.
func (v *virtual) identifyGroup() {
	v.ipv6 = v.to.addr.Is6()
	v.t.Set("address", v.to.address)
	set(v.t, v.n.last("protocol"), "protocol", v.protocol)
	v.t.Set("fwmark", v.to.mark)
	for _, t := range v.to.members {
		v.t.Comment(t.n.comments()...)
		v.keys[t.key(v.protocol)], v.virtuals[t.addr] = t.n, t.n
	}
}

// kernelIgnores reports whether the output must leave out the port of a real server with nat, because clients keep
// their own with keepalived. A joined group keeps a port that it has itself, so its sticky sessions last.
func (v *virtual) kernelIgnores(port uint16) bool {
	hasPort := func(t target) bool { return t.port == port }
	return v.sticky && v.to.groupMarked && !slices.ContainsFunc(v.to.members, hasPort)
}

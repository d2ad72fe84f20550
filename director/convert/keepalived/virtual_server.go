package keepalived

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// virtual is the state of the conversion of a virtual_server to one
// [[virtual]].
type virtual struct {
	*importer
	n        *node
	to       target
	t        *emit.Table
	protocol string
	method   method
	ipv6     bool
	sticky   bool // it has persistence
	bad      bool // it is written as a comment
}

// service imports a virtual_server. It writes one [[virtual]] for each of its
// addresses.
func (im *importer) service(n *node) {
	reals := len(n.all("real_server"))
	for i, to := range im.joinGroup(n, im.targets(n)) {
		if im.realCount+reals > maxReals || i*len(n.body) > maxReals {
			im.noteDropped(to.n, "too many real servers in total, the maximum is %d; it isn't imported, nor is the rest of its group", maxReals)
			return
		}
		im.realCount += reals
		v := &virtual{importer: im, n: n, to: to}
		v.write()
	}
}

func (v *virtual) write() {
	v.t = v.doc.Array("virtual")
	v.t.Comment(v.leftover...)
	v.leftover = nil
	v.t.Comment(v.n.comments()...)
	if v.to.n != v.n {
		v.t.Comment(v.to.n.comments()...)
	}
	v.protocol = v.protocolOf()
	v.method = v.methodOf(v.n.last("lvs_method", "lb_kind"), method{forward: "nat"})
	v.identify()
	noted := len(v.Notes)
	v.scheduler()
	set(v.t, v.n.last("lvs_method", "lb_kind"), "forward", v.method.forward)
	v.persistence()
	if ops := v.n.last("ops"); ops != nil {
		if v.protocol == "udp" || v.to.handMarked() {
			set(v.t, ops, "one_packet", true)
		} else {
			v.noteDropped(ops, "one-packet scheduling works only with udp")
		}
	}
	reals := v.reals()
	v.quiescent(reals)
	v.minUp(reals, v.fallback(reals))
	v.dropRest(v.n, virtualKept, virtualWords)
	shared := v.check(reals)
	v.hooks(reals)
	for _, c := range v.n.body {
		if c.key() != "real_server" {
			v.t.Comment(c.allComments()...)
		}
	}
	last := v.t
	for _, r := range reals {
		last = v.real(r, shared)
	}
	last.Comment(v.n.end...)
	v.n.end = nil
	if v.bad { // the whole virtual service is a comment, so notes about its parts are not needed
		v.Notes = v.Notes[:noted]
	}
}

// disable writes the whole virtual service as a comment.
func (v *virtual) disable(why string) {
	v.noteDropped(v.to.n, "%s; this virtual service is in the output as a comment", why)
	v.t.Disable()
	v.bad = true
}

// identify writes the name and the address or firewall mark. If the same
// virtual service exists already, this one becomes a comment.
func (v *virtual) identify() {
	v.name()
	if v.to.bad == "" {
		v.email()
	}
	switch {
	case v.to.members != nil:
		v.identifyGroup()
	case v.to.mark != 0:
		v.t.Set("fwmark", v.to.mark)
		v.ipv6 = v.markFamily()
		v.t.Set("family", map[bool]string{false: "ipv4", true: "ipv6"}[v.ipv6])
		v.protocol = ""
	default:
		v.ipv6 = v.to.addr.Is6()
		address := strings.TrimSpace(v.n.arg(0) + " " + v.n.arg(1))
		if v.to.n != v.n {
			address = v.to.n.text
		}
		if v.to.bad == "" {
			address = netip.AddrPortFrom(v.to.addr, v.to.port).String()
		}
		v.t.Set("address", address)
		set(v.t, v.n.last("protocol"), "protocol", v.protocol)
	}
	if v.to.bad != "" {
		v.disable(v.to.bad)
		return
	}
	key := v.to.key(v.protocol)
	if v.to.mark != 0 {
		key = strconv.FormatInt(v.to.mark, 10) + "/" + strconv.FormatBool(v.ipv6)
	}
	switch before := v.keys[key]; {
	case before != nil:
		v.disable("the same as in line " + strconv.Itoa(before.Line))
		return
	case v.to.n == v.n: // only groups multiply
	case v.members >= maxVirtuals:
		v.disable("more than " + strconv.Itoa(maxVirtuals) + " virtual services")
		return
	default:
		v.members++
	}
	v.keys[key] = v.to.n
	if v.to.mark == 0 {
		v.virtuals[v.to.addr] = v.to.n
	}
}

// name uses snmp_name as the name if it identifies a single virtual service.
func (v *virtual) name() {
	n := v.n.last("snmp_name")
	if n == nil || v.to.bad != "" {
		return
	}
	isSingle := v.n.arg(0) != "group" || v.to.members != nil
	if name := strings.TrimSpace(n.arg(0)); isSingle && convert.NewName(v.names, name) {
		set(v.t, n, "name", name)
	} else {
		v.noteDropped(n, "it can't be the name of this virtual service, because it isn't unique or valid")
	}
}

// markFamily returns the address family of a firewall mark: the one in the
// file, or that of its real servers.
func (v *virtual) markFamily() bool {
	if family := cmp.Or(v.n.last("ip_family").arg(0), v.to.family); family != "" {
		return family == "inet6"
	}
	for _, r := range v.n.all("real_server") {
		if a, err := netip.ParseAddr(r.arg(0)); err == nil {
			return a.Unmap().Is6()
		}
	}
	return false
}

// protocolOf returns the protocol. If the file does not set it, keepalived 2.2
// uses UDP and older versions used TCP. In this case the type of the checks
// shows what was meant.
func (v *virtual) protocolOf() string {
	n := v.n.last("protocol")
	if n != nil {
		switch p := strings.ToLower(n.arg(0)); p {
		case "tcp", "udp", "sctp":
			return p
		}
		v.noteDropped(n, "unknown protocol %q; the output has tcp", n.arg(0))
		return "tcp"
	}
	guess := "tcp"
	for _, r := range v.n.all("real_server") {
		if r.last("UDP_CHECK", "DNS_CHECK") != nil && r.last("TCP_CHECK", "HTTP_GET", "SSL_GET", "SMTP_CHECK") == nil {
			guess = "udp"
		}
	}
	if v.n.last("ops") != nil {
		guess = "udp"
	}
	if !v.to.handMarked() && v.to.bad == "" {
		v.noteDropped(v.n, "no protocol is given, and keepalived's versions have different defaults; the output has %s, which fits the checks", guess)
	}
	return guess
}

var schedulers = []string{"rr", "wrr", "lc", "wlc", "lblc", "lblcr", "dh", "sh", "mh", "sed", "nq", "fo", "ovf", "twos"}

func (v *virtual) scheduler() {
	n, name := v.n.last("lvs_sched", "lb_algo"), "wlc"
	if n != nil {
		name = n.arg(0)
		if !slices.Contains(schedulers, name) {
			v.noteDropped(n, "%q is not one of the kernel's schedulers; the output has wlc", name)
			name = "wlc"
		}
		set(v.t, n, "scheduler", name)
	}
	var flags []string
	for _, c := range v.n.all("flag-1", "flag-2", "flag-3", "sh-port", "sh-fallback", "mh-port", "mh-fallback") {
		of, _, _ := strings.Cut(c.key(), "-")
		switch {
		case of != "flag" && of != name:
			v.noteDropped(c, "only for the scheduler %s, and this one is %s", of, name)
		case !slices.Contains(flags, c.key()):
			flags = append(flags, c.key())
		}
		v.t.Comment(c.comments()...)
	}
	if len(flags) > 0 {
		v.t.Set("scheduler_flags", flags)
	}
}

// persistence writes the persistence timeout. A netmask alone also enables
// persistence.
func (v *virtual) persistence() {
	n, mask, pe := v.n.last("persistence_timeout"), v.n.last("persistence_granularity"), v.n.last("persistence_engine")
	const most = 31 * 24 * 60 * 60
	seconds := int64(0)
	switch {
	case n != nil && n.arg(0) != "":
		seconds = v.number(n, 0, 360, 0, most)
	case n != nil || mask != nil:
		seconds = 360
	}
	if seconds == 0 && v.to.allPorts() {
		v.note(v.n, "a virtual service for all ports needs persistence; the output has 6m, as keepalived sets it")
		seconds = 360
	}
	if seconds == 0 {
		for _, c := range []*node{mask, pe} {
			if c != nil {
				v.noteDropped(c, "it has no effect without persistence")
			}
		}
		return
	}
	v.sticky = true
	set(v.t, n, "persistence", time.Duration(seconds)*time.Second)
	if mask != nil {
		if bits, ok := convert.MaskBits(mask.arg(0), map[bool]int{false: 32, true: 128}[v.ipv6]); ok {
			set(v.t, mask, "persistence_netmask", bits)
		} else {
			v.noteDropped(mask, "%q is not a netmask for this virtual service; the output has persistence per client address", mask.arg(0))
		}
	}
	switch {
	case pe == nil:
	case pe.arg(0) == "sip" && (v.protocol == "udp" || v.to.handMarked()):
		set(v.t, pe, "persistence_engine", "sip")
	default:
		v.noteDropped(pe, "the kernel supports \"sip\" with udp only")
	}
}

// quiescent writes whether a real server that is down stays in the kernel with
// weight 0. In ipvsd this applies to all real servers of a virtual service or
// to none. If the file doesn't say, convert.RemoveWhereNeeded decides.
func (v *virtual) quiescent(reals []*real) {
	own := v.n.last("inhibit_on_failure")
	if own == nil && !slices.ContainsFunc(reals, func(r *real) bool { return r.n.last("inhibit_on_failure") != nil }) {
		return
	}
	quiescent := func(r *real) bool { return enabled(inner([]*node{r.n, v.n}, "inhibit_on_failure")) }
	with := 0
	for _, r := range reals {
		if quiescent(r) {
			with++
		}
	}
	all := with > 0 && 2*with >= len(reals) || len(reals) == 0 && enabled(own)
	for _, r := range reals {
		if quiescent(r) != all {
			v.noteDropped(cmp.Or(r.n.last("inhibit_on_failure"), r.n), "ipvsd's quiescent (inhibit_on_failure) applies to the "+
				"whole virtual service; the output has the value of most real servers, not this server's")
		}
	}
	set(v.t, own, "quiescent", all)
}

// fallback writes the sorry server and reports whether there is one.
func (v *virtual) fallback(reals []*real) bool {
	n := v.n.last("sorry_server")
	if n == nil {
		return false
	}
	m := v.methodOf(v.n.last("sorry_server_lvs_method"), v.method)
	r := v.address(n, m)
	inline := emit.Inline{{Key: "address", Value: cmp.Or(r.text, n.arg(0))}, {Key: "forward", Value: m.forward}}
	for _, other := range reals {
		if r.bad == "" && other.bad == "" && other.addr == r.addr && other.port == r.port && other.method.forward != m.forward {
			r.bad = "this is also a real server of the same virtual service, with a different lvs_method"
		}
	}
	if r.bad == "" && r.addr.Is6() != v.ipv6 && v.to.bad == "" {
		v.mixed = true
	}
	if m.tunnel != nil {
		v.noteDropped(n, "a fallback's tunnel is always ipip")
	}
	set(v.t, n, "fallback", inline)
	if r.bad != "" {
		v.noteDropped(n, "%s; it is in the output as a comment", r.bad)
		v.t.Get("fallback").Disable()
	}
	return r.bad == ""
}

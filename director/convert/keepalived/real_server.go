package keepalived

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert/emit"
)

type method struct {
	forward string
	tunnel  emit.Inline
}

type real struct {
	n      *node
	addr   netip.Addr
	port   uint16 // port for this virtual service
	own    uint16 // port in the file; 0: none
	text   string // address as written to the output
	method method
	bad    string
	probes []probe // at least one
}

// methodOf parses "NAT", "DR" or "TUN [type ipip|gue port N|gre]
// [nocsum|csum|remcsum]".
func (ns *notes) methodOf(n *node, def method) method {
	if n == nil {
		return def
	}
	switch n.arg(0) { // keepalived accepts capitals only
	case "NAT":
		return method{forward: "nat"}
	case "DR":
		return method{forward: "dr"}
	case "TUN":
		return method{forward: "tun", tunnel: ns.tunnel(n)}
	}
	ns.noteDropped(n, "keepalived doesn't know %q, only NAT, DR and TUN, and uses %s; so does the output", n.arg(0), def.forward)
	return def
}

func (ns *notes) tunnel(n *node) emit.Inline {
	kind, sum := "ipip", ""
	port := int64(0)
	for i := 1; i < len(n.words)-1; i++ {
		switch w := strings.ToLower(n.arg(i)); w {
		case "type":
			kind = strings.ToLower(n.arg(i + 1))
			i++
		case "port":
			port = ns.number(n, i+1, 0, 1, 65535)
			i++
		case "nocsum":
		case "csum":
			sum = "full"
		case "remcsum":
			sum = "remote"
		default:
			ns.noteDropped(n, "%q is not known", n.arg(i))
		}
	}
	switch {
	case kind == "gue" && port == 0, kind != "gue" && kind != "gre" && kind != "ipip":
		ns.noteDropped(n, "ipvsd doesn't support a tunnel of type %q without a port; the output has ipip", kind)
		return nil
	case kind == "ipip":
		return nil
	case kind == "gre" && sum == "remote":
		ns.noteDropped(n, "remcsum is not possible with gre")
		sum = ""
	}
	t := emit.Inline{{Key: "type", Value: kind}}
	if kind == "gue" {
		t = append(t, emit.Pair{Key: "port", Value: port})
	}
	if sum != "" {
		t = append(t, emit.Pair{Key: "checksum", Value: sum})
	}
	return t
}

func (v *virtual) reals() []*real {
	var list []*real
	lines := make(map[netip.AddrPort]int)
	for _, n := range v.n.all("real_server") {
		r := v.address(n, v.methodOf(n.last("lvs_method", "lb_kind"), v.method))
		if r.bad == "" {
			key := netip.AddrPortFrom(r.addr, r.port)
			if line := lines[key]; line != 0 {
				r.bad = "the same real server as in line " + strconv.Itoa(line)
			} else {
				lines[key] = n.Line
				v.mixed = v.mixed || v.to.bad == "" && v.ipv6 != r.addr.Is6()
			}
		}
		noted := len(v.Notes)
		if r.probes = v.probes(r); r.bad != "" {
			v.Notes = v.Notes[:noted]
		}
		list = append(list, r)
	}
	return list
}

// address reads the address of a real server or sorry server, and reports what
// director/config would reject.
func (v *virtual) address(n *node, m method) *real {
	r := &real{n: n, method: m}
	if r.addr, r.own, r.bad = endpoint(n.arg(0), n.arg(1)); r.bad != "" {
		return r
	}
	r.text = r.addr.String()
	if r.addr.Is6() != v.ipv6 && m.forward != "tun" {
		r.bad = r.text + " has a different address family than the virtual service, which the kernel allows with TUN only"
	}
	r.port = v.to.port
	switch {
	case v.to.mark != 0 && m.forward != "nat" || v.to.allPorts(): // packets keep their port
		r.port = 0
	case r.own == 0 || r.own == r.port:
	case v.kernelIgnores(r.own):
		v.note(n, "with a firewall mark and persistence the kernel keeps the port of each client, "+
			"so only checks use port %d, as with keepalived", r.own)
	case m.forward == "nat":
		r.port = r.own
		r.text = netip.AddrPortFrom(r.addr, r.port).String()
	case v.to.n != v.n: // in a group keepalived uses the port only for the checks
	default:
		v.note(n, "with %s the kernel can't change the port %d to %d, so clients reach port %[2]d, and only checks use port %[3]d, as with keepalived",
			strings.ToUpper(m.forward), r.port, r.own)
	}
	return r
}

// real writes a [[virtual.real]]. shared are the checks in [virtual.check].
func (v *virtual) real(r *real, shared []probe) *emit.Table {
	n, t, noted := r.n, v.t.Array("real"), len(v.Notes)
	t.Comment(n.comments()...)
	t.Set("address", cmp.Or(r.text, strings.TrimSpace(n.arg(0)+" "+n.arg(1))))
	if weight, from := v.weight(r); from != nil {
		set(t, n.last("weight"), "weight", weight)
	}
	if r.method.forward != v.method.forward {
		t.Set("forward", r.method.forward)
	}
	if len(r.method.tunnel) > 0 {
		t.Set("tunnel", r.method.tunnel)
	}
	v.thresholds(t, n)
	if r.bad == "" && !slices.EqualFunc(r.probes, shared, probe.equal) {
		r.ownChecks(t, shared[0].settings)
	}
	v.dropRest(n, realKept+strings.Join(checkers, " "), realWords)
	t.Comment(n.allComments()...)
	if r.bad != "" {
		v.Notes = v.Notes[:noted]
		v.noteDropped(n, "%s; it is in the output as a comment", r.bad)
		t.Disable()
	}
	return t
}

// ownChecks writes check, whose keys replace those of the shared check.
func (r *real) ownChecks(t *emit.Table, shared settings) {
	if len(r.probes) > 1 {
		shared.typ, shared.request = "", "" // each of several says what it does
	}
	var list []emit.Inline
	for _, p := range r.probes {
		list = append(list, p.keys(shared, r.port))
	}
	if len(list) > 1 {
		t.Set("check", list)
	} else if len(list[0]) > 0 {
		t.Set("check", list[0])
	}
}

// weight returns the weight of a real server and the statement that sets it, or
// nil.
func (v *virtual) weight(r *real) (weight int64, from *node) {
	if from = inner([]*node{r.n, v.n}, "weight"); from == nil {
		return 1, nil
	}
	return v.number(from, 0, 1, 0, 65535), from
}

func (v *virtual) thresholds(t *emit.Table, n *node) {
	upper, lower := n.last("uthreshold"), n.last("lthreshold")
	most := int64(0)
	if upper != nil {
		most = v.number(upper, 0, 0, 0, math.MaxUint32)
		set(t, upper, "upper_threshold", most)
	}
	if lower == nil {
		return
	}
	if least := v.number(lower, 0, 0, 0, math.MaxUint32); least <= most {
		set(t, lower, "lower_threshold", least)
	} else {
		v.noteDropped(lower, "%d is more than uthreshold, %d", least, most)
	}
}

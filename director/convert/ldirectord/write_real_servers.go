package ldirectord

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert/emit"
)

// maxRange is the maximum number of servers in a range. A larger one is
// probably a mistake.
const maxRange = 4096

// real is one real server of a line.
type real struct {
	server
	*item
	addr     netip.Addr
	port     uint16 // port in the kernel; 0: the virtual service's
	written  uint16 // port in the file
	forward  string // dr, nat or tun
	unusable bool
}

// reals reads the real lines of a section. If a server is listed twice, the
// last line counts: ldirectord adds the server again, which changes the entry in
// the kernel's table.
func (w *virtualWriter) reals() []real {
	var list []real
	seen := make(map[netip.AddrPort]int) // index in list
	for _, i := range w.v.lines {
		for _, r := range w.expand(i) {
			key := netip.AddrPortFrom(r.addr, r.port)
			if r.port == 0 {
				key = netip.AddrPortFrom(r.addr, w.v.number)
			}
			if at, ok := seen[key]; ok && !r.unusable {
				was := list[at]
				w.remark(i.line, "%s is the real server in line %d, too; the last line counts, as in ldirectord", r.addr, was.line)
				if was.to == "" { // the comments of a range are about its other servers, too
					r.Above = append(was.Above, r.Above...)
				}
				list[at] = r
				continue
			}
			if !r.unusable {
				seen[key] = len(list)
			}
			list = append(list, r)
		}
	}
	w.servers = make(map[netip.AddrPort]real, len(seen))
	for addr, at := range seen {
		w.servers[addr] = list[at]
	}
	return list
}

// expand returns the servers of one line, which may have a range.
func (w *virtualWriter) expand(i realLine) []real {
	s := i.server
	r := real{server: s, item: i.item, forward: methods[s.forward], unusable: !i.ok}
	if !i.ok {
		return []real{r}
	}
	from, _ := w.resolve(s.from, w.v.v6)
	w.remarkOn(i.line, "", from)
	r.addr = from.Addr
	r.written, _ = w.servicePort(s.port, "")
	r.port = r.written
	if r.forward != "nat" && r.port != w.v.number && !w.keepsPorts() {
		if r.port != 0 && w.v.host != "" {
			w.remark(i.line, "with %s the kernel keeps the port of the virtual service, %d, and ignores %d|; the output has no port", s.forward, w.v.number, r.port)
		}
		r.port = 0
	}
	list := []real{r}
	if s.to == "" {
		return list
	}
	to, _ := w.resolve(s.to, false)
	for r.addr != to.Addr {
		if len(list) == maxRange {
			w.cannotRun(i.line, "the range has more than %d servers|; the output has the first of them", maxRange)
			break
		}
		r.addr = r.addr.Next()
		list = append(list, r)
	}
	return list
}

// keepsPorts reports whether servers have the port of the file although packets keep theirs. It is part of the name of
// a server in the kernel, so a director needs it to take over ldirectord's entries and their connections.
func (w *virtualWriter) keepsPorts() bool { return w.loading && w.v.host == "" }

// usualMethod returns the forwarding method of most real servers.
func usualMethod(reals []real) string {
	if list := usable(reals); len(list) > 0 {
		reals = list
	}
	var all []string
	for _, r := range reals {
		all = append(all, r.forward)
	}
	return mostCommon(all)
}

// usable returns the real servers that are not in the output as comments.
func usable(reals []real) []real {
	return slices.DeleteFunc(slices.Clone(reals), func(r real) bool { return r.unusable })
}

// real writes a real server. An invalid one becomes a comment with the line of the
// file, so that the operator can correct it.
func (w *virtualWriter) real(r real) {
	e := w.t.Array("real")
	w.places[e] = w.at(r.line)
	port := r.port
	if port == w.v.number {
		port = 0
	}
	name, namedPort := w.hostNames.assign(r, w.checkChoice)
	address := withPort(r.addr, cmp.Or(namedPort, port))
	if r.unusable {
		e.Disable()
		address, _, _ = strings.Cut(strings.ReplaceAll(r.full, "\t", " "), " ")
		r.After = r.name + "=" + r.full
	}
	put(e, "address", address, r.item)
	if name != "" {
		e.Set("name", name)
	}
	weight, err := strconv.ParseUint(weightOf(r.server), 10, 16) // the largest one if it is out of range
	if err != nil {
		w.noteDropped(r.line, "weight %s is more than 65535|; the output has 65535|; ipvsd uses 65535", weightOf(r.server))
	}
	e.Set("weight", int(weight))
	if method := w.t.Get("forward"); r.forward != "" && (method == nil || method.Value() != r.forward) {
		e.Set("forward", r.forward)
	}
	if r.unusable {
		return
	}
	w.ownTexts(e, r)
	w.ownCheck(e, r)
	w.thresholds(e, r)
}

// withPort formats an address with its port if there is one.
func withPort(addr netip.Addr, port uint16) string {
	if port == 0 {
		return addr.String()
	}
	return netip.AddrPortFrom(addr, port).String()
}

// ownTexts writes a real server's own request and receive.
func (w *virtualWriter) ownTexts(e *emit.Table, r real) {
	switch {
	case r.request == "" && r.receive == "":
		return
	case !w.takes("request"):
		w.remark(r.line, "a check of type %q has no request|; this real server's request was left out|; "+
			"this real server's request has no effect", string(w.kind))
		return
	}
	w.setRequest(e, r.item, w.request(r.item, r.request, true))
	if w.takes("receive") {
		w.receive(e, r.item, r.receive)
	}
}

func (w *virtualWriter) thresholds(e *emit.Table, r real) {
	lower, _ := strconv.ParseUint(r.lower, 10, 31)
	upper, _ := strconv.ParseUint(r.upper, 10, 31)
	switch {
	case lower > 0 && upper == 0:
		w.remark(r.line, "ipvsadm refuses a lower threshold without an upper one, so ldirectord never adds this server|; "+
			"the threshold was left out|; ipvsd adds it without the threshold")
		lower = 0
	case lower > upper:
		w.noteDropped(r.line, "the lower threshold %d is above the upper one, %d|; the lower threshold was left out|; "+
			"it has no effect", lower, upper)
		lower = 0
	}
	if upper > 0 {
		e.Set("upper_threshold", int(upper))
	}
	if lower > 0 {
		e.Set("lower_threshold", int(lower))
	}
}

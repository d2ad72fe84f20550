package ldirectord

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/director/convert/emit"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// virtualWriter writes one virtual service and the tables below it.
type virtualWriter struct {
	*builder
	*checkChoice
	t    *emit.Table
	port uint16 // of the checks; 0: that of each real server
}

func (w *virtualWriter) write() {
	v, t := w.v, w.t
	w.places[t] = w.at(v.line)
	t.Comment(v.Above...)
	if v.off {
		t.Disable()
	}
	if i := v.own("servicename"); i != nil { // ldirectord uses it in its mails
		if name := unquote(i.full); convert.NewName(w.names, name) {
			put(t, "name", name, i)
		} else {
			w.noteDropped(i.line, "servicename: it can't be the name of this virtual service, because it isn't unique or valid")
		}
	}
	w.identity()
	w.comment()
	w.email()
	w.scheduler()
	reals := w.reals()
	if method := usualMethod(reals); method != "" {
		t.Set("forward", method)
	}
	w.persistence()
	if i := v.own("ops"); i != nil && i.text == "yes" {
		if v.protocol == "udp" {
			put(t, "one_packet", true, i)
		} else {
			w.remark(i.line, "ops: ldirectord uses it with protocol=udp only and ignores it here|; it was left out")
		}
	}
	if i := w.either(v, "quiescent"); i != nil || w.loading { // otherwise convert.RemoveWhereNeeded decides
		put(t, "quiescent", i != nil && i.text == "yes", i)
	}
	w.fallback(reals)
	w.check(reals)
	w.hooks()
	t.Comment(w.leftovers(v.items)...)
	for _, r := range reals {
		w.real(r)
	}
}

// identity writes the address or the firewall mark of the virtual service.
func (w *virtualWriter) identity() {
	v := w.v
	if v.host == "" {
		mark, _ := strconv.ParseInt(v.mark, 10, 64)
		k := w.t.Set("fwmark", mark).Note(v.After)
		if value := unquote(v.value); strings.Contains(value, ".") {
			k.Note(fmt.Sprintf("ldirectord reads %q as this mark, because the port is missing", shorten(value)))
		}
		w.t.Set("family", map[bool]string{false: "ipv4", true: "ipv6"}[v.v6])
		return
	}
	address := v.host + ":" + v.port
	if !v.off {
		address = netip.AddrPortFrom(v.addr.Addr, v.number).String()
	}
	w.t.Set("address", address).Note(v.After)
	if i := v.own("protocol"); i != nil || v.protocol != "tcp" {
		put(w.t, "protocol", v.protocol, i)
	}
}

func (w *virtualWriter) scheduler() {
	i, name := w.v.own("scheduler"), "wrr"
	if i != nil {
		name = i.text
	}
	if !slices.Contains(table.Schedulers, name) {
		w.cannotRun(i.line, "scheduler: %q is not one of %s|; the output has ldirectord's default, wrr", name, table.Schedulers)
		name = "wrr"
	}
	put(w.t, "scheduler", name, i)
	if i = w.v.own("schedflags"); i == nil {
		return
	}
	var flags []string
	for f := range strings.SplitSeq(i.text, ",") {
		scheduler, _, _ := strings.Cut(f, "-")
		if known := slices.Contains([]string{"sh-fallback", "sh-port", "mh-fallback", "mh-port", "flag-1", "flag-2", "flag-3"}, f); !known || scheduler != "flag" && scheduler != name {
			w.noteDropped(i.line, "schedflags: %q is not a flag of the scheduler %s|; it was left out|; it has no effect", f, name)
			continue
		}
		flags = append(flags, f)
	}
	if len(flags) > 0 {
		put(w.t, "scheduler_flags", flags, i)
	}
}

// maxPersistence is the limit of ipvsadm and director/config.
const maxPersistence = table.MaxTimeout * time.Second

func (w *virtualWriter) persistence() {
	i, mask := w.v.own("persistent"), w.v.own("netmask")
	if i == nil || i.num == 0 {
		if i != nil {
			w.remark(i.line, "persistent: with 0 ipvsadm refuses the whole virtual service|; the output has no persistence|; ipvsd adds it without persistence")
		}
		if mask != nil {
			w.remark(mask.line, "netmask: without persistent ldirectord ignores it|; it was left out")
		}
		return
	}
	d := secondsOf(i.num)
	if d > maxPersistence {
		w.noteDropped(i.line, "persistent: the kernel supports 31 days at the most|; the output has that|; ipvsd uses that")
		d = maxPersistence
	}
	put(w.t, "persistence", d, i)
	if mask == nil {
		return
	}
	if length, ok := convert.MaskBits(mask.text, map[bool]int{false: 32, true: 128}[w.v.v6]); ok {
		put(w.t, "persistence_netmask", length, mask)
	} else {
		w.cannotRun(mask.line, "netmask: %s is not a netmask|; it was left out", mask.text)
	}
}

// fallback writes the section's fallback, or the global one for its address
// family.
func (w *virtualWriter) fallback(reals []real) {
	v, name := w.v, withIPv6Suffix("fallback", w.v.v6)
	i, own := w.either(v, name), v.own(name) != nil
	if i == nil || v.off {
		return
	}
	if v.host == "" && !own {
		w.remark(i.line, "%s: ldirectord can't use it for a firewall mark, because it calls ipvsadm without an address|; "+
			"the output has it for the firewall mark in line %d, too|; ipvsd uses it for the firewall mark in line %[2]d", name, v.line)
	}
	addr, forward := i.sorry.addr.Addr, methods[i.sorry.forward]
	port, _ := w.servicePort(i.sorry.port, v.protocol)
	if port != 0 && port != v.number && forward != "nat" && !w.keepsPorts() {
		if v.host != "" && own {
			w.remark(i.line, "%s: with %s the kernel keeps the port of the virtual service, %d|; the output has no port", name, i.sorry.forward, v.number)
		}
		port = 0
	}
	if slices.ContainsFunc(reals, func(r real) bool { return r.addr == addr && (r.port == port || r.port|port == v.number) }) {
		w.noteDropped(i.line, "%s: %s is a real server of the same virtual service|; it was left out|, "+
			"so it isn't used as the fallback there", name, addr)
		return
	}
	put(w.t, "fallback", emit.Inline{{Key: "address", Value: withPort(addr, port)}, {Key: "forward", Value: forward}}, i)
}

// comment writes the comment directive of the virtual service.
func (w *virtualWriter) comment() {
	const most = 300 // characters, the limit of director/config
	i := w.v.own("comment")
	if i == nil {
		return
	}
	text := strings.TrimSpace(unquote(i.text))
	switch {
	case text == "":
	case utf8.RuneCountInString(text) > most || strings.ContainsFunc(text, escape.IsControl):
		w.noteDropped(i.line, "comment: it is too long, or has unprintable characters|; it was left out")
	default:
		put(w.t, "comment", text, i)
	}
}

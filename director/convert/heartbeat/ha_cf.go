package heartbeat

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
)

// haConfig is the content of ha.cf.
type haConfig struct {
	nodes    []string
	paths    []host // the ways to reach other nodes: bcast and mcast have no address
	pings    []host // the machines that heartbeat pings to test the network
	failback *line
	deadtime *line
	comments []string // comments of lines that have no key in the output
}

// host is an address of another machine, and the interface to it.
type host struct {
	l     line
	iface string
	addr  netip.Addr
}

// directives are those of ha.cf. ipvsd does not need the ones that are neither in
// unsupported nor in the method directive.
var directives = strings.Fields("node ucast bcast mcast mcast6 udp autojoin ping ping_group auto_failback nice_failback deadtime respawn crm pacemaker " +
	"keepalive warntime initdead deadping udpport baud watchdog hopfudge apiauth logfile debugfile logfacility use_logd conn_logd_time " +
	"debug coredumps realtime rtprio hbgenmethod uuidfrom cluster compression compression_threshold traditional_compression msgfmt " +
	"max_rexmit_delay memreserve serial stonith stonith_host quorum_server")

// unsupported has the directives that are not converted, although the operator may
// need them, and what to do instead.
var unsupported = map[string]string{
	"serial":        "directors communicate over the network only",
	"stonith":       "ipvsd has no fencing; the kernel removes a failed director's VIPs when their lifetime ends",
	"stonith_host":  "ipvsd has no fencing; the kernel removes a failed director's VIPs when their lifetime ends",
	"quorum_server": "write quorum and witnesses in [cluster]",
}

// directive reads a line of ha.cf.
func (im *importer) directive(l line) {
	im.begin(&l)
	switch key := l.words[0]; key {
	case "ucast", "bcast", "udp", "mcast", "mcast6": // udp is the name of bcast in heartbeat 1
		im.path(l)
		return
	case "ping", "ping_group":
		im.ping(l)
		return
	case "auto_failback", "nice_failback":
		im.failback = &l
		return
	case "deadtime":
		im.deadtime = &l
		return
	case "node":
		for _, name := range l.words[1:] {
			if !slices.Contains(im.nodes, name) {
				im.nodes = append(im.nodes, name)
			}
		}
	case "respawn":
		if strings.HasSuffix(l.arg(1), "/ipfail") {
			im.Unneeded(l.Position, key)
		} else {
			im.Dropped(l.Position, "respawn: ipvsd starts no programs; write a systemd unit")
		}
	case "crm", "pacemaker":
		if !slices.Contains([]string{"no", "off", "false"}, strings.ToLower(l.arg(0))) {
			im.Dropped(l.Position, "%s: the cluster resource manager has the resources, so the VIPs aren't in these files; to keep it, %s",
				key, leaveAddresses)
		}
	default:
		if slices.Contains(directives, key) && unsupported[key] == "" {
			im.Unneeded(l.Position, key)
		} else {
			im.Dropped(l.Position, "%s: %s", key, cmp.Or(unsupported[key], "unknown directive; not imported"))
		}
	}
	im.comments = append(im.comments, l.Take()...)
}

// path reads "ucast eth0 192.0.2.2", "bcast eth0 eth1" and "mcast eth0 …".
func (im *importer) path(l line) {
	im.comments = append(im.comments, l.Take()...)
	names := l.words[1:]
	if l.words[0] != "bcast" && l.words[0] != "udp" {
		names = names[:min(1, len(names))]
	}
	for _, name := range names {
		p := host{l: l, iface: im.InterfaceName(l.Position, "", name)}
		if l.words[0] == "ucast" {
			a, err := netip.ParseAddr(l.arg(1))
			if a = a.Unmap(); err != nil || !convert.DirectorAddress(a) {
				im.Dropped(l.Position, "ucast: %q is not an IP address at which a director can be reached", l.arg(1))
				continue
			}
			p.addr = a
		}
		im.paths = append(im.paths, p)
	}
}

func (im *importer) ping(l line) {
	names := l.words[1:]
	if l.words[0] == "ping_group" {
		names = names[min(1, len(names)):]
	}
	for _, name := range names {
		a, err := netip.ParseAddr(name)
		if a = a.Unmap(); err != nil {
			a, err = im.opts.LookupHost(name, false)
		}
		switch {
		case err != nil || !convert.DirectorAddress(a):
			im.Dropped(l.Position, "%s: %q can't be resolved to the address of another machine", l.words[0], name)
		case !slices.ContainsFunc(im.pings, func(p host) bool { return p.addr == a }):
			im.pings = append(im.pings, host{l: l, addr: a})
			l.Take() // they go with the first address only
		}
	}
}

package realserver

import (
	"maps"
	"path"
	"slices"
	"strconv"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// Setting is a sysctl with its current value (Old) and its required value (New).
type Setting struct {
	Key      host.Sysctl
	Old, New string
	Why      string
}

func (s Setting) step() Step {
	return Step{Op: OpSysctl, Key: s.Key, Old: s.Old, New: s.New, Why: s.Why}
}

// settings returns the sysctls that w needs, including those that are already correct.
func settings(have State, w desired) []Setting {
	var list []Setting
	if slices.ContainsFunc(w.Addrs, func(a Addr) bool { return a.Prefix.Addr().Is4() }) {
		list = append(arpIgnore(have), arpAnnounce(have))
	}
	for _, link := range w.Links {
		if link == "tunl0" || link == "gre0" { // IPv6 has no such filter
			list = append(list, reversePath(have, link))
		}
	}
	for _, ipv6 := range w.Redirects {
		list = append(list, redirects(have, ipv6)...)
	}
	return list
}

// arpAnnounce returns the setting that keeps the VIP out of this node's ARP requests; otherwise neighbors would
// learn this node's MAC address for the VIP. The kernel uses the larger of conf.all and the
// interface's value, and 2 is the maximum.
func arpAnnounce(have State) Setting {
	return have.setting(conf4("all", "arp_announce"), 2,
		"this machine's ARP requests can have the VIP as sender, so other machines send the VIP's traffic here")
}

// suppressesReplies reports whether this effective arp_ignore keeps an interface from
// answering for addresses of another interface (arp_ignore() in net/ipv4/arp.c). 3 does
// not: it suppresses replies only for scope host, which not every VIP has. 4 to 7
// are reserved and act like 0.
func suppressesReplies(value int) bool { return value == 1 || value == 2 || value == 8 }

// arpIgnore returns the required arp_ignore settings. The kernel uses the larger of
// conf.all and the interface's value. One write to conf.all therefore covers all
// interfaces, including future ones. An interface needs its own write only if its value is
// larger and wrong.
func arpIgnore(have State) []Setting {
	const why = "answers ARP for every VIP that it has, so clients reach it directly, bypassing the director"
	target := have.number(conf4("all", "arp_ignore"))
	if !suppressesReplies(target) {
		target = 1
	}
	list := []Setting{have.setting(conf4("all", "arp_ignore"), target, "this machine "+why)}
	for _, link := range slices.Sorted(maps.Keys(have.Links)) {
		key := conf4(link, "arp_ignore")
		if _, ok := have.Sysctls[key]; !ok || have.Links[link].Loopback {
			continue
		}
		if own := have.number(key); !suppressesReplies(max(own, target)) {
			list = append(list, have.setting(key, 1, link+" "+why+" (the larger of its own value and conf.all counts)"))
		}
	}
	return list
}

// reversePath returns the required rp_filter setting of a tunnel. Packets from the tunnel
// have the client's source address, and the route to the client uses another interface, so
// strict filtering (1) drops them. The kernel uses the larger of conf.all and the
// interface's value, and 2 (loose) is larger than 1. It is therefore enough to set the
// tunnel's value; all other interfaces keep their filter.
func reversePath(have State, link string) Setting {
	key := conf4(link, "rp_filter")
	all, target := have.number(conf4("all", "rp_filter")), have.number(key)
	switch {
	case all == 1 && target <= 1:
		target = 2
	case all == 0 && target == 1:
		target = 0
	}
	return have.setting(key, target, "rp_filter is strict on "+link+", by the larger of its own value and that of all, and drops packets from the tunnel")
}

// redirects returns the required accept_redirects settings. If the director and the clients
// share a network, an ICMP redirect gives this node a direct route to the client. Its
// replies then bypass the director, which must rewrite them. For IPv4 the kernel combines
// conf.all and the interface's value; on a host (not a router) either one is enough to
// accept redirects. For IPv6 only the interface's value counts.
func redirects(have State, ipv6 bool) []Setting {
	const why = "because of an ICMP redirect, replies can bypass the director, which has to rewrite them"
	var list []Setting
	conf := conf6
	if !ipv6 {
		conf = conf4
		list = append(list, have.setting(conf4("all", "accept_redirects"), 0, why))
	}
	var links []string
	for _, r := range have.Routes {
		if r.IPv6 == ipv6 {
			links = with(links, r.Link)
		}
	}
	slices.Sort(links)
	for _, link := range links {
		if _, ok := have.Sysctls[conf(link, "accept_redirects")]; ok {
			list = append(list, have.setting(conf(link, "accept_redirects"), 0, why))
		}
	}
	return list
}

// value returns the value of a key. For an interface that does not exist yet, it returns the
// value in conf.default.
func (s State) value(key host.Sysctl) string {
	if v, ok := s.Sysctls[key]; ok {
		return v
	}
	if linkOf(key) != "" {
		return s.value(host.Sysctl(path.Join(string(key), "../../default", path.Base(string(key)))))
	}
	return "0"
}

func (s State) number(key host.Sysctl) int {
	n, _ := strconv.Atoi(s.value(key))
	return n
}

// effective returns the value of arp_ignore, arp_announce or rp_filter that the kernel uses for an interface.
func (s State) effective(link, name string) int {
	return max(s.number(conf4("all", name)), s.number(conf4(link, name)))
}

func (s State) setting(key host.Sysctl, target int, why string) Setting {
	return Setting{Key: key, Old: s.value(key), New: strconv.Itoa(target), Why: why}
}

package doctor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strconv"

	"github.com/ipvsd/ipvsd/director/kernel/sysctl"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// number returns the value of a sysctl, or 0 if it does not exist.
func (f *Facts) number(key host.Sysctl) int {
	n, _ := strconv.Atoi(f.Sysctls[key])
	return n
}

func conf(link, name string) host.Sysctl { return host.Sysctl("net/ipv4/conf/" + link + "/" + name) }

// configureAgain ends the reason for an interface that is down or has IPv6 off. The kernel has forgotten what it removed then.
const configureAgain = ". After the fix, apply the interface's network configuration again (ifup, networkctl reconfigure), " +
	"because static routes and IPv6 addresses don't come back"

func interfaces(f *Facts) (out []Finding) {
	if f.config().Director.LeaveAddresses {
		return nil // only the other program knows the interfaces
	}
	seen := map[string][]string{}
	for _, addr := range f.addresses {
		name := f.places[addr]
		if f.worksWhileDown(addr, name) {
			continue
		}
		if name != "" {
			seen[name] = append(seen[name], addr.String())
			continue
		}
		if _, err := f.Net.InterfaceFor(addr); err != nil && len(f.Net.Links) > 0 {
			out = append(out, Finding{
				Object: addr.String(), Reason: err.Error(),
				Fix: fmt.Sprintf("add [[vip]] to the configuration, with address = %q and interface = the interface towards the clients", addr),
			})
		}
	}
	for name, addrs := range seen {
		if err := f.Net.Problem(name); err != nil && len(f.Net.Links) > 0 {
			x := Finding{Object: name, Reason: fmt.Sprintf("%v, but it is needed for %s", err, joinNames(addrs))}
			switch l, ok := f.Net.Link(name); {
			case !ok:
				x.Fix = "set a different interface in [[vip]] or [cluster]; `ip link` lists them"
			case l.Up:
				x.Fix = "check the cable and the switch"
			default:
				x.Reason += configureAgain
				x.Fix = "ip link set " + name + " up"
			}
			out = append(out, x)
		}
	}
	return out
}

// worksWhileDown reports whether a VIP is independent of its interface's state. An IPv4 address stays local,
// and no packet arrives through a dummy interface. A cluster watches the interfaces of its VIPs.
func (f *Facts) worksWhileDown(addr netip.Addr, link string) bool {
	return addr.Is4() && f.isDummy[link] && f.holds(addr) && f.config().Cluster == nil
}

func ipv6Off(f *Facts) (out []Finding) {
	told := map[string]bool{}
	for _, addr := range f.addresses {
		name := f.places[addr]
		key := host.Sysctl("net/ipv6/conf/" + name + "/disable_ipv6")
		if !addr.Is6() || name == "" || told[name] || f.number(key) == 0 {
			continue
		}
		told[name] = true
		out = append(out, Finding{
			Object: name,
			Reason: fmt.Sprintf("%s is 1, so the VIP %s can't be added", key, addr) + configureAgain,
			Fix:    Action{Op: SetSysctl, Name: string(key), New: "0"}.String(),
		})
	}
	return out
}

// reversePath checks for strict reverse path filtering. The kernel uses the larger of
// conf.all and the interface's value (IN_DEV_MAXCONF). With strict filtering it drops a
// packet unless the reply would leave through the interface on which the packet arrived.
// f.Far has the route of replies to distant clients.
func reversePath(f *Facts) (out []Finding) {
	told := map[string]bool{}
	for _, addr := range f.addresses {
		name := f.places[addr]
		back, known := f.Far[addr]
		if _, there := f.Net.Link(name); !there || !known || back.Interface == name || told[name] {
			continue
		}
		if f.rpFilter(name) != 1 {
			continue
		}
		told[name] = true
		key := conf(name, "rp_filter")
		out = append(out, Finding{
			Object: name,
			Reason: fmt.Sprintf("rp_filter is strict (1), and the route from %s to clients beyond its subnet uses %s: "+
				"the kernel silently drops their packets that arrive on %s", addr, back.Interface, name),
			Actions: []Action{{SetSysctl, string(key), f.Sysctls[key], "2"}},
		})
	}
	return out
}

// ipv6Redirects notes the interfaces on which the director sends redirects to real servers with nat. No sysctl stops them,
// and the director can't see whether the servers ignore them.
func ipv6Redirects(f *Facts) (out []Finding) {
	for _, s := range f.Host.Shared {
		if s.Family == table.IPv6 {
			out = append(out, Finding{
				Object: s.Name,
				Reason: "both clients and IPv6 real servers with nat are behind this interface, so the director sends ICMPv6 " +
					"redirects; a server that accepts them replies past the director, and its clients fail",
				Fix: fmt.Sprintf("on each of these real servers: `ipvsd realserver setup --method nat --vip %s && "+
					"ip -6 route flush cache`", f.natVIP6()),
			})
		}
	}
	return out
}

// natVIP6 returns an IPv6 VIP with nat, or a placeholder for that of a firewall mark. Without one, the setup covers only IPv4.
func (f *Facts) natVIP6() string {
	for _, v := range f.config().Virtuals {
		if addr := v.FirstVIP(); addr.Is6() && len(sysctl.RoutedServers(v)) > 0 {
			return addr.String()
		}
	}
	return "VIP"
}

// overhead returns the number of bytes that a tunnel adds to a packet: the outer IP
// header and the headers between it and the inner IP header.
func overhead(addr netip.Addr, t table.Tunnel) int {
	n := 20
	if addr.Is6() {
		n = 40
	}
	switch t.Type {
	case 1: // GUE: UDP header and 4 bytes, plus private data for a remote checksum
		n += 12
		if t.Flags&2 != 0 {
			n += 8
		}
	case 2: // GRE
		n += 4
		if t.Flags&1 != 0 {
			n += 4
		}
	}
	return n
}

// tunnelMTU checks whether the largest packet of a client fits into the tunnel. With
// pmtu_disc, IPVS rejects larger packets that must not be fragmented and notifies the
// client by ICMP. Without it, IPVS fragments those of IPv4 clients, but still rejects
// those of IPv6 clients (ensure_mtu_is_adequate in ip_vs_xmit.c).
//
// It returns the findings of one severity. HTTPS gets a warning, because a post-quantum TLS handshake fills a packet.
func tunnelMTU(severity Severity) func(*Facts) []Finding {
	return func(f *Facts) []Finding {
		return slices.DeleteFunc(narrowTunnels(f), func(x Finding) bool { return x.Severity != severity })
	}
}

func narrowTunnels(f *Facts) (out []Finding) {
	type way struct {
		in, out   string
		need, mtu int
		ipv6      bool
	}
	told := map[way]int{} // the index in out
	for _, v := range f.config().Virtuals {
		ipv6 := v.Service.Family == table.IPv6
		if !ipv6 && f.Sysctls["net/ipv4/vs/pmtu_disc"] == "0" {
			continue
		}
		for _, r := range v.Reals {
			addr := r.Addr.Addr()
			route := f.Routes[addr]
			in := cmp.Or(f.places[v.FirstVIP()], route.Interface) // a mark without an address has no interface
			need := f.MTU[in] + overhead(addr, r.Tunnel)
			w := way{in, route.Interface, need, route.MTU, ipv6}
			if r.Forward != table.Tun || f.MTU[in] == 0 || route.MTU == 0 || need <= route.MTU {
				continue
			}
			i, known := told[w]
			if !known {
				effect := "the director rejects it and notifies the client by ICMP, which some firewalls drop"
				if addr.Is6() && f.behindRouter[addr] && route.MTU < f.MTU[route.Interface] {
					effect = "uploads hang, because the kernel ignores a router's \"packet too big\" for an IPv6 tunnel"
				}
				i, told[w] = len(out), len(out)
				out = append(out, Finding{
					Object: route.Interface, Severity: Note,
					Reason: fmt.Sprintf("a client's packet of %d bytes (%s) has %d bytes in the tunnel to %s, where the MTU is %d: %s",
						f.MTU[in], in, need, addr, route.MTU, effect),
					Fix: tunnelCure(ipv6, route.MTU-overhead(addr, r.Tunnel), need),
				})
			}
			if out[i].Severity == Note && v.HasTCPPort(443) {
				out[i].Severity = Warning
				out[i].Reason += "; on port 443, even a browser's TLS handshake fills a packet"
			}
		}
	}
	return out
}

// tunnelCure returns the cures for a tunnel that takes packets of up to room bytes, and needs a larger MTU for all.
func tunnelCure(ipv6 bool, room, mtu int) string {
	const either = "lower the MSS on each of these real servers: `%s route change default … advmss %d` (… is the rest of the route); " +
		"or raise the MTU between the director and them to %d"
	if ipv6 {
		return fmt.Sprintf(either, "ip -6", room-60, mtu) // less the IP and TCP headers
	}
	return fmt.Sprintf(either, "ip", room-40, mtu) + "; or `sysctl -w net.ipv4.vs.pmtu_disc=0`, so that the director fragments packets"
}

// directorIsReal checks the directors of the cluster that are also real servers
// (docs/two-servers.md). Directors share a network, so dr always works between them.
// With nat, the answers of a standby don't pass through the active director. With tun,
// the virtual address would be on a tunnel interface and couldn't move.
func directorIsReal(f *Facts) (out []Finding) {
	for _, d := range f.directors() {
		methods := map[table.Forward][]string{}
		missing := map[netip.Addr]bool{}
		for _, v := range f.Config.Virtuals {
			for _, r := range v.Reals {
				if r.Addr.Addr() != d {
					continue
				}
				methods[r.Forward] = append(methods[r.Forward], v.Name)
				if a := v.FirstVIP(); r.Forward == table.DR && a.IsValid() && f.holds(d) && !f.onLoopback(a) {
					missing[a] = true
				}
			}
		}
		for _, m := range []table.Forward{table.NAT, table.Tun} {
			if len(methods[m]) > 0 {
				out = append(out, Finding{
					Object: d.String(),
					Reason: fmt.Sprintf("this director is also a real server of %s, with forward = %q: as a standby it can't answer clients", joinNames(methods[m]), m),
					Fix:    "set forward = \"dr\" for it, and run `ipvsd realserver setup --vip VIP` there",
				})
			}
		}
		for a := range missing {
			out = append(out, Finding{
				Object: a.String(),
				Reason: "this machine is also a real server, but lo doesn't have the VIP: " +
					"as a standby it drops the packets from the active director, unless a firewall rule redirects them",
				Fix: "# first remove any REDIRECT rule for the VIP, and the notify scripts or hooks that add it\n" +
					"ipvsd realserver setup --vip " + a.String(),
			})
		}
	}
	return out
}

func nodeMissing(f *Facts) []Finding {
	return nodeFindings(cmp.Or(f.Node, &realserver.Report{}).Missing)
}

func nodeNotes(f *Facts) []Finding { return nodeFindings(cmp.Or(f.Node, &realserver.Report{}).Notes) }

func nodeFindings(list []realserver.Finding) (out []Finding) {
	for _, m := range list {
		x := Finding{Object: m.What, Reason: m.Why, Fix: cmp.Or(m.Cure, "ipvsd realserver status")}
		if m.Repair {
			x.Actions = []Action{{Op: RepairNode}}
		}
		out = append(out, x)
	}
	return out
}

// rpFilter returns the value of rp_filter that the kernel uses for an interface.
func (f *Facts) rpFilter(link string) int {
	return max(f.number(conf("all", "rp_filter")), f.number(conf(link, "rp_filter")))
}

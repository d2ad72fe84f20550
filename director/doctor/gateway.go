package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/kernel/sysctl"
)

// gatewayOfReals notes real servers with dr or tun in a network behind a director that forwards packets. The director
// can't see their routes; if clients fail for this reason, the check "clients" says so.
func gatewayOfReals(f *Facts) (out []Finding) {
	if f.number("net/ipv4/ip_forward") == 0 {
		return nil
	}
	noted := map[string]bool{}
	for _, p := range f.localPaths {
		if noted[p.link] || !f.isBehind(p) {
			continue
		}
		commands := f.replySysctls(p)
		if len(commands) == 0 {
			continue
		}
		noted[p.link] = true
		out = append(out, Finding{
			Object: p.link,
			Reason: fmt.Sprintf("if this director is the gateway of real servers such as %s, it drops their replies, because they come "+
				"from its own VIP %s. Only in that case, run the fix and add it to /etc/sysctl.d", p.real, p.service.Addr()),
			Fix: strings.Join(commands, "\n"),
		})
	}
	return out
}

// replySysctls returns the commands that this machine still needs to accept replies from its own VIP. IPv6 needs none.
func (f *Facts) replySysctls(p localPath) (commands []string) {
	if !p.service.Addr().Is4() {
		return nil
	}
	strict := f.rpFilter(p.link) == 1 && f.places[p.service.Addr()] != p.link
	for _, s := range (sysctl.ReplyInterface{Interface: p.link, Strict: strict}).Settings() {
		if f.Sysctls[s.Key] != s.Value && (s.Key != conf(p.link, "accept_local") || f.number(conf("all", "accept_local")) == 0) {
			commands = append(commands, s.String())
		}
	}
	return commands
}

// isBehind reports whether the real server is a neighbor on an interface that has neither the VIP nor a known router.
func (f *Facts) isBehind(p localPath) bool {
	neighbor := slices.ContainsFunc(f.Net.Held, func(h vip.Held) bool { return h.Interface == p.link && h.Addr.Contains(p.real) })
	hasRouter := slices.ContainsFunc(f.Net.Defaults, func(d vip.Default) bool { return d.Interface == p.link && !d.IPv6 })
	return neighbor && !hasRouter && f.places[p.service.Addr()] != p.link
}

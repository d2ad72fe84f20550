package doctor

import (
	"fmt"

	"github.com/ipvsd/ipvsd/director/kernel/firewall"
	"github.com/ipvsd/ipvsd/director/kernel/marks"
)

var (
	firewallDrops       = firewallProblems(firewall.Closed)
	firewallLosesCloses = firewallProblems(firewall.LostCloses)
	firewallLimits      = firewallProblems(firewall.Limited)
)

func (f *Facts) readFirewall() {
	if f.Config == nil {
		return
	}
	report, err := firewall.Inspect(f.Config, f.PID != 0 && !f.shadow)
	if err != nil {
		f.unknown("firewall", withPermissionHint(err), "firewall", "firewall-close", "firewall-note", "tracking",
			markRuleCheck, markRouteCheck)
	}
	f.Firewall, f.Host.FirewallNeedsConntrack = report.Problems, report.NeedsConntrack
	f.tracked, f.marks.markings = report.NeedlessTracking, report.Markings
	f.marks.ofKeepalived, _ = marks.OfKeepalived(f.Config) // Inspect has failed, too
	f.masquerades = report.MayMasquerade || err != nil && f.Host.Conntrack
}

func firewallProblems(kind firewall.Kind) func(*Facts) []Finding {
	return func(f *Facts) (out []Finding) {
		for _, p := range f.Firewall {
			if p.Kind == kind {
				out = append(out, Finding{Object: p.Object, Reason: p.Reason, Fix: p.Fix})
			}
		}
		return out
	}
}

// needlessTracking reports the virtual services for which the kernel makes and removes a tracking entry with each packet.
func needlessTracking(f *Facts) (out []Finding) {
	for _, v := range f.tracked {
		to, program := v.Service.Addr, "iptables"
		if to.Addr().Is6() {
			program = "ip6tables"
		}
		out = append(out, Finding{
			Object: v.Name,
			Reason: "the firewall tracks its packets, which makes forwarding slower, although it would accept them untracked",
			Fix: fmt.Sprintf("%s -t raw -A PREROUTING -d %s -p %s --dport %d -j CT --notrack\n", program, to.Addr(), v.Service.Protocol, to.Port()) +
				"# skip this if a firewall rule limits or counts these connections, or changes their addresses",
		})
	}
	return out
}

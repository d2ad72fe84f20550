package doctor

import "github.com/ipvsd/ipvsd/director/firewall"

var (
	firewallDrops       = firewallProblems(firewall.Closed)
	firewallLosesCloses = firewallProblems(firewall.LostCloses)
	firewallLimits      = firewallProblems(firewall.Limited)
)

func (f *Facts) readFirewall() {
	if f.Config == nil {
		return
	}
	report, err := firewall.Inspect(f.Config, f.PID != 0)
	if err != nil {
		f.unknown("firewall", withPermissionHint(err), "firewall", "firewall-close", "firewall-note")
	}
	f.Firewall, f.Host.FirewallNeedsConntrack = report.Problems, report.NeedsConntrack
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

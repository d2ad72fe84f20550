package doctor

import (
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/marks"
)

const clientsCheck, changesCheck = "clients", "changes"

const handshakeCheck, missingVIPCheck = "handshake", "missing-vip"

// failingChanges repeats why the running director can't give the kernel what the configuration says.
func failingChanges(f *Facts) []Finding {
	if f.kernelError == "" {
		return nil
	}
	x := Finding{Object: "kernel", Reason: f.kernelError, Fix: "fix the cause of this error; the director retries automatically"}
	if f.kernelErrorKind == "snat" {
		x.Object, x.Fix = "snat", "snat needs a kernel with nftables and NAT (modprobe nft_chain_nat); or do without snat, "+
			"and make the director the gateway of the real servers"
	}
	if f.kernelErrorKind == "marks" {
		x.Object, x.Fix = "firewall marks", marks.Cure
	}
	return []Finding{x}
}

// failingClients repeats what the running director has found out about its clients.
func failingClients(f *Facts) (out []Finding) {
	for _, v := range f.running {
		if c := v.ClientsFail; c != nil {
			out = append(out, Finding{Object: v.Label(), Reason: "clients fail: " + c.Reason, Fix: c.Repair})
		}
	}
	return out
}

// missingVIPs repeats which real servers the running director has found to lack the VIP.
func missingVIPs(f *Facts) (out []Finding) {
	for _, v := range f.running {
		for _, r := range v.Reals {
			if r.MissingVIP != "" {
				out = append(out, Finding{
					Object: v.Label() + " " + config.WithoutZeroPort(r.Address),
					Reason: "it answers pings at its own address, but not at the VIP " + r.MissingVIP,
					Fix:    `run "ipvsd realserver setup --vip ` + r.MissingVIP + `" on that server`,
				})
			}
		}
	}
	return out
}

// stuckHandshakes repeats the running director's hints about real servers that have never served.
func stuckHandshakes(f *Facts) (out []Finding) {
	for _, v := range f.running {
		for _, s := range v.StuckHandshakes {
			out = append(out, Finding{Object: v.Label(), Reason: s.Reason, Fix: s.Cure})
		}
	}
	return out
}

package doctor

import (
	"regexp"
	"strings"
)

const clientsCheck, changesCheck = "clients", "changes"

// failingChanges repeats why the running director can't give the kernel what the configuration says.
func failingChanges(f *Facts) []Finding {
	if f.kernelError == "" {
		return nil
	}
	x := Finding{Object: "kernel", Reason: f.kernelError, Fix: "remove that cause; the director tries again by itself"}
	if strings.HasPrefix(f.kernelError, "snat: ") {
		x.Object, x.Fix = "snat", "snat needs a kernel with nftables and NAT (modprobe nft_chain_nat); or do without snat, "+
			"and make the director the gateway of the real servers"
	}
	return []Finding{x}
}

// runDoctor matches the part of a cure that its reader has just followed.
var runDoctor = regexp.MustCompile(`; (run )?"ipvsd doctor"[^.;]*`)

// failingClients repeats what the running director has found out about its clients.
func failingClients(f *Facts) (out []Finding) {
	for _, v := range f.running {
		if c := v.ClientsFail; c != nil {
			out = append(out, Finding{Object: v.Name, Reason: "clients fail: " + c.Reason, Fix: runDoctor.ReplaceAllString(c.Cure, "")})
		}
	}
	return out
}

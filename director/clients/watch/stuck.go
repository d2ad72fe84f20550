package watch

import (
	"cmp"
	"fmt"
	"net/netip"

	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// stuckHandshakes has the hints for each virtual service, by name.
type stuckHandshakes map[string][]status.ClientFailure

// StuckHandshakes returns a hint for each real server of a virtual service that has got clients, but has never served one.
func (w *Watch) StuckHandshakes(virtual string) []status.ClientFailure {
	return (*cmp.Or(w.stuck.Load(), new(stuckHandshakes)))[virtual]
}

func describeStuck(cfg *config.Config, found map[table.Pair]served.Stuck) *stuckHandshakes {
	if len(found) == 0 {
		return nil
	}
	const most = 10 // for each virtual service
	all := stuckHandshakes{}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		for _, r := range v.Reals {
			s, ok := found[table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}]
			if !ok || len(all[v.Name]) == most {
				continue
			}
			cause, cure := stuckCause(cfg, v, r.Real, s.To.Addr())
			reason := fmt.Sprintf("a handshake with %s got stuck on %s, which has served no client yet. %s",
				s.To, cfg.RealNames.Label(r.Addr), cause)
			hint := status.ClientFailure{Since: s.Since, Reals: []string{r.Addr.String()}, Reason: reason, Cure: cure}
			all[v.Name] = append(all[v.Name], hint)
		}
	}
	return &all
}

func stuckCause(cfg *config.Config, v *config.Virtual, r table.Real, vip netip.Addr) (cause, cure string) {
	switch {
	case r.Forward != table.NAT:
		return "If clients hang, that server most likely lacks the VIP; run this command there",
			"ipvsd realserver setup --vip " + vip.String() + MethodFlag(r)
	case v.SNAT.Enabled:
		return "If clients hang, a firewall most likely drops the packets",
			"open the port on that server, and let this director forward to it"
	}
	return "If clients hang, its replies most likely bypass this director",
		`make the director the gateway of that server, as "ipvsd realserver setup -h" shows for nat, or set ` + snatAdvice(cfg, v, vip)
}

// MethodFlag returns the options of `ipvsd realserver setup` for a real server's forwarding method; it is empty for dr.
func MethodFlag(r table.Real) string {
	switch {
	case r.Forward == table.DR:
		return ""
	case r.Tunnel.Type == table.TunnelGUE:
		return fmt.Sprintf(" --method gue --port %d", r.Tunnel.Port)
	case r.Tunnel.Type == table.TunnelGRE:
		return " --method gre"
	}
	return " --method " + r.Forward.String()
}

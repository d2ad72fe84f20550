package config

import (
	"slices"

	"github.com/ipvsd/ipvsd/director/table"
)

// maxRetrying is the number of virtual services that can have retry. Each has a filter that each outgoing packet must pass.
const maxRetrying = 1000

// retry reads the key retry. The filter sees only replies that pass the director, and knows them by their address and port.
// The fallback may have any method, because it leaves no other server to try.
func (b *virtualReader) retry(reals *realReader) bool {
	if !b.raw.Retry || !identified(b.Service) || reals.noMethod {
		return false
	}
	b.retrying++
	const onlyNAT = `only for forward = "nat", because with %q the replies of %s bypass the director; ` +
		`leave it out, and run "ipvsd realserver setup --retry PORTS" on the real servers`
	direct := slices.IndexFunc(b.Reals, func(r Real) bool { return r.Forward != table.NAT })
	switch key := b.Service.ServiceKey; {
	case key.Protocol != 0 && key.Protocol != table.TCP:
		b.fail("retry", "only for tcp, and this service is %s; leave it out", key.Protocol)
	case reals.method != table.NAT && direct < 0 && len(b.Reals) > 0:
		b.fail("retry", `real servers that are added later would get forward = %q; write forward = "nat" in this [[virtual]]`, reals.method)
	case reals.method != table.NAT:
		b.fail("retry", onlyNAT, reals.method, "real servers")
	case direct >= 0:
		b.fail("retry", onlyNAT, b.Reals[direct].Forward, "the real server in "+b.at(b.Reals[direct].Line))
	case len(b.Marked) > 0:
		b.fail("retry", "replies have no firewall mark, so the director can't recognize them; "+
			"leave it out, or remove fwmark")
	case key.Protocol == 0:
		b.fail("retry", `replies have no firewall mark, so the director can't recognize them; leave it out, `+
			`or replace fwmark with an address and its ports, such as "192.0.2.10:80,443"`)
	case key.Addr.Port() == 0:
		b.fail("retry", `with all ports, clients of a port that is always closed would hang; leave it out, `+
			`or list the ports in address, such as "192.0.2.10:80,443"`)
	case b.retrying == maxRetrying+1:
		b.fail("retry", "more than 1,000 addresses and ports have it, and each slows down all outgoing packets; leave it out")
	}
	return true
}

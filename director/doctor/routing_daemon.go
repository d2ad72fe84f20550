package doctor

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
)

const routingCheck = "routing"

// RoutingDaemon is what the routing daemon of this machine reports about the
// addresses of groups with holders = "all".
type RoutingDaemon struct {
	Name     string       // bird or frr; "": neither runs
	Sessions bool         // whether it has a session with a router
	Missing  []netip.Addr // addresses on lo that it doesn't announce
}

func routing(f *Facts) (out []Finding) {
	switch d := f.Routing; {
	case d == nil:
	case d.Name == "":
		out = append(out, Finding{
			Object: "bird, frr", Reason: "neither of them runs here, so routers don't learn that this director has VIPs",
			Fix: "install and start one of them; docs/many-directors.md has examples",
		})
	case !d.Sessions:
		out = append(out, Finding{
			Object: d.Name, Reason: "it has no session with a router, neither BGP nor OSPF",
			Fix: "compare its addresses and AS numbers with those of the router; the log of " + d.Name + " has the error",
		})
	default:
		for _, a := range d.Missing {
			out = append(out, Finding{
				Object: a.String(), Reason: "this director has the VIP on lo, but " + d.Name + " doesn't announce it",
				Fix: "announce the addresses of lo, as the examples in docs/many-directors.md do",
			})
		}
	}
	return out
}

// routedAddresses checks that routers alone bring the packets for the addresses that
// all directors have. In a subnet of the directors, neighbors would ask for them by
// ARP, and every director answers, even one that has been withdrawn.
func routedAddresses(f *Facts) (out []Finding) {
	for _, g := range f.config().Groups {
		for _, addr := range g.VIPs {
			i := slices.IndexFunc(f.Net.Held, func(h vip.Held) bool { return !h.Managed && !h.Loopback && h.Addr.Contains(addr) })
			if g.Holders != config.AllHolders || i < 0 {
				continue
			}
			out = append(out, Finding{
				Object: addr.String(),
				Reason: fmt.Sprintf("it is in the subnet %s of %s, so neighbors find it by ARP instead of the announced routes", f.Net.Held[i].Addr.Masked(), f.Net.Held[i].Interface),
				Fix:    "use an address outside of the directors' subnets as the VIP of group " + g.Name,
			})
		}
	}
	return out
}

// routedAndHeld returns the addresses that a routing daemon must announce now, and whether the configuration needs one.
func (f *Facts) routedAndHeld() (held []netip.Addr, needed bool) {
	for _, g := range f.config().Groups {
		if g.Holders != config.AllHolders {
			continue
		}
		needed = true
		for _, a := range g.VIPs {
			if f.onLoopback(a) {
				held = append(held, a)
			}
		}
	}
	return held, needed
}

// routingDaemon asks BIRD or FRR.
func (f *Facts) routingDaemon(ctx context.Context, held []netip.Addr) {
	if os.Geteuid() != 0 {
		f.unknown("routing daemon", errors.New("BIRD and FRR answer only root"), routingCheck)
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	f.Routing = &RoutingDaemon{}
	if protocols := ask(ctx, "birdc", "show", "protocols"); protocols != "" {
		f.Routing.bird(ctx, protocols, held)
	} else if ask(ctx, "vtysh", "-c", "show daemons") != "" {
		f.Routing.frr(ctx, held)
	}
}

// ask returns the output of a command, or "" if it fails.
func ask(ctx context.Context, command ...string) string {
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).Output()
	if err != nil {
		return ""
	}
	return string(out)
}

func (d *RoutingDaemon) bird(ctx context.Context, protocols string, held []netip.Addr) {
	d.Name = "bird"
	var exported strings.Builder
	established := regexp.MustCompile(`(?m)^(\S+) +(?:BGP|OSPF) .* (?:Established|Running) *$`)
	for _, session := range established.FindAllStringSubmatch(protocols, -1) {
		d.Sessions = true
		exported.WriteString(ask(ctx, "birdc", "show", "route", "export", session[1]))
	}
	for _, a := range held {
		if !strings.Contains(exported.String(), fmt.Sprintf("\n%s/%d ", a, a.BitLen())) {
			d.Missing = append(d.Missing, a)
		}
	}
}

func (d *RoutingDaemon) frr(ctx context.Context, held []netip.Addr) {
	d.Name = "frr"
	established := regexp.MustCompile(`"state":"(?:Established|Full)`)
	for _, c := range []string{"show bgp summary json", "show ip ospf neighbor json", "show ipv6 ospf6 neighbor json"} {
		d.Sessions = d.Sessions || established.MatchString(ask(ctx, "vtysh", "-c", c))
	}
	for _, a := range held {
		bgp, ospf, announced := "show bgp ipv4 unicast %s/32 json", "show ip ospf database external %s self-originate", "Link State ID: %s "
		if a.Is6() {
			bgp, ospf, announced = "show bgp ipv6 unicast %s/128 json", "show ipv6 ospf6 redistribute", " %s/128 "
		}
		if !strings.Contains(ask(ctx, "vtysh", "-c", fmt.Sprintf(bgp, a)), `"advertisedTo"`) &&
			!strings.Contains(ask(ctx, "vtysh", "-c", strings.Replace(ospf, "%s", a.String(), 1)), fmt.Sprintf(announced, a)) {
			d.Missing = append(d.Missing, a)
		}
	}
}

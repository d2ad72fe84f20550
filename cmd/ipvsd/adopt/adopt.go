// Package adopt marks the VIPs that another program has left on this machine, so that a director keeps and moves them.
package adopt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/doctor"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/realserver"
)

// Options are the flags of the command.
type Options struct {
	DryRun   bool
	Check    string   // a step of the switch, which Run then only checks
	OnlyVIPs []string // the interfaces that have no IPv4 address of their own
}

// Run marks the VIPs of the configuration that load returns, or none if that is unsafe. load may give up root's rights.
func Run(ctx context.Context, out io.Writer, load func() (*config.Config, error), o Options) error {
	programs, _ := doctor.ThisMachine.OldPrograms()
	atBoot := realserver.AddressesAtBoot()
	var daemons error
	if o.Check == "kill" || o.Check == "stop" {
		daemons = daemonsOfKeepalived()
	}
	cfg, err := load()
	if err != nil {
		return err
	}
	kernel, err := vip.ReadWithoutDefaults()
	if err != nil {
		return err
	}
	m := machine{cfg: cfg, held: kernel.Held, vips: member.PresentAddresses(cfg, kernel), has: map[netip.Addr]bool{}}
	for _, h := range m.vips {
		m.has[h.Addr.Addr()] = true
	}
	m.unmarked = slices.DeleteFunc(slices.Clone(m.vips), func(h vip.Held) bool { return h.Managed })
	switch o.Check {
	case "kill":
		return errors.Join(m.checkKill(out, programs, o.OnlyVIPs), daemons)
	case "stop":
		return cmp.Or(m.checkStop(), daemons)
	case "start":
		return m.checkStart(ctx)
	case "release":
		return m.checkRelease(ctx, out)
	case "":
	default:
		return errors.New("--check must be kill, stop, start or release")
	}
	if len(m.unmarked) == 0 {
		fmt.Fprintf(out, "nothing changed: this machine has no unmarked VIP of the file (marked: %d)\n", len(m.has))
	} else if err := errors.Join(m.refusals(programs, o.OnlyVIPs)...); err != nil {
		return errors.New("nothing changed:\n  " + strings.ReplaceAll(err.Error(), "\n", "\n  "))
	}
	for _, h := range m.unmarked {
		verb := "marked"
		if o.DryRun {
			verb = "would mark"
		} else if err := kernel.Adopt(h); err != nil {
			return fmt.Errorf("mark %s on %s: %w", h.Addr, h.Interface, err)
		}
		fmt.Fprintf(out, "%s %s on %s\n", verb, h.Addr, h.Interface)
	}
	if len(programs) == 0 {
		if err := m.adoptFirewallMarks(out, o.DryRun); err != nil {
			return err
		}
	}
	for _, w := range member.WantedAddresses(cfg) {
		a := w.Addr.Addr()
		onLoopback := func(h vip.Held) bool { return h.Loopback && h.Addr.Addr() == a }
		if file := atBoot[a]; file != "" && !slices.ContainsFunc(m.held, onLoopback) {
			fmt.Fprintf(out, "warning: %s adds %s at the next boot, and two machines may then have it; remove it from that file\n", file, a)
		}
	}
	return nil
}

// machine is what this machine has of the VIPs of a configuration.
type machine struct {
	cfg            *config.Config
	held           []vip.Held          // all its addresses
	has            map[netip.Addr]bool // its VIPs
	vips, unmarked []vip.Held
}

// refusals returns each reason against the adoption, with its cure.
func (m machine) refusals(programs, onlyVIPs []string) (out []error) {
	add := func(format string, args ...any) { out = append(out, fmt.Errorf(format, args...)) }
	if m.cfg.Director.LeaveAddresses {
		add("this file leaves the VIPs to another program; use a TOML file without manage_addresses = false")
	}
	if len(programs) > 0 {
		add("the old program still runs: %s; end it without its clean-up, as docs/switch.md shows", strings.Join(programs, ", "))
	}
	for _, g := range m.cfg.Groups {
		missing := slices.DeleteFunc(slices.Clone(g.VIPs), func(a netip.Addr) bool { return m.has[a] })
		if len(missing) > 0 && len(missing) < len(g.VIPs) && g.Holders == config.OneHolder {
			add("this machine has only a part of the group %s, and lacks %v; move the rest here first, "+
				"or give it a [[group]] of its own", g.Name, missing)
		}
	}
	c := cmp.Or(m.cfg.Cluster, &config.Cluster{})
	for _, h := range m.unmarked {
		switch a := h.Addr.Addr(); {
		case a == c.Listen.Addr() || slices.ContainsFunc(c.Join, func(j netip.AddrPort) bool { return j.Addr() == a }):
			add("%s is a director's own address in [cluster], which a stop of ipvsd would remove; use another address as the VIP", a)
		case a.Is4() && !m.hasOwnIPv4(h.Interface) && !slices.Contains(onlyVIPs, h.Interface):
			add("%s may be this machine's own address, which a stop of ipvsd would remove: %s has no IPv4 address besides the VIPs; "+
				"if that is intended, add --only-vips %[2]s", a, h.Interface)
		case h.HasPeer:
			add("%s on %s has a peer address, with which ipvsd can't move it; add it again without one", a, h.Interface)
		}
	}
	return out
}

func (m machine) hasOwnIPv4(name string) bool {
	return slices.ContainsFunc(m.held, func(h vip.Held) bool {
		a := h.Addr.Addr()
		return h.Interface == name && a.Is4() && !a.IsLinkLocalUnicast() && !h.Managed && !m.has[a]
	})
}

// Package adopt marks the VIPs that another program has left on this machine, so that a director keeps and moves them.
package adopt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/api"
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
	if o.Check != "" {
		return m.check(ctx, out, o, programs, daemons)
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

// check returns each reason against a step of docs/switch.md, with its cure.
func (m machine) check(ctx context.Context, out io.Writer, o Options, programs []string, daemons error) error {
	switch {
	case o.Check == "kill":
		fmt.Fprintln(out, "these old programs must end before the adoption:", cmp.Or(strings.Join(programs, ", "), "none"))
		return errors.Join(append(m.refusals(nil, o.OnlyVIPs), daemons)...)
	case o.Check == "release" && len(m.vips) == 0:
		return errors.New(`this machine has no VIP; stop ipvsd on the director that has the VIPs; if none has, see "Go back" in docs/switch.md`)
	case o.Check == "release" && hasStandby(ctx):
		return errors.New("ipvsd runs on another director, which would take the VIPs; first stop it there")
	case o.Check == "release":
		for _, h := range m.vips {
			fmt.Fprintln(out, h.Addr, "dev", h.Interface)
		}
		return nil
	case o.Check != "stop" && o.Check != "start":
		return errors.New("--check must be kill, stop, start or release")
	case m.cfg.Cluster == nil:
		return errors.New("the file has no [cluster], so this machine can't be a standby; add that section")
	case len(m.vips) > 0:
		return fmt.Errorf("this machine has the VIP %s; first move all VIPs to the other machine", m.vips[0].Addr)
	case o.Check == "stop":
		return daemons
	}
	return m.standbyFaults(ctx)
}

func hasStandby(ctx context.Context) bool {
	st, _ := api.NewClient(api.DefaultSocket).Status(ctx) // the way back must work without a running director
	return st.Cluster != nil && slices.ContainsFunc(st.Cluster.Members, func(m cluster.Member) bool { return !m.Self && m.State == "alive" })
}

// standbyFaults waits for the director's first results, and returns the problems that are not expected while the old program serves.
func (m machine) standbyFaults(ctx context.Context) (faults error) {
	codes := []string{"kernel_differs", "cannot_take_over", "director_degraded", "not_serving", "real_down", "real_unknown", "hook_failed"}
	var slowest time.Duration // the status doesn't show whether a tracked condition has a result
	for _, t := range m.cfg.Cluster.Tracks {
		slowest = max(slowest, t.Timeout)
	}
	client := api.NewClient(api.DefaultSocket)
	for due := time.Now().Add(slowest + 3*time.Second); ; time.Sleep(200 * time.Millisecond) {
		st, err := client.Status(ctx)
		switch {
		case err != nil:
			return err
		case st.Active:
			return errors.New("ipvsd took the VIPs, because no machine answered for them; repair the old program's active machine")
		case time.Since(due) < 0, !st.Ready && time.Since(due) < time.Minute:
			continue
		}
		for _, p := range append(st.Problems, st.Notices...) {
			if slices.Contains(codes, p.Code) {
				faults = errors.Join(faults, fmt.Errorf(`%s; repair that, or see "Programs that need root" in docs/notices.md`, p.Text))
			}
		}
		return faults
	}
}

// daemonsOfKeepalived names the programs that scripts have left in keepalived's unit. Unlike a check, they keep a socket for long.
func daemonsOfKeepalived() (found error) {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	if dirs = slices.DeleteFunc(dirs, isHarmless); len(dirs) > 0 {
		time.Sleep(5 * time.Second)
	}
	for _, dir := range slices.DeleteFunc(dirs, isHarmless) {
		name, _ := os.ReadFile(dir + "/comm")
		found = errors.Join(found, fmt.Errorf("%s (pid %s) would end with keepalived.service; start it by a unit of its own, "+
			"also in keepalived's scripts", strings.TrimSpace(string(name)), filepath.Base(dir)))
	}
	return found
}

func isHarmless(process string) bool {
	group, _ := os.ReadFile(process + "/cgroup")
	name, _ := os.ReadFile(process + "/comm")
	replaced := strings.HasPrefix(string(name), "keepalived") || strings.HasPrefix(string(name), "ldirectord")
	if replaced || !strings.Contains(string(group), "/keepalived.service") {
		return true
	}
	files, _ := filepath.Glob(process + "/fd/*")
	return !slices.ContainsFunc(files, func(file string) bool {
		target, _ := os.Readlink(file)
		return strings.HasPrefix(target, "socket:")
	})
}

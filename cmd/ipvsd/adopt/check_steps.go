package adopt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/api"
)

// checkKill returns what would prevent the adoption after the old programs have ended.
func (m machine) checkKill(out io.Writer, programs, onlyVIPs []string) error {
	fmt.Fprintln(out, "these old programs must end before the adoption:", cmp.Or(strings.Join(programs, ", "), "none"))
	m.keepalivedTables(out) // for its warnings
	return errors.Join(m.refusals(nil, onlyVIPs)...)
}

// checkStop returns why this machine can't become a standby.
func (m machine) checkStop() error {
	if m.cfg.Cluster == nil {
		return errors.New("the file has no [cluster], so this machine can't be a standby; add that section")
	}
	if len(m.vips) > 0 {
		return fmt.Errorf("this machine has the VIP %s; first move all VIPs to the other machine", m.vips[0].Addr)
	}
	return nil
}

// checkRelease lists the VIPs, unless they can't go back to the old program.
func (m machine) checkRelease(ctx context.Context, out io.Writer) error {
	if len(m.vips) == 0 {
		return errors.New(`this machine has no VIP; stop ipvsd on the director that has the VIPs; if none has, see "Go back" in docs/switch.md`)
	}
	if hasStandby(ctx) {
		return errors.New("ipvsd runs on another director, which would take the VIPs; first stop it there")
	}
	for _, h := range m.vips {
		fmt.Fprintln(out, h.Addr, "dev", h.Interface)
	}
	return nil
}

func hasStandby(ctx context.Context) bool {
	st, _ := api.NewClient(api.DefaultSocket).Status(ctx) // the way back must work without a running director
	return st.Cluster != nil && slices.ContainsFunc(st.Cluster.Members, func(m cluster.Member) bool { return !m.Self && m.State == "alive" })
}

// checkStart waits for the director's first results, and returns the problems that are not expected while the old program serves.
func (m machine) checkStart(ctx context.Context) (faults error) {
	if err := m.checkStop(); err != nil {
		return err
	}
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
	all, _ := procfs.AllProcs()
	if all = slices.DeleteFunc(all, isHarmless); len(all) > 0 {
		time.Sleep(5 * time.Second)
	}
	for _, p := range slices.DeleteFunc(all, isHarmless) {
		name, _ := p.Comm()
		found = errors.Join(found, fmt.Errorf("%s (pid %d) would end with keepalived.service; start it by a unit of its own, "+
			"also in keepalived's scripts", name, p.PID))
	}
	return found
}

func isHarmless(p procfs.Proc) bool {
	groups, _ := p.Cgroups()
	name, _ := p.Comm()
	replaced := strings.HasPrefix(name, "keepalived") || strings.HasPrefix(name, "ldirectord")
	if replaced || !slices.ContainsFunc(groups, func(g procfs.Cgroup) bool { return strings.Contains(g.Path, "/keepalived.service") }) {
		return true
	}
	targets, _ := p.FileDescriptorTargets()
	return !slices.ContainsFunc(targets, func(target string) bool { return strings.HasPrefix(target, "socket:") })
}

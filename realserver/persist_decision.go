package realserver

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const selinuxMode = "/sys/fs/selinux/enforce"

var errOtherNamespace = errors.New("it is in another network namespace than process 1")

// withAskedPersistence applies --persist or --persist=false to the record. It also returns the reason for a new scheme.
func (n *Node) withAskedPersistence(rec Record, more Goal) (_ Record, why string, err error) {
	switch {
	case more.Persist:
		rec.ByDefault = false
		rec.Persist, why, err = Detect(n.Root)
	case more.Temporary && more.covers(rec.Goal):
		rec.Goal.Persist, rec.ByDefault = false, false
	case more.Temporary && rec.Goal.Persist:
		n.notef("the whole setup still returns after a reboot; --persist=false without other flags ends that for all VIPs")
	}
	if rec.Goal.Persist && n.gainsWatcher(rec) {
		rec.NetworkManager = true
	}
	return rec, why, err
}

// covers reports whether a request is about the whole setup, so that --persist=false costs no VIP that it doesn't mean.
func (g Goal) covers(whole Goal) bool {
	if g.empty() {
		return g.Retry == nil
	}
	isUnnamed := func(v VIP) bool { return !g.has(v.Addr) }
	return g.NAT == whole.NAT && !slices.ContainsFunc(whole.VIPs, isUnnamed)
}

// gainsWatcher reports whether setup adds the watcher for NetworkManager. The unit that runs setup at boot doesn't replace itself.
func (n *Node) gainsWatcher(rec Record) bool {
	groups, _ := os.ReadFile("/proc/self/cgroup")
	runsInUnit := strings.Contains(string(groups), "/"+unitName+"\n")
	return n.lacksWatcher(rec) && !runsInUnit && !n.isReadOnly()
}

// lacksWatcher reports whether NetworkManager may remove the VIPs unnoticed. With SELinux the unit stays, because the policy
// may not let systemd run the watcher's script from /etc.
func (n *Node) lacksWatcher(rec Record) bool {
	if rec.NetworkManager || rec.Persist == Networkd {
		return false
	}
	return enabled(n.Root, "NetworkManager.service") && !exists(n.Root, selinuxMode)
}

func (n *Node) isReadOnly() bool {
	return errors.Is(unix.Access(filepath.Join(n.Root, "/etc"), unix.W_OK), unix.EROFS)
}

// planFiles returns the steps after which the files and the watcher fit the record, and the record that lists them.
func (n *Node) planFiles(have State, rec Record) (Record, []Step, error) {
	if rec.Persist == "" {
		return rec, nil, nil
	}
	if !rec.Goal.Persist {
		deletions, err := pending(n.Root, nil, rec)
		return rec, slices.Concat(n.watcherSteps(false), n.standInSteps(), deletions), err
	}
	rec = rec.withShared(have, operatorEntries(n.Root))
	p := n.persistence(have, rec)
	steps, err := pending(n.Root, p.files(), rec)
	return rec.With(rec.Goal, steps), append(steps, n.watcherSteps(p.needsWatcher())...), err
}

// persistByDefault writes the files for a setup that has no --persist. The setup works without them, so after an error,
// a node that had no files still has none.
func (n *Node) persistByDefault(have State, rec Record) (next Record, steps []Step, why string, err error) {
	next = rec
	isFirst := !rec.Goal.Persist
	if isFirst {
		next.Goal.Persist, next.ByDefault = true, true
		next.Persist, why, err = Detect(n.Root)
		next.NetworkManager = next.NetworkManager || n.lacksWatcher(next)
	}
	if err == nil {
		next, steps, err = n.planFiles(have, next)
	}
	if err == nil && (isFirst || len(steps) > 0) {
		err = n.obstacle(have, rec, steps)
	}
	if err == nil {
		err = n.save(rec, next)
	}
	if err != nil {
		return rec, nil, "", err
	}
	if err = n.apply(steps); err == nil {
		return next, steps, why, nil
	}
	err = errors.Unwrap(err) // without the advice for a failed setup
	if isFirst {
		err = errors.Join(err, n.removeFiles(have, next))
	}
	return rec, nil, "", err
}

// obstacle returns the reason why files must not be written unasked, if there is one.
func (n *Node) obstacle(have State, rec Record, steps []Step) error {
	err := have.ask().checkHost()
	if n.DryRun && errors.Is(err, os.ErrPermission) {
		err = nil // show what root would do
	}
	if err != nil {
		return err
	}
	if n.isReadOnly() {
		return errors.New("/etc is read-only")
	}
	for _, s := range steps {
		if s.Op == OpWrite && exists(n.Root, s.File.Path) && !slices.Contains(rec.Files, s.File.Path) {
			return fmt.Errorf("%s belongs to another setup; --persist replaces it", s.File.Path)
		}
	}
	return nil
}

// removeFiles makes a setup temporary again.
func (n *Node) removeFiles(have State, rec Record) error {
	rec.Goal.Persist, rec.ByDefault = false, false
	_, steps, err := n.planFiles(have, rec)
	return errors.Join(err, saveRecord(n.recordPath(), rec), n.apply(steps))
}

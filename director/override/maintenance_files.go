package override

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
)

const (
	maintenanceEvery = time.Second     // between two scans of the directory
	lookupInterval   = time.Minute     // between two DNS lookups of a name, after its first answer
	lookupLimit      = 2 * time.Second // timeout of one DNS lookup
	maintenanceFirst = 3 * time.Second // how long the start waits for the first scan
)

// maintenanceFiles has the path of the file for each real server that the
// maintenance directory names. It is never modified.
type maintenanceFiles map[Key]string

// of returns the path of the file that names a real server, or "".
func (m maintenanceFiles) of(v *config.Virtual, real netip.AddrPort) string {
	for _, k := range fileKeysOf(v, real) {
		if path, ok := m[k]; ok {
			return path
		}
	}
	return ""
}

// fileKeysOf returns the keys of the files that name a real server. Behind a firewall mark it has one weight for all
// ports, so a file for one of them takes it out.
func fileKeysOf(v *config.Virtual, real netip.AddrPort) []Key {
	keys := []Key{{Real: real}, {Real: netip.AddrPortFrom(real.Addr(), 0), AllPorts: true}}
	for _, p := range v.Marked {
		if real.Port() == 0 && p.First == p.Last {
			keys = append(keys, Key{Real: netip.AddrPortFrom(real.Addr(), p.First)})
		}
	}
	return keys
}

// namesMarkedPort reports whether the key of a file names a real server of a firewall mark.
func namesMarkedPort(cfg *config.Config, key Key) bool {
	return slices.ContainsFunc(cfg.Virtuals, func(v config.Virtual) bool {
		isNamed := func(r config.Real) bool { return slices.Contains(fileKeysOf(&v, r.Addr), key) }
		return len(v.Marked) > 0 && slices.ContainsFunc(v.Reals, isNamed)
	})
}

// maintenance scans [director] maintenance_dir. As with ldirectord, a file
// there takes the real server that it is named after out of service on this
// director. The name is an address, address:port, name or name:port, with IPv6
// addresses in brackets. A name is that of a real server, or else a host name. The goroutine of run reads the directory, which may
// hang, and resolves names, which may be slow, so that the director's loop
// never waits for either.
type maintenance struct {
	log    *slog.Logger
	lookup func(ctx context.Context, host string) ([]netip.Addr, error)

	dir     atomic.Pointer[string]
	names   atomic.Pointer[config.RealNames]
	wake    worker.Signal // dir or names have changed
	now     atomic.Pointer[maintenanceFiles]
	changed worker.Signal
	first   chan struct{} // closed after the first scan
}

func newMaintenance(dir string, log *slog.Logger) *maintenance {
	m := &maintenance{
		log:     log,
		wake:    worker.NewSignal(),
		changed: worker.NewSignal(),
		first:   make(chan struct{}),
		lookup: func(ctx context.Context, host string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		},
	}
	m.dir.Store(&dir)
	m.names.Store(new(config.RealNames))
	m.now.Store(&maintenanceFiles{})
	return m
}

// set changes the directory; "" means none.
func (m *maintenance) set(dir string) {
	if dir != *m.dir.Load() {
		m.dir.Store(&dir)
		m.wake.Set()
	}
}

// setNames changes the names of the real servers.
func (m *maintenance) setNames(cfg *config.Config) {
	names := cfg.RealNames
	if cfg.Traits.MaintenanceByHost {
		names = nil
	}
	if !maps.Equal(names, *m.names.Swap(&names)) {
		m.wake.Set()
	}
}

func (m *maintenance) files() maintenanceFiles { return *m.now.Load() }

// waitFirstScan waits for the first scan, but at most maintenanceFirst, so that
// the start gives no traffic to a real server in maintenance.
func (m *maintenance) waitFirstScan(ctx context.Context) {
	if *m.dir.Load() == "" {
		return
	}
	select {
	case <-m.first:
	case <-time.After(maintenanceFirst):
		m.log.Warn("maintenance_dir not read in time, starting without it", "dir", *m.dir.Load())
	case <-ctx.Done():
	}
}

// nameLookup is the DNS lookup of a host name in the directory.
type nameLookup struct {
	addrs []netip.Addr // nil: no DNS server has answered yet; empty: the name does not exist
	asked time.Time
	told  bool // the failed lookup was logged
}

func (m *maintenance) run(ctx context.Context) {
	tick := time.NewTicker(maintenanceEvery)
	defer tick.Stop()
	hosts := map[string]*nameLookup{}
	var names []string
	failed := ""
	for first := true; ctx.Err() == nil; first = false {
		dir := *m.dir.Load()
		got, err := readMaintenance(dir)
		worker.Duty("maintenance_dir").Report(err)
		switch {
		case err == nil:
			names, failed = got, ""
		case err.Error() != failed: // real servers in maintenance stay there
			failed = err.Error()
			m.log.Warn("reading maintenance_dir failed, its last known files stay in effect", "err", err)
		}
		m.publish(maintainedBy(dir, names, *m.names.Load(), hosts)) // addresses don't wait for the names
		m.resolveNames(ctx, names, hosts)
		m.publish(maintainedBy(dir, names, *m.names.Load(), hosts))
		if first {
			close(m.first)
		}
		again := tick.C
		if dir == "" {
			again = nil
		}
		select {
		case <-ctx.Done():
		case <-again:
		case <-m.wake:
		}
	}
}

// resolveNames looks up the host names that are due, all at the same time. If a lookup
// fails, the last addresses stay, unless the name does not exist.
func (m *maintenance) resolveNames(ctx context.Context, names []string, hosts map[string]*nameLookup) {
	limited, cancel := context.WithTimeout(ctx, lookupLimit)
	defer cancel()
	here := map[string]bool{}
	var lookups sync.WaitGroup
	for _, name := range names {
		_, host, ok := fileKey(name)
		if !ok || host == "" || m.names.Load().Find(host) != nil {
			continue
		}
		here[host] = true
		h := hosts[host]
		if h == nil {
			h = &nameLookup{}
			hosts[host] = h
		}
		if h.addrs != nil && time.Since(h.asked) < lookupInterval {
			continue
		}
		h.asked = time.Now()
		lookups.Go(func() {
			addrs, err := m.lookup(limited, host)
			if err == nil {
				h.addrs, h.told = addrs, false
				return
			}
			if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
				h.addrs = []netip.Addr{}
			}
			if !h.told && ctx.Err() == nil {
				h.told = true
				m.log.Warn("file in maintenance_dir names an unknown host", "name", host, "err", err)
			}
		})
	}
	lookups.Wait()
	maps.DeleteFunc(hosts, func(name string, _ *nameLookup) bool { return !here[name] })
}

func (m *maintenance) publish(now maintenanceFiles) {
	if !maps.Equal(now, m.files()) {
		m.now.Store(&now)
		m.changed.Set()
	}
}

// readMaintenance returns the names in the directory. A missing directory
// counts as empty.
func readMaintenance(dir string) ([]string, error) {
	if dir == "" {
		return nil, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, nil
}

// maintainedBy returns the real servers that the file names refer to. It ignores host
// names that are missing in hosts.
func maintainedBy(dir string, names []string, reals config.RealNames, hosts map[string]*nameLookup) maintenanceFiles {
	out := maintenanceFiles{}
	for _, name := range names {
		key, host, ok := fileKey(name)
		path := filepath.Join(dir, name)
		switch h := hosts[host]; {
		case !ok:
		case host == "":
			out[key] = path
		case reals.Find(host) != nil:
			for _, key := range keysFor(reals, name) {
				out[key] = path
			}
		case h != nil:
			for _, a := range h.addrs {
				key.Real = netip.AddrPortFrom(a.Unmap(), key.Real.Port())
				out[key] = path
			}
		}
	}
	return out
}

// fileKey parses a file's name. If it has a host name instead of an address, the key
// lacks the address. ok is false if the name can't refer to a real server, such as that
// of a hidden file or an editor's backup.
func fileKey(name string) (key Key, host string, ok bool) {
	if name == "" || strings.HasPrefix(name, ".") || strings.HasSuffix(name, "~") {
		return key, "", false
	}
	if a, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(name, "["), "]")); err == nil {
		return Key{Real: netip.AddrPortFrom(a.Unmap(), 0), AllPorts: true}, "", true
	}
	if a, err := netip.ParseAddrPort(name); err == nil {
		return Key{Real: netip.AddrPortFrom(a.Addr().Unmap(), a.Port())}, "", true
	}
	host, text, hasPort := strings.Cut(name, ":")
	if !hasPort {
		return Key{AllPorts: true}, host, true
	}
	port, err := strconv.ParseUint(text, 10, 16)
	return Key{Real: netip.AddrPortFrom(netip.Addr{}, uint16(port))}, host, err == nil && host != ""
}

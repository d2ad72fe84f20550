package override

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// server is a real server of one virtual service.
type server struct {
	service, virtual string // as in the status
	addr             netip.AddrPort
	name             string
	hold             *status.Override  // nil: it is not taken out
	others           []status.Override // its holds besides that one
	ports            []string          // of its virtual service, if that has a firewall mark
}

func (s server) String() string {
	return config.RealLabel(s.name, s.addr.String()) + " of " + s.virtual
}

func (s server) isOut() bool { return s.hold != nil }

// isRequested reports whether s is out because of a drain or disable.
func (s server) isRequested() bool {
	return s.isOut() && (s.hold.Wish == string(Drain) || s.hold.Wish == string(Disable))
}

// Follow returns the overrides after a reload of file, and a warning for each real server that was taken out and may get
// clients then. before are the virtual services in the status of the running director. It reads and changes nothing.
//
// A drain or disable passes only to real servers that are new in the file, so it never takes out one that serves.
func (b Set) Follow(before []status.Virtual, file *config.Config) (_ Set, warnings []string) {
	all := b.serversOf(before)
	out := slices.DeleteFunc(slices.Clone(all), func(s server) bool { return s.hold == nil })
	if len(out) == 0 {
		return b, nil
	}
	type place struct {
		service string
		addr    netip.AddrPort
	}
	known := map[place]server{}
	for _, s := range all {
		known[place{s.service, s.addr}] = s
	}
	cfg := b.withReals(file)
	var heirs []Override
	for i, v := range cfg.Virtuals {
		service := v.Service.ServiceKey.String()
		for _, r := range v.Reals {
			pair := table.Pair{Service: v.Service.ServiceKey, Real: r.Addr}
			now := server{service: service, virtual: v.Name, addr: r.Addr, name: cfg.RealNames.Of(r.Addr)}
			old, existed := known[place{service, r.Addr}]
			stays := b.Holds(pair) != nil
			served := existed && !old.isOut()
			if existed && stays || old.isRequested() || served && old.name == now.name {
				continue
			}
			related := slices.DeleteFunc(slices.Clone(out), func(s server) bool {
				return !s.is(now, cfg) || served && s.addr.Addr() == now.addr.Addr()
			})
			var from []server
			if !existed && len(related) > 0 {
				from = predecessors(all, now, v, cfg)
			}
			inherited := b.inherit(from, pair)
			switch {
			case stays || inherited != nil:
				heirs = append(heirs, inherited...)
			case from != nil && !slices.ContainsFunc(from, server.isOut): // it was out only in another virtual service
			case slices.ContainsFunc(related, func(s server) bool { return s.fileCovers(&v, r.Addr, all, cfg) }):
			case len(related) > 0:
				warnings = append(warnings, related[0].warning(now))
			case !existed && r.Origin.Source == "": // it may be one of those, with another name and address
				gone := func(s server) bool { return s.virtual == v.Name && !s.isIn(v, cfg) && !s.isIn(file.Virtuals[i], cfg) }
				if n := slices.IndexFunc(out, gone); n >= 0 {
					warnings = append(warnings, out[n].warning(now))
				}
			}
		}
	}
	b, _ = b.Merge(heirs)
	return b, warnings
}

// serversOf returns the configured real servers of a status, and those that `ipvsd real remove` keeps out of it.
func (b Set) serversOf(virtuals []status.Virtual) (all []server) {
	removed := slices.DeleteFunc(b.Records(), func(m Override) bool { return m.Wish != RemoveReal || !b.inConfig[m.Key] })
	for _, v := range virtuals {
		for _, r := range v.Reals {
			if addr, err := netip.ParseAddrPort(r.Address); err == nil && r.Verdict != "" {
				others := r.Holds[min(1, len(r.Holds)):]
				all = append(all, server{v.Service, v.Name, addr, r.Name, r.Hold, others, v.Ports})
			}
		}
		for _, m := range removed {
			if m.Service.String() == v.Service {
				hold := &status.Override{Wish: string(RemoveReal)}
				all = append(all, server{v.Service, v.Name, m.Real, "", hold, nil, v.Ports})
			}
		}
	}
	return all
}

// is reports whether s is called now in cfg: it has its name or its machine. Two names on one machine are two servers.
func (s server) is(now server, cfg *config.Config) bool {
	if s.name != "" && s.name == now.name {
		return true
	}
	return s.addr.Addr() == now.addr.Addr() && (s.addr == now.addr || s.name == "" || now.name == "" || cfg.RealNames.Find(s.name) == nil)
}

func (s server) isIn(v config.Virtual, cfg *config.Config) bool {
	return slices.ContainsFunc(v.Reals, func(r config.Real) bool { return s.is(server{addr: r.Addr, name: cfg.RealNames.Of(r.Addr)}, cfg) })
}

// fileCovers reports whether the file in maintenance_dir that has taken s out names a real server of cfg.
func (s server) fileCovers(v *config.Virtual, real netip.AddrPort, all []server, cfg *config.Config) bool {
	dir, name := cfg.Director.MaintenanceDir, filepath.Base(s.hold.File)
	if s.hold.File != filepath.Join(dir, name) {
		return false
	}
	_, host, _ := fileKey(name)
	hosts := map[string]*nameLookup{}
	if !slices.ContainsFunc(all, func(o server) bool { return o.name == host }) {
		hosts[host] = &nameLookup{addrs: []netip.Addr{s.addr.Addr()}}
	}
	return maintainedBy(dir, []string{name}, cfg.RealNames, hosts).of(v, real) != ""
}

// predecessors returns what the real server now of v was before: in the same virtual service, or else in those that
// belong to the same [[virtual]].
func predecessors(all []server, now server, v config.Virtual, cfg *config.Config) []server {
	var same, kin []server
	for _, s := range all {
		if !s.is(now, cfg) {
			continue
		}
		if s.service == now.service {
			same = append(same, s)
		}
		named, _ := config.FindVirtuals(cfg, s.virtual) // none if the name has changed
		placed, _ := config.FindVirtuals(cfg, s.service)
		inSameTable := func(o config.Virtual) bool { return o.Line == v.Line }
		sharesPort := func(text string) bool { return v.Overlaps(config.ParsePorts(text)) }
		if slices.ContainsFunc(slices.Concat(named, placed), inSameTable) || slices.ContainsFunc(s.ports, sharesPort) {
			kin = append(kin, s)
		}
	}
	if same != nil {
		return same
	}
	return kin
}

// inherit returns the holds for a new real server, if operators have taken out all that it comes from, and have neither
// enabled nor held it since. They keep their versions, so all directors make the same ones, whenever they load the file.
func (b Set) inherit(from []server, p table.Pair) (heirs []Override) {
	if len(from) == 0 || slices.ContainsFunc(from, func(s server) bool { return !s.isRequested() }) {
		return nil
	}
	key := Key{Service: p.Service, Real: p.Real}
	ended := b.ended[key].Version.Time
	if old := b.records[recordID{key: key}]; old.isTombstone() {
		ended = max(ended, old.Version.Time)
	}
	for _, hold := range append([]status.Override{*from[0].hold}, from[0].others...) {
		version := Version{Time: max(hold.Since.UnixNano(), ended+1), Director: hold.Director}
		var deadline time.Time
		if hold.Deadline != nil {
			deadline = *hold.Deadline
		}
		heir := NewOverride(key, version, Action(hold.Wish), deadline, Holder(hold.By, hold.Keep), hold.Reason)
		outranks := func(m Override) bool {
			return m.By == heir.By && (m.Wish != Release || m.Version.Compare(version) >= 0)
		}
		if b.newestEnable(p).Version.Compare(version) < 0 && !slices.ContainsFunc(b.newestOfHolders(p), outranks) {
			heirs = append(heirs, heir)
		}
	}
	return heirs
}

func (s server) warning(now server) string {
	if s.hold.Wish == status.StateMaintenance {
		const text = "%s is in maintenance, but %s does not apply to %s, which will get clients unless it has its own maintenance file"
		return fmt.Sprintf(text, s, s.hold.File, now)
	}
	return fmt.Sprintf("%s is out of service (%s), but that does not apply to %s, which will get clients", s, s.hold.Wish, now)
}

// follow returns the overrides for a new configuration, and logs those that end.
func (m *Manager) follow(base *config.Config) Set {
	if base.FromFile() == m.base.FromFile() || len(m.causes)+len(m.changes) == 0 { // no reload, or nothing is out
		return m.set
	}
	var before []status.Virtual
	for _, v := range m.set.withReals(m.base).Virtuals {
		virtual := status.Virtual{Name: v.Name, Service: v.Service.ServiceKey.String(), Ports: v.MarkedTexts()}
		for _, real := range v.Reals {
			r := status.Real{Name: m.base.RealNames.Of(real.Addr), Address: real.Addr.String(), Verdict: status.StateUnknown}
			if c, ok := m.causes[table.Pair{Service: v.Service.ServiceKey, Real: real.Addr}]; ok {
				c.Describe(&r)
			}
			virtual.Reals = append(virtual.Reals, r)
		}
		before = append(before, virtual)
	}
	set, warnings := m.set.Follow(before, base)
	for _, w := range warnings {
		m.log.Warn("drain, disable or maintenance does not carry over to the new configuration", "reason", w)
	}
	return set
}

// withAncestors adds to the targets of an enable the real servers from which they have inherited holds in a trial.
// Otherwise a rollback would bring those holds back. An inherited hold has the version of its original.
func (m *Manager) withAncestors(targets []Target) []Target {
	if !m.postponed || m.confirmed == nil {
		return targets
	}
	type origin struct {
		service table.ServiceKey
		version Version
	}
	ancestors := map[origin][]table.Pair{}
	for _, o := range m.set.records {
		if !o.hasHolder() {
			continue
		}
		for _, p := range m.confirmed.covered(o.Key) {
			if at := (origin{p.Service, o.Version}); !m.configured(KeysOf(p)[0]) {
				ancestors[at] = append(ancestors[at], p)
			}
		}
	}
	var wider []Target
	for _, t := range targets {
		for _, p := range t.Pairs {
			for _, h := range m.set.Holds(p) {
				for _, old := range ancestors[origin{p.Service, h.Version}] {
					if !h.Covers(old) && !slices.Contains(t.Pairs, old) {
						t.Keys, t.Pairs = append(slices.Clip(t.Keys), KeysOf(old)[0]), append(slices.Clip(t.Pairs), old)
					}
				}
			}
		}
		wider = append(wider, t)
	}
	return wider
}

package facts

import (
	"cmp"
	"maps"
	"os"
	"slices"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/round/decide"
	"github.com/ipvsd/ipvsd/director/table"
)

// Running is the running configuration with its indexes. It is never modified, so all parts and goroutines can share it.
type Running struct {
	Config   *config.Config
	Virtuals map[table.ServiceKey]config.Virtual
	Names    map[string]string         // of the virtual services, by ServiceKey.String
	Checks   map[table.Pair]checker.ID // the real servers, each with the ID of its check

	Exclusive []*config.Virtual   // those with exclusive = true
	ids       []checker.ID        // the values of Checks in the order of Config, because hashing a table.Pair is slow
	mysql     map[table.Pair]bool // the real servers with a check of that type
}

// With returns the running configuration that replaces r.
func (r Running) With(cfg *config.Config) Running {
	next := Running{
		Config: cfg, Checks: r.Checks, ids: r.ids, mysql: map[table.Pair]bool{},
		Virtuals: make(map[table.ServiceKey]config.Virtual, len(cfg.Virtuals)), Names: make(map[string]string, len(cfg.Virtuals)),
	}
	for i, v := range cfg.Virtuals {
		next.Virtuals[v.Service.ServiceKey], next.Names[v.Service.String()] = v, v.Name
		if v.Exclusive {
			next.Exclusive = append(next.Exclusive, &cfg.Virtuals[i])
		}
		for _, real := range v.Reals {
			if decide.HasMySQLCheck(real) {
				next.mysql[table.Pair{Service: v.Service.ServiceKey, Real: real.Addr}] = true
			}
		}
	}
	if r.Config != nil && SameReals(r.Config, cfg) {
		return next
	}
	next.Checks = decide.ChecksOf(cfg)
	next.ids = make([]checker.ID, 0, len(next.Checks))
	for _, v := range cfg.Virtuals {
		for _, real := range v.Reals {
			next.ids = append(next.ids, next.Checks[table.Pair{Service: v.Service.ServiceKey, Real: real.Addr}])
		}
	}
	return next
}

// configured is a real server of the configuration.
type configured struct {
	virtual *config.Virtual
	real    *config.Real
	id      checker.ID
}

func (c configured) key() table.Pair {
	return table.Pair{Service: c.virtual.Service.ServiceKey, Real: c.real.Addr}
}

// servers yields all real servers.
func (r Running) servers(yield func(configured) bool) {
	ids := r.ids
	for i := range r.Config.Virtuals {
		v := &r.Config.Virtuals[i]
		for j := range v.Reals {
			if !yield(configured{v, &v.Reals[j], ids[j]}) {
				return
			}
		}
		ids = ids[len(v.Reals):]
	}
}

// SameReals reports whether both configurations have the same real servers, in the same order.
func SameReals(a, b *config.Config) bool {
	return slices.EqualFunc(a.Virtuals, b.Virtuals, func(a, b config.Virtual) bool {
		return a.Service.ServiceKey == b.Service.ServiceKey &&
			slices.EqualFunc(a.Reals, b.Reals, func(a, b config.Real) bool { return a.Addr == b.Addr })
	})
}

// ServiceName returns the configured name of a virtual service, or its address
// if it is no longer in the configuration.
func (r Running) ServiceName(key table.ServiceKey) string {
	return cmp.Or(r.Virtuals[key].Name, key.String())
}

// ServiceLabel is like ServiceName, for use in a sentence.
func (r Running) ServiceLabel(key table.ServiceKey) string {
	v := r.Virtuals[key]
	return cmp.Or(v.Label(), key.String())
}

// Where returns the addresses and ports of a virtual service, or its firewall mark if they are unknown.
func (r Running) Where(key table.ServiceKey) string {
	if v, ok := r.Virtuals[key]; ok {
		return v.Where()
	}
	return key.String()
}

// Describe returns the name of a real server or virtual service for use in a
// sentence.
func (r Running) Describe(p table.Pair) string {
	if !p.Real.IsValid() {
		return r.ServiceLabel(p.Service)
	}
	return r.Config.RealNames.Label(p.Real) + " of " + r.ServiceLabel(p.Service)
}

// DirectorName returns this director's name: the one in [cluster], or the host name.
func (r Running) DirectorName() string {
	if r.Config.Cluster != nil {
		return r.Config.Cluster.Name
	}
	name, _ := os.Hostname()
	return name
}

// Neighbors returns all real servers of the virtual services that pairs belong to.
func (r Running) Neighbors(pairs []table.Pair) []table.Pair {
	services := ServicesOf(pairs)
	return slices.DeleteFunc(slices.Collect(maps.Keys(r.Checks)), func(p table.Pair) bool { return !services[p.Service] })
}

func ServicesOf(pairs []table.Pair) map[table.ServiceKey]bool {
	services := map[table.ServiceKey]bool{}
	for _, p := range pairs {
		services[p.Service] = true
	}
	return services
}

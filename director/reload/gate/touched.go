package gate

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/vip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/member"
	"github.com/ipvsd/ipvsd/director/table"
)

// Touched returns the keys of the virtual services whose clients a change may reach, each with the keys of the running
// ones that have these clients. It also reports whether the change concerns who holds the addresses.
func Touched(before, after *config.Config) (services map[string][]string, addresses bool) {
	old, marked := byKey(before), MarkedPortsOf(before)
	services = map[string][]string{}
	for key, v := range byKey(after) {
		if old[key] != nil && len(config.Diff(partFor(before, old[key]), partFor(after, v))) == 0 {
			continue
		}
		for _, was := range marked.predecessors(v, maps.Keys(old)) {
			services[key.String()] = append(services[key.String()], was.String())
		}
	}
	return services, settingsOf(before) != settingsOf(after)
}

func byKey(cfg *config.Config) map[table.ServiceKey]*config.Virtual {
	virtuals := map[table.ServiceKey]*config.Virtual{}
	for i := range cfg.Virtuals {
		virtuals[cfg.Virtuals[i].Service.ServiceKey] = &cfg.Virtuals[i]
	}
	return virtuals
}

// partFor returns the settings that the clients of a virtual service depend on.
func partFor(cfg *config.Config, v *config.Virtual) *config.Config {
	own := *v
	own.Comment, own.Hooks, own.Email = "", config.VirtualHooks{}, nil
	part := &config.Config{Sysctl: cfg.Sysctl, IPVS: cfg.IPVS, Virtuals: []config.Virtual{own}, Cluster: &config.Cluster{}}
	part.VIPs = slices.DeleteFunc(slices.Clone(cfg.VIPs), func(a config.VIP) bool { return !v.MayHaveVIP(a.Address.Addr()) })
	if cfg.Cluster != nil {
		part.Cluster.Interface = cfg.Cluster.Interface
	}
	return part
}

// OnlyServersDiffer reports whether two files have the same virtual services, and differ in nothing but their settings,
// real servers and checks.
func OnlyServersDiffer(a, b *config.Config) bool {
	rest := *b
	rest.Virtuals, rest.RealNames = a.Virtuals, a.RealNames
	have := byKey(a)
	added := func(v config.Virtual) bool { return have[v.Service.ServiceKey] == nil }
	return len(a.Virtuals) == len(b.Virtuals) && !slices.ContainsFunc(b.Virtuals, added) && len(config.Diff(a, &rest)) == 0
}

// KeepsNetwork reports whether a director that holds no address reaches the same machines with both files. They may
// differ in their virtual services and addresses, but an address of both stays on its interface.
func KeepsNetwork(a, b *config.Config) bool {
	interfaces := map[netip.Addr]string{}
	for _, w := range member.WantedAddresses(a) {
		interfaces[w.Addr.Addr()] = w.Interface
	}
	for _, w := range member.WantedAddresses(b) {
		if before, ok := interfaces[w.Addr.Addr()]; ok && before != w.Interface {
			return false
		}
	}
	rest := *b
	rest.Virtuals, rest.RealNames, rest.VIPs, rest.Groups = a.Virtuals, a.RealNames, a.VIPs, a.Groups
	return len(config.Diff(a, &rest)) == 0
}

// KeepsRoutes reports whether the addresses of both files give their holder the same routes and routing rules.
func KeepsRoutes(a, b *config.Config) bool { return maps.Equal(routesOf(a), routesOf(b)) }

func routesOf(cfg *config.Config) map[vip.Want]bool {
	routes := map[vip.Want]bool{}
	for _, w := range member.WantedAddresses(cfg) {
		if !w.Addr.IsSingleIP() || w.Routes != "" || w.Rules != "" {
			routes[vip.Want{Addr: w.Addr.Masked(), Interface: w.Interface, Routes: w.Routes, Rules: w.Rules}] = true
		}
	}
	return routes
}

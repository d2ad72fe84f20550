package sysctl

import (
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// ForSync returns the kernel settings for synchronizing the connections of
// these services, in the order in which to set them. They must be set before
// the daemons start.
//
// The second number of sync_threshold is set to 0. With its default of 50, the
// kernel sends a connection at its 3rd packet, its 53rd and so on. The refresh
// period and the retries below send nothing in between; they can only suppress
// messages. A slow connection then times out on the standby while it is still
// alive on the active director, and a director that comes back receives a
// connection only after up to 50 more packets. With 0, the refresh period
// applies: a connection is sent once it is established, up to 3 more times
// within the next seconds, and then with the first packet after each 10 s. A
// connection that ends within a second costs as many messages as before, a fast
// one far fewer. The first number is used only if somebody sets the refresh
// period to 0.
//
// sloppy_tcp lets a director accept a connection whose start it never saw, such
// as one that is younger than syncd.Delay when a standby takes over. The connection
// reaches the same real server only if the packet determines the real server,
// not a counter: with the schedulers mh, sh and dh, and for persistent clients,
// whose template is synchronized with their first connection. If no service is like
// that, it isn't set, because it would only let a flood of ACKs create connection
// entries. If only some are, it depends on the role and is not in the list: see ByRole.
func ForSync(services []table.Service) []Setting {
	out := []Setting{
		{"net/ipv4/vs/backup_only", "0", "otherwise a director with connection sync doesn't forward client traffic"},
		{"net/ipv4/vs/sync_threshold", "3 0", "otherwise connection sync can miss connections with few packets"},
		{"net/ipv4/vs/sync_refresh_period", "10", "otherwise synced connections can expire on the standby"},
		{"net/ipv4/vs/sync_retries", "3", "connection sync must repeat its messages, because some can get lost"},
		{"net/ipv4/vs/sync_ports", "1", "ipvsd reads connection sync on only one port"},
		{"net/ipv4/vs/sync_version", "1", "ipvsd reads only this version of connection sync"},
		{"net/ipv4/vs/sync_persist_mode", "0", "otherwise connection sync omits the connections of persistent services"},
	}
	for _, s := range sloppy(benefit(services), sloppyReason) {
		if s.Key != sloppyTCP || !dependsOnRole(services) {
			out = append(out, s)
		}
	}
	return out
}

const (
	sloppyTCP    host.Sysctl = "net/ipv4/vs/sloppy_tcp"
	sloppySCTP   host.Sysctl = "net/ipv4/vs/sloppy_sctp"
	sloppyReason             = "otherwise a failover breaks connections that are not synced yet, " +
		"although the scheduler could find their real server by the client's address"
)

// ByRole returns the settings that a director needs only while it is active; package
// transfer sets them. There is one: sloppy_tcp applies to the whole network namespace. During
// a planned takeover, it would send the connections of services without a hash to any real
// server, although the old director is about to say which one is right. It must stay on if
// all directors have an address, and SCTP has no filter against aborts that could replace it.
func ByRole(cfg *config.Config) []Setting {
	var services, shared []table.Service
	for _, v := range cfg.Virtuals {
		services = append(services, v.Service)
		if v.HeldByAll {
			shared = append(shared, v.Service)
		}
	}
	if cfg.Cluster == nil || !cfg.Cluster.Sync.Enabled || !dependsOnRole(services) || slices.ContainsFunc(shared, table.Service.MayBeTCP) {
		return nil
	}
	return []Setting{{sloppyTCP, "1", sloppyReason}}
}

// dependsOnRole reports whether sloppy_tcp helps one service and can harm one. A persistent
// service is both: the template of a new client may not have arrived.
func dependsOnRole(services []table.Service) bool {
	return slices.ContainsFunc(benefit(services), table.Service.MayBeTCP) &&
		slices.ContainsFunc(services, func(s table.Service) bool { return s.MayBeTCP() && (!s.Hashes() || s.Timeout > 0) })
}

func benefit(services []table.Service) []table.Service {
	return slices.DeleteFunc(slices.Clone(services), func(s table.Service) bool { return !s.Hashes() && s.Timeout == 0 })
}

// sloppy returns the settings with which a director accepts connections to these
// services whose start it has not seen.
func sloppy(services []table.Service, reason string) (out []Setting) {
	for _, p := range []table.Protocol{table.TCP, table.SCTP} {
		if slices.ContainsFunc(services, func(s table.Service) bool { return s.Protocol == p || s.FWMark != 0 }) {
			out = append(out, Setting{host.Sysctl("net/ipv4/vs/sloppy_" + p.String()), "1", reason})
		}
	}
	return out
}

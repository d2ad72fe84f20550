package config

import (
	"path"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/checker"
	"github.com/ipvsd/ipvsd/director/table"
)

var mysqlPort = checker.Spec{Type: checker.MySQL}.DefaultPort()

const sshPort = 22

// countingSchedulers choose by the number of connections, and one_packet makes none.
var countingSchedulers = []string{"lc", "wlc", "sed", "nq"}

// warnPitfalls warns about settings that serve clients at first, or only some of them.
func warnPitfalls(r *diagnostics, cfg *Config) {
	if r.refuses() {
		return // invalid values would cause false warnings
	}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		several := len(v.Reals) > 1 || v.Discover != nil
		if v.Service.Flags&table.OnePacket != 0 && several && slices.Contains(countingSchedulers, v.Service.Scheduler) {
			r.warnf(v.Line, `one_packet: it leaves no connections for scheduler %q to count, so one real server gets all packets; `+
				`write scheduler = "wrr"`, v.Service.Scheduler)
		}
		if v.Protocol() != table.UDP && slices.ContainsFunc(v.Reals, hangsUpOnMySQL) {
			r.warnf(v.Line, `check: MariaDB and MySQL count each "connect" check as an error, and block a director after `+
				`max_connect_errors of them; write check = { type = "mysql" }, which needs no login`)
		}
		if v.hidesSSHClients() {
			r.warnf(v.Line, `snat: OpenSSH 9.8 and newer block an address after failed logins, so one user can lock out all others; `+
				`add the directors' source addresses to PerSourcePenaltyExemptList in sshd_config`)
		}
		if v.Service.Timeout > 0 && cfg.Cluster != nil && slices.ContainsFunc(v.Reals, cfg.Cluster.isDirectRealServer) {
			r.warnf(v.Line, `persistence: a real server is a director, too, so a client that connects during a failover can move to `+
				`another server permanently; without persistence, scheduler = "mh" brings it back`)
		}
		for _, real := range v.Reals {
			if v.Service.Family == table.IPv6 && real.Addr.Addr().Is4() && real.Forward == table.Tun && real.Tunnel == (table.Tunnel{}) {
				r.warnf(real.Line, `address: an IPv4 real server takes the tunnelled packets of an IPv6 VIP only with the device sit0, `+
					`which "ipvsd realserver" doesn't set up; write its IPv6 address, or run there: modprobe sit; ip link set sit0 up`)
			}
		}
	}
	if cfg.Cluster != nil {
		warnTrackStoppedByHook(r, cfg.Cluster)
	}
}

func (c *Cluster) isDirectRealServer(r Real) bool {
	return r.Forward != table.NAT && c.includes(r.Addr.Addr())
}

func (v *Virtual) hidesSSHClients() bool {
	if !v.SNAT.Enabled || v.Protocol() == table.UDP {
		return false
	}
	return v.HasTCPPort(sshPort) || slices.ContainsFunc(v.Reals, func(r Real) bool { return r.Addr.Port() == sshPort })
}

func hangsUpOnMySQL(r Real) bool {
	return r.AnyCheck(func(s checker.Spec) bool { return s.Type == checker.Connect && s.Target.Port() == mysqlPort })
}

// warnTrackStoppedByHook warns if a standby stops a program that it must have to take over.
func warnTrackStoppedByHook(r *diagnostics, c *Cluster) {
	words := strings.Split(c.Hooks.Standby, "\x00")
	if !slices.Contains(words, "stop") {
		return
	}
	for _, t := range c.Tracks {
		isTracked := func(word string) bool { return strings.TrimSuffix(path.Base(word), ".service") == t.Process }
		if t.Process != "" && slices.ContainsFunc(words, isTracked) {
			r.warnf(t.Line, "process: the standby hook stops %q, so this tracked condition fails on every standby, "+
				"and none takes over when the program crashes; let it run on all directors, or remove this [[cluster.track]]", t.Process)
		}
	}
}

package snat

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/nft"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const (
	// closedSeconds is how long a closed connection keeps its source port. Linux servers keep their socket for 60 s.
	closedSeconds = 65

	timeoutSysctls = "net/netfilter/nf_conntrack_tcp_timeout_"
)

// heldRules is a copy of the rules that survives the reload of a firewall. Without any rule for NAT, the kernel stops
// translating, and answers the real servers' packets with resets. The copy ends with the process, so the other table stays.
type heldRules struct {
	log    *slog.Logger
	holder interface {
		Hold(...nft.Table) error
		Release()
	}
	procSys string

	rules    []Rule
	timeouts map[host.Sysctl]string // the kernel takes all other timeouts of our connections from these when it gets the table
}

func newHeldRules(log *slog.Logger) heldRules {
	return heldRules{log: log, holder: new(nft.Holder), procSys: host.ProcSys}
}

// keep writes the copy if it is outdated.
func (h *heldRules) keep(rules []Rule) {
	if len(rules) == 0 {
		h.holder.Release()
		h.rules = nil
		return
	}
	timeouts, _ := host.Sysctls(h.procSys, timeoutSysctls+"*") // without them, no timeout is changed
	if slices.Equal(rules, h.rules) && maps.Equal(timeouts, h.timeouts) {
		return
	}
	closed, _ := strconv.Atoi(timeouts[timeoutSysctls+"time_wait"])
	shorten := closed > closedSeconds
	err := h.hold(rules, shorten)
	if shorten && err != nil { // a kernel may lack timeout objects
		err = h.hold(rules, false)
	}
	h.rules, h.timeouts = rules, timeouts
	switch {
	case errors.Is(err, unix.EPERM):
		h.rules = nil // the former process still has its table, so the next call tries again
	case err != nil:
		h.log.Warn("cannot hold the rules for snat, so reloading a firewall can break connections; that needs Linux 5.12", "err", err)
	}
}

func (h *heldRules) hold(rules []Rule, shorten bool) error {
	var tables []nft.Table
	for _, family := range []table.Family{table.IPv4, table.IPv6} {
		ofFamily := func(r Rule) bool { return r.Service.Family == family }
		if slices.ContainsFunc(rules, ofFamily) || slices.ContainsFunc(h.rules, ofFamily) { // a kernel may lack IPv6
			tables = append(tables, heldTableOf(family, rules, shorten))
		}
	}
	return h.holder.Hold(tables...)
}

package firewall

import (
	"strconv"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// TrackingIsFull reports whether the connection tracking table is at its limit. The kernel may still make room in it.
func TrackingIsFull(procSys string) bool {
	number := func(key host.Sysctl) int {
		text, _ := key.Get(procSys) // it is missing without the module
		n, _ := strconv.Atoi(text)
		return n
	}
	limit := number("net/netfilter/nf_conntrack_max")
	ended := limit / 1000 // on a busy machine, some entries have always just ended
	return limit > 0 && number("net/netfilter/nf_conntrack_count") >= limit-ended
}

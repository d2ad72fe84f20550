package sysctl

import (
	"cmp"
	"strconv"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// connReuseMode says when a SYN is scheduled again although its port is in the table (is_new_conn_expected in
// ip_vs_core.c). Any mode but 0 does that after both sides have closed. With dr and tun the director sees only the
// client's FIN, and that is enough in the modes 2 and 3.
//
// If the old connection still has an entry in conntrack, the kernel drops that SYN, and the client waits for a second.
// With net.ipv4.vs.conntrack = 1, those of dr and tun always have one. Before Linux 5.9 (commits f719e3754ee2 and
// 35dfb013149f), the kernel drops it with nat, too.
const connReuseMode host.Sysctl = "net/ipv4/vs/conn_reuse_mode"

var (
	reuseNever   = Setting{connReuseMode, "0", "otherwise, with conntrack before Linux 5.9, a client that reuses a port waits a second"}
	reuseClosed  = Setting{connReuseMode, "1", "otherwise a client that reuses a port can stay on a real server with weight 0"}
	reuseTracked = Setting{connReuseMode, "1", "a reused client port must be scheduled again; with conntrack, mode 3 delays it by 1 s"}
	reuseDirect  = Setting{connReuseMode, "3", "otherwise, with dr or tun, a client that reuses a port can stay on its old real server"}
)

// portReuse returns the setting for reused ports. direct is whether a real server has dr or tun. Only a Keeper sets
// mode 3, because it must end when another program turns conntrack on.
func portReuse(kernel KernelFeatures, direct, kept bool) Setting {
	old := cmp.Or(cmp.Compare(kernel.KernelMajor, 5), cmp.Compare(kernel.KernelMinor, 9)) < 0
	switch {
	case kernel.Conntrack && old:
		return reuseNever
	case kernel.Conntrack && kept:
		return reuseTracked
	case direct && kept:
		return reuseDirect
	}
	return reuseClosed
}

// acceptsReuseMode lets an operator choose mode 2, which has the effect of 3 and which ipvsd never sets.
func acceptsReuseMode(s Setting, value string) bool {
	switch {
	case value == s.Value:
		return true
	case s.Value == "0":
		return false
	case s == reuseTracked, s == reuseDirect:
		return value == "2"
	}
	mode, _ := strconv.Atoi(value)
	return mode > 0
}

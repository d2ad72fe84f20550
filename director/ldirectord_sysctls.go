package director

import (
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// sysctlNotes returns advice for the status of a director with an ldirectord.cf, which sets no sysctls itself.
func sysctlNotes(cfg *config.Config, root string) []string {
	if cfg.Ldirectord == nil {
		return nil
	}
	isOff := func(key host.Sysctl) bool {
		value, _ := key.Get(root) // without IPVS, there is nothing to advise
		return value == "0"
	}
	persistent := slices.ContainsFunc(cfg.Virtuals, func(v config.Virtual) bool { return v.Service.Timeout > 0 })
	if isOff("net/ipv4/vs/expire_nodest_conn") || persistent && isOff("net/ipv4/vs/expire_quiescent_template") {
		return []string{"clients hang on a real server that has died, until you set the sysctls " +
			"net.ipv4.vs.expire_nodest_conn=1 and net.ipv4.vs.expire_quiescent_template=1"}
	}
	return nil
}

package member

import (
	"slices"
	"strconv"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/notify"
)

// RoleHook returns the run of a [cluster.hooks] program for a change of role.
// The program's environment describes the change:
//
//	IPVSD_EVENT and IPVSD_ROLE (active, standby, fault), IPVSD_PREVIOUS,
//	IPVSD_GROUP, IPVSD_NAME, IPVSD_HOLDER, IPVSD_TERM, IPVSD_REASON
func RoleHook(cfg *config.Config, name string, e cluster.RoleChange) notify.HookRun {
	before := string(e.From)
	if e.From == e.To {
		before = "" // the program runs again
	}
	return notify.HookRun{
		Event: string(e.To), Object: hookObject(e.Group), Before: before, State: string(e.To),
		Program: hookProgram(cfg, string(e.To)),
		Env: []string{
			"IPVSD_GROUP=" + e.Group, "IPVSD_ROLE=" + string(e.To), "IPVSD_NAME=" + name, "IPVSD_HOLDER=" + e.Holder,
			"IPVSD_TERM=" + strconv.FormatUint(uint64(e.Term), 10), "IPVSD_REASON=" + e.Reason,
		},
	}
}

// hookProgram returns the program of [cluster.hooks] for an event.
func hookProgram(cfg *config.Config, event string) notify.Program {
	hooks := &cfg.Cluster.Hooks
	command := map[string]string{"active": hooks.Active, "standby": hooks.Standby, "fault": hooks.Fault, "stop": hooks.Stop}[event]
	p := notify.HookProgram(cfg, command, hooks.RetryPolicy)
	p.Required = hooks.Required && event == "active"
	return p
}

// configureHooks applies a new configuration to the hooks that have failed. Those of a removed group no longer matter.
func (m *Member) configureHooks(cfg *config.Config) {
	m.Hooks.SetPrograms(func(run notify.HookRun) notify.Program {
		if !slices.ContainsFunc(cfg.Groups, func(g config.Group) bool { return hookObject(g.Name) == run.Object }) {
			return notify.Program{}
		}
		return hookProgram(cfg, run.Event)
	})
}

func hookObject(group string) string { return "group " + group }

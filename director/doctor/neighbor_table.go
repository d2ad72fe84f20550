package doctor

import (
	"fmt"
	"strings"
)

// smallNeighborTables reports the limits that the director can't raise: with manage = false, or in a network namespace.
func smallNeighborTables(f *Facts) (out []Finding) {
	for _, t := range f.Host.Neighbors {
		settings := t.Settings()
		if len(settings) == 0 {
			continue
		}
		x := Finding{
			Object: settings[0].Key.String(),
			Reason: fmt.Sprintf("is %d, but %d real servers are in this machine's subnets: when the neighbor table is full, "+
				"healthy servers fail their checks with a timeout", t.Hard, t.Servers),
		}
		var commands []string
		for _, s := range settings {
			commands = append(commands, s.String())
			if have, known := f.Sysctls[s.Key]; known {
				x.Actions = append(x.Actions, Action{SetSysctl, string(s.Key), have, s.Value})
			}
		}
		if len(x.Actions) == 0 {
			x.Fix = "# on the host, outside of this container or network namespace\n" + strings.Join(commands, "\n")
		}
		out = append(out, x)
	}
	return out
}

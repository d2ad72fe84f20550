package doctor

import (
	"cmp"
	"fmt"
	"slices"
)

// ClusterManagerRuns reports whether heartbeat or Pacemaker runs on the machine. Unlike keepalived, they start and stop daemons.
func (s Sources) ClusterManagerRuns() bool {
	return slices.ContainsFunc(s.runningAddressManagers(), func(p Process) bool { return p.Name != "keepalived" })
}

// AddressManagerRuns reports whether heartbeat, Pacemaker or keepalived may move addresses to the machine.
func (s Sources) AddressManagerRuns() bool { return len(s.runningAddressManagers()) > 0 }

func (s Sources) runningAddressManagers() []Process {
	var f Facts
	s.processes(&f)
	return slices.DeleteFunc(f.Processes, func(p Process) bool { return addressManagers[p.Name] == "" || !p.movesAddresses() })
}

// OldPrograms names the running programs that a director replaces, and reports whether one of them writes the IPVS table.
func (s Sources) OldPrograms() (names []string, balances bool) {
	var f Facts
	if s.processes(&f); f.dropIn {
		names, balances = []string{"ipvsd as ldirectord"}, true
	}
	f.keepalived = s.keepalived(f.Processes)
	for _, p := range f.Processes {
		writes := (p.Name == "ldirectord" || p.Name == "keepalived") && f.writesTable(p)
		if writes || addressManagers[p.Name] != "" && p.movesAddresses() {
			names = append(names, fmt.Sprintf("%s (pid %d)", cmp.Or(addressManagers[p.Name], p.Name), p.PID))
		}
		balances = balances || writes
	}
	return names, balances
}

package status

// Part selects a part of the status, for commands whose cost must not grow with the farm.
// Such a status always has PID, Config and Kernel, and no problems. It may have more than was selected.
type Part struct {
	// Reals are names or addresses as in `ipvsd drain`. Each selects all real servers on its machine.
	// Their virtual services have only Name, Service and these real servers.
	Reals []string

	// Virtuals are names as in --virtual. They select virtual services in the same form, but no real server.
	Virtuals []string

	// Director selects Addresses and Cluster.
	Director bool
}

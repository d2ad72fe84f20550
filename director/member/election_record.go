package member

import (
	"os"
	"strings"
	"sync"

	"github.com/ipvsd/ipvsd/cluster/core"
)

// electionRecord is what the election keeps over a restart. It is a part of the addressRecord, so that an earlier release
// that runs in between removes it.
type electionRecord struct {
	Boot string `json:"boot"` // after a reboot, or from a backup, the record says nothing
	core.Memory
}

// machineBoot returns the kernel's boot ID, or "" if it can't be read.
var machineBoot = sync.OnceValue(func() string {
	id, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(id))
})

func earlierElection(stateDir string) core.Memory {
	record, _ := readAddressRecord(stateDir) // a damaged one counts as none
	if machineBoot() == "" || record.Election.Boot != machineBoot() {
		return core.Memory{}
	}
	return record.Election.Memory
}

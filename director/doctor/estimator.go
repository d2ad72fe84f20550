package doctor

import (
	"fmt"
	"os"
	"strings"
)

// threadedEstimator is the first kernel whose estimator works in small steps. Before it, one timer sums the counters
// of each real server for each possible processor (estimation_timer in ip_vs_est.c).
var threadedEstimator = version{6, 2}

// manySums is a tenth of the sums that stall a processor for longer than the other directors wait; see docs/performance.md.
const manySums = 250_000

func slowEstimator(f *Facts) []Finding {
	if !f.version().before(threadedEstimator) || f.Sysctls["net/ipv4/vs/run_estimation"] == "0" {
		return nil
	}
	reals := 0
	for _, v := range f.config().Virtuals {
		reals += len(v.Reals)
	}
	if reals*f.possibleCPUs < manySums {
		return nil
	}
	fix := fmt.Sprintf("boot Linux %s or newer", threadedEstimator)
	if f.presentCPUs > 0 && reals*f.presentCPUs < manySums {
		fix += fmt.Sprintf(", or add nr_cpus=%d to the kernel's command line if this machine needs no more CPUs", f.presentCPUs)
	}
	return []Finding{{
		Object: f.Release,
		Reason: fmt.Sprintf("every 2 s, this kernel's estimator sums the counters of %d real servers for %d possible CPUs; "+
			"one CPU handles no packets meanwhile", reals, f.possibleCPUs),
		Fix: fix,
	}}
}

// readCPUs returns the size of one of the kernel's sets of processors, or 0 without sysfs.
func readCPUs(set string) int {
	list, _ := os.ReadFile("/sys/devices/system/cpu/" + set)
	return countCPUs(string(list))
}

// countCPUs counts a list such as "0-3,8".
func countCPUs(list string) (n int) {
	for part := range strings.SplitSeq(list, ",") {
		var first, last int
		if found, _ := fmt.Sscanf(part, "%d-%d", &first, &last); found > 0 {
			n += max(last-first, 0) + 1
		}
	}
	return n
}

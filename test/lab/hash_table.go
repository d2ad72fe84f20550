package lab

import (
	"os"
	"os/exec"
	"strings"
)

// EnlargeHashTable gives IPVS the 2^20 buckets that ipvsd's package sets. It loads the modules again, so call it before
// any host uses IPVS, and not in a contained test.
func EnlargeHashTable(t T) {
	t.Helper()
	if !Inside() {
		t.Fatalf("lab: not inside the lab: TestMain must call lab.Main")
	}
	bits, err := os.ReadFile("/sys/module/ip_vs/parameters/conn_tab_bits")
	if err != nil {
		t.Fatalf("lab: %v", err)
	}
	if strings.TrimSpace(string(bits)) == "20" {
		return
	}
	const script = `schedulers=$(grep -o '^ip_vs_[a-z_]*' /proc/modules)
		rmmod $schedulers ip_vs; modprobe ip_vs conn_tab_bits=20; modprobe -a $schedulers`
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("lab: load ip_vs again: %v: %s", err, out)
	}
}

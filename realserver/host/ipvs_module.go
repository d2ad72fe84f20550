package host

import (
	"context"
	"os"
	"strings"
)

// ipvsTableSize gives the kernel's hash table of connections 2^20 buckets, like deploy/modprobe.conf. Most kernels have 4,096.
const ipvsTableSize = "conn_tab_bits=20"

// sizeIPVS loads the module ip_vs with ipvsTableSize, unless it is loaded or the operator has chosen a size. The size
// can't be changed afterwards. After an error, the caller's modprobe reports the cause.
func sizeIPVS(ctx context.Context) {
	if _, err := os.Stat("/proc/thread-self/net/ip_vs"); err == nil {
		return
	}
	// The plan has the options from modprobe.d and from the kernel's command line.
	plan, err := modprobe(ctx, "--show-depends", "ip_vs")
	if err == nil && !strings.Contains(strings.ReplaceAll(plan, "-", "_"), "conn_tab_bits=") {
		_, _ = modprobe(ctx, "ip_vs", ipvsTableSize)
	}
}

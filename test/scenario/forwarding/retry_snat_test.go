package forwarding

import (
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// With conntrack, the kernel may drop the repeated SYN once more. wantRefused doesn't wait that long.
func TestRetryWithSNAT(t *testing.T) {
	f := farm.New(t, 2)
	f.StartWebs()[0].Close()
	f.StartReady(retryFile(unchecked + withRetry + "snat = true\n"))
	wantRefused(t, "with snat", f.Client, 0)
}

package lab_test

import (
	"os"
	"testing"

	"github.com/ipvsd/ipvsd/test/lab"
)

// The lab plays a machine with IPVS. Without namespaces, it is like a container.
func TestPreferThisKernel(t *testing.T) {
	t.Setenv("IPVSD_LAB_INSIDE", "")
	for _, c := range []struct{ namespaces, want string }{{"0", ""}, {"10000", "direct"}} {
		t.Setenv("IPVSD_LAB_WAY", "")
		if err := os.WriteFile("/proc/sys/user/max_net_namespaces", []byte(c.namespaces), 0); err != nil {
			t.Fatal(err)
		}
		lab.PreferThisKernel(t.Context())
		if got := os.Getenv("IPVSD_LAB_WAY"); got != c.want {
			t.Errorf("with %s namespaces, the way is %q, want %q", c.namespaces, got, c.want)
		}
	}
}

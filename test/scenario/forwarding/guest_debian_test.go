//go:build debiankernel

package forwarding

import (
	"os/exec"
	"testing"
)

// Scripts in the virtual machine need awk, whichever one this machine has.
func TestDebianHasAwk(t *testing.T) {
	out, err := exec.Command("awk", "BEGIN { printf 6 * 7 }").CombinedOutput()
	if err != nil || string(out) != "42" {
		t.Errorf("awk printed %q: %v", out, err)
	}
}

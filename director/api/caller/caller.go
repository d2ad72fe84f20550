// Package caller says whether a request on the control socket comes from a program that the director itself runs.
package caller

import (
	"context"
	"fmt"
	"os"
	"strings"
)

type pidKey struct{}

// With returns a context for the requests of a process.
func With(ctx context.Context, pid int) context.Context { return context.WithValue(ctx, pidKey{}, pid) }

// IsOwn reports whether the request comes from a hook, or from a program that a hook has started.
func IsOwn(ctx context.Context) bool {
	pid, _ := ctx.Value(pidKey{}).(int)
	for pid > 0 {
		if pid = parentOf(pid); pid == os.Getpid() {
			return true
		}
	}
	return false
}

// parentOf returns 0 for a process without a parent, and for one that is gone or hidden.
func parentOf(pid int) (parent int) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, value, _ := strings.Cut(string(status), "\nPPid:")
	_, _ = fmt.Sscan(value, &parent)
	return parent
}

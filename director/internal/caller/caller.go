// Package caller says whether a request on the control socket comes from a program that the director itself runs.
package caller

import (
	"context"

	"golang.org/x/sys/unix"
)

type pidKey struct{}

// With returns a context for the requests of a process.
func With(ctx context.Context, pid int) context.Context { return context.WithValue(ctx, pidKey{}, pid) }

// IsOwn reports whether the request comes from a hook, or from a program that a hook has started.
// Each hook leads a session, so the leader of the caller's session is then a child of this process.
func IsOwn(ctx context.Context) bool {
	pid, known := ctx.Value(pidKey{}).(int)
	if !known {
		return false
	}
	leader, err := unix.Getsid(pid)
	if err != nil {
		return false
	}
	const onlyAsk = unix.WEXITED | unix.WNOHANG | unix.WNOWAIT
	return unix.Waitid(unix.P_PID, leader, new(unix.Siginfo), onlyAsk, nil) == nil // it fails for others than children
}

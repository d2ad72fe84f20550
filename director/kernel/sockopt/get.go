// Package sockopt reads socket options whose buffer also holds the question, as those of iptables-legacy and IPVS do.
package sockopt

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// Get is getsockopt(2). It needs unsafe, because the functions of package unix pass only empty buffers.
func Get(socket, level, option int, b []byte) error {
	length := uint32(len(b))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(socket), uintptr(level), uintptr(option),
		uintptr(unsafe.Pointer(&b[0])), uintptr(unsafe.Pointer(&length)), 0)
	if errno != 0 {
		return errno
	}
	return nil
}

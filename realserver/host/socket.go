package host

import (
	"encoding/binary"
	"io"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ReceiveFrom receives a packet without waiting for one. The address is one of
// unix.RawSockaddr….
//
// Deprecated: use unix.Recvfrom.
func ReceiveFrom[Address any](socket uintptr, packet []byte, from *Address) (int, error) {
	size := uint32(unsafe.Sizeof(*from))
	n, _, errno := unix.Syscall6(unix.SYS_RECVFROM, socket, uintptr(unsafe.Pointer(unsafe.SliceData(packet))), uintptr(len(packet)),
		unix.MSG_DONTWAIT, uintptr(unsafe.Pointer(from)), uintptr(unsafe.Pointer(&size)))
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}

// SendTo sends a packet. If the socket's buffer is full, it returns EAGAIN.
//
// Deprecated: use unix.Sendto.
func SendTo[Address any](socket uintptr, packet []byte, to *Address) error {
	_, _, errno := unix.Syscall6(unix.SYS_SENDTO, socket, uintptr(unsafe.Pointer(unsafe.SliceData(packet))), uintptr(len(packet)),
		unix.MSG_DONTWAIT, uintptr(unsafe.Pointer(to)), unsafe.Sizeof(*to))
	if errno != 0 {
		return errno
	}
	return nil
}

// NetworkOrder converts a port between the byte orders of this machine and of the network.
func NetworkOrder(port uint16) uint16 {
	var b [2]byte
	binary.NativeEndian.PutUint16(b[:], port)
	return binary.BigEndian.Uint16(b[:])
}

// Random reads from getrandom(2).
//
// Deprecated: use crypto/rand.
type Random struct{ io.Reader }

func (Random) Read(b []byte) (int, error) {
	n, err := unix.Getrandom(b, 0)
	return max(n, 0), err
}

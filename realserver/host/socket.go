package host

import (
	"encoding/binary"
)

// NetworkOrder converts a port between the byte orders of this machine and of the network.
func NetworkOrder(port uint16) uint16 {
	var b [2]byte
	binary.NativeEndian.PutUint16(b[:], port)
	return binary.BigEndian.Uint16(b[:])
}

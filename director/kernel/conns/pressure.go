package conns

import (
	"github.com/ipvsd/ipvsd/realserver/host"
)

// EntryBytes is the memory of one entry on a 64-bit machine.
const EntryBytes = 320

// Pressure is what the director does to keep the table from taking all memory.
type Pressure int

// The levels of pressure.
const (
	Normal  Pressure = iota
	Crowded          // only a SYN makes a TCP connection: sloppy_tcp and sloppy_sctp are off
	Full             // the kernel drops the first packet of each new connection, and no connections are received
)

// The level is kept in these sysctls, so that other processes know it, and the next director after a crash.
// DropPacket = 3 makes the kernel drop one of DropRate packets that would begin a connection. So a rate of 1 is of
// no use to an operator, and by itself it has no effect.
const (
	DropRate   host.Sysctl = "net/ipv4/vs/am_droprate"
	DropPacket host.Sysctl = "net/ipv4/vs/drop_packet"
)

// ReadPressure returns the current level; root is /proc/sys.
func ReadPressure(root string) Pressure {
	if rate, _ := DropRate.Get(root); rate != "1" {
		return Normal
	}
	if mode, _ := DropPacket.Get(root); mode != "3" {
		return Crowded
	}
	return Full
}

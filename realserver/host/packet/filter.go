package packet

import (
	"slices"

	"golang.org/x/net/bpf"

	"golang.org/x/sys/unix"
)

// Filter is a program for a socket, or a part of one.
type Filter []bpf.Instruction

// snapLength covers Ethernet, the longest tunnel over IPv6, and the IPv6 and TCP headers in it.
const snapLength = 14 + 60 + 40 + 20

// The ends of a filter.
var (
	Accept = bpf.RetConstant{Val: snapLength}
	Reject = bpf.RetConstant{}
)

// Unless runs a part of a filter unless the last value that was loaded passes a test.
func Unless(test bpf.JumpTest, value uint32, part Filter) Filter {
	return slices.Concat(Filter{bpf.JumpIf{Cond: test, Val: value, SkipTrue: uint8(len(part))}}, part)
}

// Require rejects a packet unless the last value that was loaded passes a test.
func Require(test bpf.JumpTest, value uint32) Filter {
	return Unless(test, value, Filter{Reject})
}

// LoadProtocol begins a filter for one of IPVersions. It loads the transport protocol, and rejects later fragments.
func LoadProtocol(version uint16) Filter {
	if version == unix.ETH_P_IPV6 {
		return Filter{bpf.LoadConstant{Dst: bpf.RegX, Val: 40}, bpf.LoadAbsolute{Off: 6, Size: 1}}
	}
	return slices.Concat(
		Filter{bpf.LoadAbsolute{Off: 6, Size: 2}}, Require(bpf.JumpBitsNotSet, fragmentOffset),
		Filter{bpf.LoadMemShift{}, bpf.LoadAbsolute{Off: 9, Size: 1}},
	)
}

// These load fields of a TCP header, after LoadProtocol.
var (
	LoadPorts = bpf.LoadIndirect{Size: 4}
	LoadSeq   = bpf.LoadIndirect{Off: 4, Size: 4}
	LoadFlags = bpf.LoadIndirect{Off: 13, Size: 1}

	// LoadHeaderSize counts in bytes, and includes the options.
	LoadHeaderSize = Filter{
		bpf.LoadIndirect{Off: 12, Size: 1}, bpf.ALUOpConstant{Op: bpf.ALUOpShiftRight, Val: 4}, bpf.ALUOpConstant{Op: bpf.ALUOpMul, Val: 4},
	}
)

// LoadTCPFlags begins a filter for one of IPVersions that rejects all but TCP.
func LoadTCPFlags(version uint16) Filter {
	return slices.Concat(LoadProtocol(version), Require(bpf.JumpEqual, unix.IPPROTO_TCP), Filter{LoadFlags})
}

// FromOtherMachines ends a filter. It accepts what other machines have sent to this one.
var FromOtherMachines = slices.Concat(
	Filter{bpf.LoadExtension{Num: bpf.ExtType}}, Require(bpf.JumpEqual, unix.PACKET_HOST),
	Filter{bpf.LoadExtension{Num: bpf.ExtLinkLayerType}}, Require(bpf.JumpNotEqual, unix.ARPHRD_LOOPBACK),
	Filter{Accept},
)

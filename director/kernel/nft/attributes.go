package nft

import (
	"encoding/binary"
	"iter"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Attrs is a list of netlink attributes as the kernel sends it. A missing attribute
// reads as nil, "" or 0.
type Attrs []byte

// All returns the type and the value of each attribute.
func (a Attrs) All() iter.Seq2[int, Attrs] {
	return func(yield func(int, Attrs) bool) {
		for rest := a; len(rest) >= unix.SizeofNlAttr; {
			size, kind := int(binary.NativeEndian.Uint16(rest)), binary.NativeEndian.Uint16(rest[2:])&nl.NLA_TYPE_MASK
			if size < unix.SizeofNlAttr || size > len(rest) || !yield(int(kind), rest[unix.SizeofNlAttr:size]) {
				return
			}
			rest = rest[min((size+3)&^3, len(rest)):]
		}
	}
}

// Get returns the value of an attribute.
func (a Attrs) Get(kind int) Attrs {
	for k, value := range a.All() {
		if k == kind {
			return value
		}
	}
	return nil
}

// Text returns the value of an attribute that is a string.
func (a Attrs) Text(kind int) string { return unix.ByteSliceToString(a.Get(kind)) }

// Number returns the value of an attribute that is a number of 32 bits.
func (a Attrs) Number(kind int) uint32 {
	if b := a.Get(kind); len(b) == 4 {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

// Nested returns an attribute that contains others.
func Nested(kind int, attrs ...*nl.RtAttr) *nl.RtAttr {
	out := nl.NewRtAttr(kind|unix.NLA_F_NESTED, nil)
	for _, a := range attrs {
		out.AddChild(a)
	}
	return out
}

// Number returns an attribute with a number.
func Number(kind int, v uint32) *nl.RtAttr { return nl.NewRtAttr(kind, nl.BEUint32Attr(v)) }

// Text returns an attribute with a string.
func Text(kind int, s string) *nl.RtAttr { return nl.NewRtAttr(kind, nl.ZeroTerminated(s)) }

// Data returns an attribute with the content of a register.
func Data(kind int, value []byte) *nl.RtAttr {
	return Nested(kind, nl.NewRtAttr(unix.NFTA_DATA_VALUE, value))
}

package host

import (
	"encoding/binary"
	"maps"
	"testing"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

func TestLinksRequestOmitsVirtualFunctions(t *testing.T) {
	attributes := maps.Collect(Attributes(linksRequest().Serialize()[unix.NLMSG_HDRLEN+unix.SizeofIfInfomsg:]))
	if got := binary.NativeEndian.Uint32(attributes[unix.IFLA_EXT_MASK]); got&nl.RTEXT_FILTER_VF != 0 {
		t.Errorf("the filter is %#x, want it without RTEXT_FILTER_VF", got)
	}
}

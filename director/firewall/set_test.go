package firewall

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/internal/nft"
)

func setElement(key byte, flags uint32) *nl.RtAttr {
	return nft.Nested(unix.NFTA_LIST_ELEM,
		nft.Nested(unix.NFTA_SET_ELEM_KEY, nl.NewRtAttr(unix.NFTA_DATA_VALUE, []byte{key})), nft.Number(unix.NFTA_SET_ELEM_FLAGS, flags))
}

func elementList(elements ...*nl.RtAttr) []byte {
	return nft.Nested(unix.NFTA_SET_ELEM_LIST_ELEMENTS, elements...).Serialize()
}

// FuzzSetElements: whatever the kernel lists, find returns only an element that can stand for the key.
func FuzzSetElements(f *testing.F) {
	f.Add(elementList(setElement(1, 0), setElement(5, unix.NFT_SET_ELEM_INTERVAL_END)), []byte{3}, true)
	f.Add(elementList(setElement(1, 0)), []byte{1}, false)
	f.Fuzz(func(t *testing.T, list, key []byte, intervals bool) {
		s := newSet(len(key), intervals, []nft.Message{{Attrs: list}})
		if s == nil {
			return
		}
		if e := s.find(key); e != nil {
			order := bytes.Compare(value(e, unix.NFTA_SET_ELEM_KEY), key)
			isEnd := e.Number(unix.NFTA_SET_ELEM_FLAGS)&unix.NFT_SET_ELEM_INTERVAL_END != 0
			if isEnd || order > 0 || (order < 0 && !intervals) {
				t.Errorf("found %x for %x", e, key)
			}
		}
	})
}

// FuzzSetIntervals compares find with the ranges themselves. They may touch, and the kernel lists them in any order.
func FuzzSetIntervals(f *testing.F) {
	f.Add([]byte{0, 3, 3, 9, 20, 21, 250}, uint64(1))
	f.Fuzz(func(t *testing.T, bounds []byte, order uint64) {
		bounds = slices.Sorted(slices.Values(bounds[:min(len(bounds), 32)]))
		var elements []*nl.RtAttr
		var member [256]bool
		for pair := range slices.Chunk(bounds, 2) {
			end := len(member) // the last range may have no end
			if len(pair) == 2 {
				end = int(pair[1])
			}
			if end == int(pair[0]) {
				continue
			}
			elements = append(elements, setElement(pair[0], 0))
			if end < len(member) {
				elements = append(elements, setElement(byte(end), unix.NFT_SET_ELEM_INTERVAL_END))
			}
			for key := int(pair[0]); key < end; key++ {
				member[key] = true
			}
		}
		rand.New(rand.NewPCG(order, 0)).Shuffle(len(elements), func(i, j int) { elements[i], elements[j] = elements[j], elements[i] })
		s := newSet(1, true, []nft.Message{{Attrs: elementList(elements...)}})
		for key, want := range member {
			if got := s.find([]byte{byte(key)}) != nil; got != want {
				t.Fatalf("ranges %v: %d is found: %t", bounds, key, got)
			}
		}
	})
}

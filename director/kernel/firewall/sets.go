package firewall

import (
	"errors"
	"sync"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/kernel/nft"
)

// set is a set or a map of nftables. The kernel looks up each key, so the size of a blocklist doesn't matter.
type set struct {
	table     *filterTable
	name      string
	keyLength int
	found     map[string]nft.Attrs // by key
	catchAll  nft.Attrs            // the element for all other keys, or nil
}

// readSet returns nil if the content is unknown or changes by itself.
func (r *tableReader) readSet(name string) *set {
	found, err := nft.Get(r.table.family, unix.NFT_MSG_GETSET, 0, nft.Text(unix.NFTA_SET_TABLE, r.table.name), nft.Text(unix.NFTA_SET_NAME, name))
	if err != nil || len(found) != 1 {
		return nil
	}
	flags, kind := found[0].Number(unix.NFTA_SET_FLAGS), found[0].Number(unix.NFTA_SET_KEY_TYPE)
	large := flags&unix.NFT_SET_ANONYMOUS == 0 && (kind == typeIPv4 || kind == typeIPv6)
	if flags&(unix.NFT_SET_TIMEOUT|unix.NFT_SET_EVAL) != 0 || large && r.ruleset.quick {
		return nil
	}
	s := &set{table: r.table, name: name, keyLength: int(found[0].Number(unix.NFTA_SET_KEY_LEN)), found: map[string]nft.Attrs{}}
	s.catchAll, _ = s.get(nft.Number(unix.NFTA_SET_ELEM_FLAGS, elementCatchAll)) // most sets have none
	return s
}

// find returns the element for a key, or nil. For a key in a range, that is the range's first element.
func (s *set) find(key []byte) (element nft.Attrs, known bool) {
	if element, ok := s.found[string(key)]; ok {
		return element, true
	}
	element, err := s.get(nft.Data(unix.NFTA_SET_ELEM_KEY, key))
	if errors.Is(err, unix.ENOENT) {
		element = s.catchAll
	} else if err != nil {
		return nil, false
	}
	s.found[string(key)] = element
	return element, true
}

// get is like "nft get element".
func (s *set) get(which *nl.RtAttr) (nft.Attrs, error) {
	answers, err := nft.Get(s.table.family, unix.NFT_MSG_GETSETELEM, unix.NLM_F_ACK,
		nft.Text(unix.NFTA_SET_ELEM_LIST_TABLE, s.table.name), nft.Text(unix.NFTA_SET_ELEM_LIST_SET, s.name),
		nft.Nested(unix.NFTA_SET_ELEM_LIST_ELEMENTS, nft.Nested(unix.NFTA_LIST_ELEM, which)))
	if err != nil || len(answers) == 0 {
		return nil, err
	}
	return answers[0].Get(unix.NFTA_SET_ELEM_LIST_ELEMENTS).Get(unix.NFTA_LIST_ELEM), nil
}

func (r *tableReader) lookup(a nft.Attrs) step {
	name, dreg := a.Text(unix.NFTA_LOOKUP_SET), a.Get(unix.NFTA_LOOKUP_DREG)
	if r.sets[name] == nil {
		r.sets[name] = sync.OnceValue(func() *set { return r.readSet(name) })
	}
	verdicts := dreg != nil && register(dreg) == 0
	if dreg != nil && !verdicts {
		return unknownExpression
	}
	return func(t *trial) truth {
		var e nft.Attrs
		known := false
		if s := r.sets[name](); s != nil {
			if key := t.registers.get(register(a.Get(unix.NFTA_LOOKUP_SREG)), s.keyLength); key != nil {
				e, known = s.find(key)
			}
		}
		if !known {
			if verdicts {
				t.verdict.outcome = anything
			}
			return maybe
		}
		if e != nil && verdicts {
			t.verdict = r.verdict(e.Get(unix.NFTA_SET_ELEM_DATA))
		}
		return truthOf(e != nil).invertIf(a.Number(unix.NFTA_LOOKUP_FLAGS)&unix.NFT_LOOKUP_F_INV != 0)
	}
}

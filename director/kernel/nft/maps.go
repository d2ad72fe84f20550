package nft

import (
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

const (
	typeMark   = 19 // TYPE_MARK in nft's datatype.h
	attrKeyEnd = 10 // NFTA_SET_ELEM_KEY_END
)

// MarkMap is a map whose values are firewall marks.
type MarkMap struct {
	Table    TableID
	Name     string
	Elements []MarkElement
}

// MarkElement gives a mark to the keys from First to Last.
type MarkElement struct {
	First, Last []byte
	Mark        uint32
}

// MarkMaps returns the maps of all tables that have firewall marks as their values.
func MarkMaps() (maps []MarkMap, err error) {
	sets, err := dumpAll(unix.NFT_MSG_GETSET)
	if err != nil {
		return nil, err
	}
	for _, s := range sets {
		if s.Number(unix.NFTA_SET_DATA_TYPE) != typeMark {
			continue
		}
		m := MarkMap{Table: TableID{s.Family, s.Text(unix.NFTA_SET_TABLE)}, Name: s.Text(unix.NFTA_SET_NAME)}
		if err := m.readElements(); err != nil && !errors.Is(err, unix.ENOENT) { // it may be gone by now
			return nil, fmt.Errorf("read the map %s of the nftables table %s: %w", m.Name, m.Table, err)
		}
		maps = append(maps, m)
	}
	return maps, nil
}

func (m *MarkMap) readElements() error {
	answers, err := Get(m.Table.Family, unix.NFT_MSG_GETSETELEM, unix.NLM_F_DUMP,
		Text(unix.NFTA_SET_ELEM_LIST_TABLE, m.Table.Name), Text(unix.NFTA_SET_ELEM_LIST_SET, m.Name))
	for _, answer := range answers {
		for _, e := range answer.Get(unix.NFTA_SET_ELEM_LIST_ELEMENTS).All() {
			value := func(kind int) []byte { return e.Get(kind).Get(unix.NFTA_DATA_VALUE) }
			first, last, mark := value(unix.NFTA_SET_ELEM_KEY), value(attrKeyEnd), value(unix.NFTA_SET_ELEM_DATA)
			if last == nil {
				last = first
			}
			if len(mark) == 4 { // the end of a range may be an element without a value
				m.Elements = append(m.Elements, MarkElement{first, last, binary.NativeEndian.Uint32(mark)})
			}
		}
	}
	return err
}

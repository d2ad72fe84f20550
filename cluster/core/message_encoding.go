package core

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// The message format, big endian: version, kind, flags, boot ID, sequence
// number, a table of names that starts with the sender, then fields that depend
// on the kind. Each name is written once; fields refer to it by its index in
// the table, 255 for none.
//
// Directors of different versions run together during an upgrade, so the format
// may only grow: new fields go after the last one, new flags use free bits, new
// kinds and states get new numbers. A director ignores fields and flags that it
// does not know. It ignores messages of unknown kinds as if they had been lost,
// so a new kind may only carry additional information. It reads an unknown
// state as Active if the sender names itself as the holder, otherwise as
// Standby.

var errFormat = errors.New("malformed message")

const noName = 255

const (
	flagPlanned  = 1
	flagOperator = 2
	flagForce    = 4
)

// Encode returns the encoded message. It returns an error for a message that
// Decode would reject.
func (m *Message) Encode() ([]byte, error) {
	names := []string{m.From, m.Node}
	if a := m.Advert; a != nil {
		for _, h := range a.Heard {
			names = append(names, h.Node)
		}
		for _, g := range a.Groups {
			names = append(names, g.Holder)
		}
	}
	c := codec{b: make([]byte, 0, 512)}
	for _, n := range names {
		if n != "" && !slices.Contains(c.names, n) {
			c.names = append(c.names, n)
		}
	}
	c.message(m)
	return c.b, c.err
}

// Decode decodes a message, also one of a later version. It does not trust the
// network and checks all sizes. A message of an unknown kind has only the
// fields that all kinds have.
func Decode(b []byte) (*Message, error) {
	if len(b) > 0 && b[0] < MinVersion {
		return nil, fmt.Errorf("message version %d is too old; the minimum is %d", b[0], MinVersion)
	}
	c, m := codec{b: b, decoding: true}, new(Message)
	if c.message(m); c.err != nil {
		return nil, c.err
	}
	if m.Advert != nil {
		for i := range m.Advert.Groups {
			if g := &m.Advert.Groups[i]; g.State < Init || g.State > Faulty {
				g.State = Standby
				if g.Holder == m.From {
					g.State = Active
				}
			}
		}
	}
	return m, nil
}

// codec encodes or decodes a message. Both go through the same fields in the same
// order, so each method describes a part of the format once.
type codec struct {
	b        []byte // the encoded message, or the rest to decode
	decoding bool
	names    []string // the table of names
	err      error
}

func (c *codec) check(ok bool) {
	if !ok && c.err == nil {
		c.err = errFormat
	}
}

// fields encodes or decodes fields of a fixed size. Each value is a pointer to the
// field or a slice.
func (c *codec) fields(values ...any) {
	for _, v := range values {
		if !c.decoding {
			c.b, _ = binary.Append(c.b, binary.BigEndian, v)
			continue
		}
		n, err := binary.Decode(c.b, binary.BigEndian, v)
		c.check(err == nil)
		c.b = c.b[n:]
	}
}

func (c *codec) message(m *Message) {
	version, flags := byte(Version), byte(0)
	if m.Planned {
		flags |= flagPlanned
	}
	if m.Operator {
		flags |= flagOperator
	}
	if m.Force {
		flags |= flagForce
	}
	c.fields(&version, &m.Kind, &flags, &m.Boot, &m.Seq)
	c.table()
	if c.err != nil {
		return
	}
	if c.decoding {
		m.From, m.Planned, m.Operator = c.names[0], flags&flagPlanned != 0, flags&flagOperator != 0
		m.Force = flags&flagForce != 0
	}
	switch {
	case m.Kind.state():
		if c.decoding {
			m.Advert = new(Advert)
		}
		c.advert(m.Advert)
	case m.Kind.known():
		c.fields(&m.Group, &m.Term)
		c.name(&m.Node)
	}
}

func (c *codec) table() {
	n := byte(len(c.names))
	c.fields(&n)
	c.check(n > 0 && n < noName)
	c.names = resize(c.names, n)
	for i := range c.names {
		text := []byte(c.names[i])
		size := byte(len(text))
		c.fields(&size)
		c.check(size > 0 && size <= MaxName)
		text = resize(text, size)
		c.fields(text)
		c.names[i] = string(text)
	}
}

// name encodes or decodes a name as its index in the table.
func (c *codec) name(s *string) {
	i := byte(noName)
	if at := slices.Index(c.names, *s); at >= 0 {
		i = byte(at)
	}
	c.fields(&i)
	if int(i) < len(c.names) {
		*s = c.names[i]
	} else {
		c.check(i == noName)
	}
}

func (c *codec) advert(a *Advert) {
	macs, groups, heard := byte(len(a.MACs)), byte(len(a.Groups)), byte(len(a.Heard))
	c.fields(&a.Interval, &a.Suspect, &a.Dead, &a.Fence, &a.Flags, &a.Directors, &a.Reach, &a.Witnesses, &a.Fingerprint, &macs, &groups, &heard)
	if c.check(macs <= maxMACs && groups <= MaxGroups && heard <= MaxPeers); c.err != nil {
		return
	}
	a.MACs, a.Groups, a.Heard = resize(a.MACs, macs), resize(a.Groups, groups), resize(a.Heard, heard)
	for i := range a.MACs {
		c.fields(&a.MACs[i])
	}
	for i := range a.Groups {
		g := &a.Groups[i]
		c.fields(&g.ID, &g.State, &g.Flags, &g.Priority, &g.Term)
		c.name(&g.Holder)
		c.fields(&g.HolderTerm)
	}
	for i := range a.Heard {
		h := &a.Heard[i]
		c.name(&h.Node)
		c.check(h.Node != "")
		c.fields(&h.Boot, &h.Seq, &h.Age)
	}
	if a.Flags&hasDigest != 0 {
		c.fields(&a.Digest)
	}
}

// resize returns a slice of n elements: s itself to encode it, a new one to decode into.
func resize[T any](s []T, n byte) []T {
	if len(s) == int(n) {
		return s
	}
	return make([]T, n)
}

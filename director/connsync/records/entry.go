package records

import (
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/table"
)

// stateKey identifies a state. All templates have the same states, under the protocol 0.
type stateKey struct {
	protocol table.Protocol
	number   uint16
}

var stateNames = func() map[stateKey]string {
	names := map[stateKey]string{}
	for protocol, named := range states {
		for name, s := range named {
			names[stateKey{protocol, s.number}] = name
		}
	}
	for name, number := range templateStates {
		names[stateKey{0, number}] = name
	}
	return names
}()

// Entry returns c as the kernel would list it. It is the reverse of ConnOf.
func (c Conn) Entry() conns.Entry {
	state := stateKey{c.Protocol, c.state}
	if c.Template {
		state.protocol = 0
	}
	return conns.Entry{
		Protocol: c.Protocol, Client: c.Client, Virtual: c.Virtual, Real: c.Real,
		State: stateNames[state], Left: int(c.Left),
	}
}

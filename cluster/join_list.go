package cluster

import (
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/core"
)

// joinList finds the directors that an operator has removed. The configuration lists addresses, and the election knows names.
type joinList struct {
	*env
	peers   map[string]netip.AddrPort // the address of each director that was heard
	current []netip.AddrPort
	senders map[netip.AddrPort]string // for each address that is or was listed, the director that last used it
	removed []string                  // replaced, never changed
}

func (j *joinList) set(join []netip.AddrPort) {
	j.current = join
	for _, addr := range join {
		if _, known := j.senders[addr]; !known {
			j.senders[addr] = ""
		}
	}
	j.update()
}

// heard records the sender of a message.
func (j *joinList) heard(name string, addr netip.AddrPort) {
	changed := j.peers[name] != addr
	j.peers[name] = addr
	if last, listed := j.senders[addr]; listed && last != name {
		j.senders[addr] = name
		changed = true
	}
	if changed {
		j.update()
	}
}

// update passes on to the election whose address has left the list, or now belongs to a director with another name.
func (j *joinList) update() {
	var removed []string
	for _, name := range sortedKeys(j.peers) {
		addr := j.peers[name]
		sender, wasListed := j.senders[addr]
		unlisted := wasListed && !slices.Contains(j.current, addr)
		replaced := sender != "" && sender != name
		if unlisted || replaced {
			removed = append(removed, name)
		}
	}
	if !slices.Equal(removed, j.removed) {
		j.removed = removed
		j.push(core.Removed{Directors: removed})
	}
}

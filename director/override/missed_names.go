package override

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/table"
)

// A director that is stopped while a real server is listed gets its holds, but has never seen the server or its name.
// So it asks the others for the names of the real servers that have left their lists. Its own list decides the rest.

// mayMissNames reports whether a request may be about a discovered real server that this director has not seen.
func (m *Manager) mayMissNames(set Set) bool {
	if len(sourcesOf(m.base)) == 0 {
		return false
	}
	named := set.orUnlisted(m.configured)
	for _, o := range set.records {
		if o.canEnd() && o.Wish != AddReal && !set.hasEnded(o) && !named(o.Key) {
			return true
		}
	}
	return false
}

// AdoptNames takes the names that other directors have for the real servers without a listing here.
func (m *Manager) AdoptNames(names map[table.Pair]string) {
	set := m.set
	set.listed = writable(set.listed)
	for p, name := range names {
		if _, known := set.listed[p]; !known {
			set.listed[p] = listing{ID: name}
		}
	}
	m.replace(set)
}

// fetchNames passes the names that some directors have to AdoptNames, but never only a part of them.
func (r *Replicator) fetchNames(ctx context.Context, directors []string) error {
	names := map[table.Pair]string{}
	for _, director := range directors {
		for index := range uint32(maxInactive) {
			reply, err := r.ask(ctx, director, msgName, binary.BigEndian.AppendUint32(nil, index))
			if errors.Is(err, gossip.ErrUnreadable) { // the reply is empty
				break
			}
			if err != nil {
				return err
			}
			var s listedServer
			if err := json.Unmarshal(reply, &s); err != nil {
				return err
			}
			names[s.pair()] = s.ID
		}
	}
	if len(names) == 0 {
		return nil
	}
	return r.AdoptNames(ctx, names)
}

// answerName returns the named and unlisted real server with an index, or nil. It leaves out the machines that have a
// listed one, which the other director would take for a successor.
func (r *Replicator) answerName(question []byte) []byte {
	if len(question) < 4 {
		return nil
	}
	servers, isListed := r.manager.Published().listedServers(), map[netip.Addr]bool{}
	for _, s := range servers {
		if !s.Absent {
			isListed[s.Key.Real.Addr()] = true
		}
	}
	servers = slices.DeleteFunc(servers, func(s listedServer) bool { return s.ID == "" || isListed[s.Key.Real.Addr()] })
	if index := binary.BigEndian.Uint32(question); index < uint32(len(servers)) {
		return encode(servers[index])
	}
	return nil
}

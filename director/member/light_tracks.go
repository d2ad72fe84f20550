package member

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/director/config"
)

// LightTrackNotes returns advice for each track whose weight is too small to move a group away from this director.
// It assumes that the other directors have the same preempt.
func LightTrackNotes(cfg *config.Config, members []cluster.Member, peers []core.PeerStatus) (notes []string) {
	if slices.ContainsFunc(members, hidesPriority) {
		return nil
	}
	for _, g := range cfg.Groups {
		best := highestPriority(peers, core.ID(g.Name))
		if best == 0 { // no other director takes part in its election
			continue
		}
		for _, t := range cfg.Cluster.Tracks {
			needed := core.Successor(g.Priority, t.Weight, cfg.Cluster.Preempt)
			if t.Weight <= 0 || t.Weight >= core.Decisive || best >= needed {
				continue
			}
			t.Command, _, _ = strings.Cut(t.Command, "\x00") // arguments may hold secrets
			notes = append(notes, fmt.Sprintf("the tracked condition %q alone never causes a failover of group %s: with its weight of %d, "+
				"another director needs priority %d, but the best has %d; raise the weight or that priority",
				t, g.Name, t.Weight, needed, best))
		}
	}
	return notes
}

// hidesPriority reports whether another director's adverts may lack the priority of its file.
func hidesPriority(m cluster.Member) bool {
	healthy := m.State == "alive" && m.Faults == "" && m.Withdrawn == ""
	return !m.Self && !healthy
}

func highestPriority(peers []core.PeerStatus, group core.GroupID) (best int) {
	for _, p := range peers {
		for _, g := range p.Groups {
			if p.Alive && g.ID == group {
				best = max(best, int(g.Priority))
			}
		}
	}
	return best
}

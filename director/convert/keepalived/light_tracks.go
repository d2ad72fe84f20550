package keepalived

import "github.com/ipvsd/ipvsd/cluster/core"

// usualPriority is keepalived's default, which most standbys have.
const usualPriority = 100

// noteLightTracks names the tracks that may be too light to move the addresses. The priorities of the other directors are
// in their own files. So it assumes the usual one, or this director's if that is lower, and the note states its condition.
func (c *cluster) noteLightTracks(tracks []track) {
	preempt := c.t.Get("preempt").Value() == true
	priority := 0
	for _, u := range c.units {
		priority = max(priority, int(u.priority))
	}
	for _, t := range tracks {
		needed := core.Successor(priority, int(t.weight), preempt)
		if t.weight > 0 && needed > min(priority, usualPriority) {
			c.note(t.n, "with a weight of %d, a failure of this condition alone causes a failover only if another director's "+
				"keepalived.conf has "+
				"priority %d or more; if none has, raise the weight", t.weight, needed)
		}
	}
}

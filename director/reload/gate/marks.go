package gate

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/firewall"
	"github.com/ipvsd/ipvsd/director/kernel/marks"
)

// judgeMarks refuses a file whose virtual services would get no packet, because the kernel can't mark them,
// or would get packets that are not for them.
func (g *Gate) judgeMarks(v *Verdict) {
	first := slices.IndexFunc(g.cfg.Virtuals, func(v config.Virtual) bool { return len(v.Marked) > 0 })
	if first < 0 || !g.Network {
		return
	}
	if err := g.tryMarks(marks.Rules(g.cfg)); errors.Is(err, marks.ErrNoNftables) {
		marked := &g.cfg.Virtuals[first]
		text := fmt.Sprintf("%s would get no clients: %v (%s)", marked.Label(), marks.ErrNoNftables, marks.Cure)
		v.refuse(g.problem(marked.Line, text, "that"), Wait{})
	}
	if added := g.addedMarks(); len(added) > 0 {
		taken, _ := firewall.TakenMarks(g.cfg) // rules that can't be read refuse nothing
		for _, marked := range added {
			if key := marked.Service.ServiceKey; taken[key] {
				text := fmt.Sprintf("%s would get packets that are not for it, "+
					"because this machine's firewall gives them the mark %d",
					marked.Label(), key.FWMark)
				v.refuse(g.problem(marked.Line, text, "that with another fwmark"), Wait{})
			}
		}
	}
}

// addedMarks returns the virtual services with an address and a firewall mark that doesn't run yet. A running mark
// already gets all that the firewall marks, and a rollback restores one that has run.
func (g *Gate) addedMarks() (added []*config.Virtual) {
	for i := range g.cfg.Virtuals {
		v := &g.cfg.Virtuals[i]
		_, runs := g.now.Facts.Last[v.Service.ServiceKey]
		if len(v.Marked) > 0 && !runs && !g.question.Rollback {
			added = append(added, v)
		}
	}
	return added
}

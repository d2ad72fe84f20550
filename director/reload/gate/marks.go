package gate

import (
	"errors"
	"fmt"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/marks"
)

// judgeMarks refuses a file whose virtual services would get no packet, because the kernel can't mark them.
func (g *Gate) judgeMarks(v *Verdict) {
	first := slices.IndexFunc(g.cfg.Virtuals, func(v config.Virtual) bool { return len(v.Marked) > 0 })
	if first < 0 || !g.Network {
		return
	}
	if err := g.tryMarks(marks.Rules(g.cfg)); errors.Is(err, marks.ErrNoNftables) {
		marked := &g.cfg.Virtuals[first]
		text := fmt.Sprintf("%s would get no clients: %v (%s)", marked.Name, marks.ErrNoNftables, marks.Cure)
		v.refuse(g.problem(marked.Line, text, "that"), Wait{})
	}
}

package cluster

import (
	"encoding/json"

	"github.com/ipvsd/ipvsd/cluster/core"
	"github.com/ipvsd/ipvsd/cluster/vip"
)

// readinessQuery is a query that has arrived on a link.
type readinessQuery struct {
	frame vip.HolderFrame
	link  vip.Link
}

func (w *prober) askReadiness(a core.AskReadiness) {
	targets := w.probeTargets(a.Group, a.Interface)
	if len(targets) == 0 {
		return
	}
	q := targets[0] // the address only names the group
	if err := w.holders.Ask(vip.HolderFrame{Link: q.link.Index, MAC: a.MAC, Addr: q.addr, Readiness: true}); err != nil {
		w.warnOnce(notAsked, "interface", q.link.Name, "err", err)
	}
}

// handleReadinessFrame passes a query, or a genuine answer, to the core.
func (w *prober) handleReadinessFrame(f vip.HolderFrame, group string, link vip.Link) {
	if !f.Answer {
		w.push(core.ReadinessAsked{ID: readinessQuery{f, link}, Group: group})
		return
	}
	r := core.Readiness{Group: group}
	if report, ok := w.holders.Open(f, w.holderKeys()); ok && json.Unmarshal(report, &r) == nil {
		w.push(r)
	}
}

func (w *prober) sendReadiness(a core.SendReadiness) {
	q := a.ID.(readinessQuery)
	report, _ := json.Marshal(a.Readiness) // plain values
	if err := w.holders.Send(q.frame.Sealed(q.link.MAC, w.holderKeys()[0], report)); err != nil {
		w.warnOnce(notAsked, "interface", q.link.Name, "err", err)
	}
}

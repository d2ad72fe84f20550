package cluster

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

const (
	reportEvery   = time.Second      // between two reports of a director; a change is reported at once
	reportLife    = 3 * time.Second  // a director without a newer report counts as silent
	withdrawDelay = 5 * time.Second  // for how long only some directors may notice that real servers have failed or recovered
	announceDelay = 10 * time.Second // from the end of a failure until the addresses are added again
)

// sharedView is what a director knows about one shared group.
type sharedView struct {
	Holds     bool          // this machine has the addresses
	Known     bool          // the IPVS table is programmed, and every real server had its first check
	Stopping  bool          // the director is being stopped
	Withdrawn string        // an operator's request that keeps the addresses away; "": none
	Problem   string        // why this director can't serve the group; "": it can
	For       time.Duration // how long it has been able to, or not
	OwnFault  bool          // the others would have noticed by now if the real servers were at fault
	Isolated  bool          // this director may be cut off: no real server answers it
	Others    []sharedPeer  // the other directors, as far as they have reported recently
	Silent    int           // number of other directors that are neither in Others nor stopped
}

// sharedPeer is what another director reports about the group.
type sharedPeer struct {
	Name   string
	Holds  bool
	Serves bool // it can serve the group
	Knows  bool // when it reported this, it knew that this director can't
}

func (p sharedPeer) canServe() bool { return p.Holds && p.Serves }

// sharedDecision says whether this director is to have the addresses, and why.
type sharedDecision struct {
	Hold   bool
	Code   string // the reason as one word
	Reason string
}

// decide applies the rules for shared groups. Failed checks never take the
// addresses from the last director that has them: perhaps the checks are wrong,
// and if not, a fallback or a refusal is better than no answer.
//
// So a director leaves only after another one that holds the addresses has reported
// "I can serve them, and I know that you can't". If all directors fail, the one that
// fails last gets no such report, however late the network delivers them.
func (v sharedView) decide() sharedDecision {
	holder := v.other(func(p sharedPeer) bool { return p.Holds })
	server := v.other(sharedPeer.canServe)
	successor := v.other(func(p sharedPeer) bool { return p.canServe() && p.Knows })
	switch {
	case v.Stopping:
		return sharedDecision{false, "stopping", "stopping"}
	case v.Withdrawn != "":
		return sharedDecision{false, "withdrawn", v.Withdrawn}
	case !v.Known && v.Holds:
		return sharedDecision{true, "starting", "the VIPs stay until every real server has been checked"}
	case !v.Known:
		return sharedDecision{false, "starting", "waiting for the first check of every real server"}
	case v.Problem == "" && (v.Holds || v.For >= announceDelay):
		return sharedDecision{true, "serving", "every virtual service has a healthy real server"}
	case v.Problem == "":
		return sharedDecision{false, "recovered", fmt.Sprintf("ready again; the VIPs are added when that has lasted for %v", announceDelay)}
	case v.Holds && server == "":
		return sharedDecision{true, "last-holder", v.Problem + "; the VIPs stay, because no other director has them and can serve them"}
	case v.Holds && (successor == "" || !v.OwnFault):
		return sharedDecision{true, "failing", fmt.Sprintf("%s; the VIPs stay until it is clear that %s doesn't have the same failure",
			v.Problem, server)}
	case !v.Holds && holder != "" && server == "" && v.Silent == 0 && v.For < announceDelay:
		return sharedDecision{true, "last-holder", v.Problem + "; now no other director can serve the VIPs either"}
	case holder != "":
		return sharedDecision{false, "unable", fmt.Sprintf("%s; %s has the VIPs", v.Problem, cmp.Or(server, holder))}
	case v.Silent > 0 && (v.For < announceDelay || v.Isolated): // later, they are probably dead
		return sharedDecision{false, "unable", fmt.Sprintf("%s; other directors may have the VIPs, but %d of them are unreachable",
			v.Problem, v.Silent)}
	}
	return sharedDecision{true, "last-holder", v.Problem + "; no other director reports that it has the VIPs"}
}

// other returns the name of the first other director for which ok is true, or "".
func (v sharedView) other(ok func(sharedPeer) bool) string {
	if i := slices.IndexFunc(v.Others, ok); i >= 0 {
		return v.Others[i].Name
	}
	return ""
}

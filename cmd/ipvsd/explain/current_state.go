package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/render"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// problemsNow explains the matching problems, the critical ones first. A cure stands once.
func (s *explainer) problemsNow(match func(status.Problem) bool) {
	if s.status == nil {
		return
	}
	list := render.DistinctProblems(s.status)
	slices.SortStableFunc(list, func(a, b status.Problem) int { return cmp.Compare(a.Severity, b.Severity) }) // critical < warning
	list = slices.DeleteFunc(append(list, render.Notices(s.status)...), func(p status.Problem) bool { return !match(p) })
	const most = 10
	told := map[string]bool{"": true}
	for _, p := range list[:min(len(list), most)] {
		var cure []string
		if !told[p.Cure] {
			cure, told[p.Cure] = []string{p.Cure}, true
		}
		switch {
		case p.Code == "clients_fail" && (s.status.Cluster == nil || p.Director == s.status.Cluster.Name):
			s.quote(cure, "Clients of %s have failed since %s: %s.",
				s.virtualLabel(p.Virtual), s.when(p.Since), p.Reason)
		case p.Since.IsZero():
			s.quote(cure, "Problem now, at %s: %s.", s.clock(s.now), open(p.Text))
		default:
			s.quote(cure, "Problem since %s: %s.", s.when(p.Since), open(p.Text))
		}
	}
	if len(list) > most {
		s.say("At %s `ipvsd status` lists %d more.", s.clock(s.now), len(list)-most)
	}
}

// concerns reports whether a problem is about a real server.
func (s *explainer) concerns(p status.Problem, at place) bool {
	if p.Virtual != at.virtual {
		return false
	}
	if p.Code == "clients_fail" {
		r := FindReal(s.status, at.virtual, at.real)
		return r != nil && r.ClientsFail
	}
	return p.Real == at.real
}

// farmNow explains the virtual services and the cluster. A brief answer only counts many virtual services.
func (s *explainer) farmNow() {
	if s.brief && len(s.status.Virtuals) > 4 {
		services, servers := render.Tally(s.status)
		s.say("Now, at %s, there are %s; and %s.", s.clock(s.now), services, servers)
	} else {
		for i := range s.status.Virtuals {
			s.virtualNow(&s.status.Virtuals[i])
		}
	}
	s.clusterNow()
}

// realNow explains the current state of a real server and what happens next.
func (s *explainer) realNow(virtual, addr string) {
	if s.status == nil {
		return
	}
	r := FindReal(s.status, virtual, addr)
	if r == nil {
		s.say("At %s the running configuration no longer has %s in %s.",
			s.clock(s.now), config.WithoutZeroPort(addr), s.virtualLabel(virtual))
		return
	}
	text := fmt.Sprintf("Now, at %s, %s of %s is %s", s.clock(s.now), r.Label(), s.virtualLabel(virtual),
		render.StateWords(r.ShownState()))
	if !r.Since.IsZero() {
		text += ", since " + s.when(r.Since)
	}
	switch {
	case s.status.Kernel.ReadError != "":
		text += "; the IPVS table can't be read: " + open(s.status.Kernel.ReadError)
	case !r.InKernel:
		text += ", and not in " + s.tableName()
	case r.Weight == r.Configured || r.State == status.StateFallback || r.State == status.StateLeaving:
		text += fmt.Sprintf(", with weight %d and %s", r.Weight, table.Count(int(r.Active), "active connection"))
	default:
		text += fmt.Sprintf(", with weight %d (configured: %d) and %s", r.Weight, r.Configured, table.Count(int(r.Active), "active connection"))
	}
	s.say("%s.", text)
	if sessions := table.Count(int(r.Sessions), "sticky session"); r.SessionsUntil != nil {
		s.say("Its drain keeps %s until %s; `ipvsd drain --move-sessions` moves them at once.", sessions, s.when(*r.SessionsUntil))
	} else if r.Sessions > 0 && r.Weight > 0 {
		s.say("It has %s.", sessions)
	}
	if strings.HasPrefix(r.Source, "ipvsd ") {
		s.say("An operator added or changed it by a command at %s: %s.", s.when(r.Added), open(r.Source))
	} else if r.Source != "" {
		text = fmt.Sprintf("It is not in the configuration, but was discovered at %s by %s", s.when(r.Added), r.Source)
		if !r.Until.IsZero() {
			text += "; it vanished from that source together with most other servers, so it is kept until " + s.when(r.Until)
		}
		s.say("%s.", text)
	}
	if c := r.Check.Last; c != nil {
		result := map[bool]string{true: "succeeded", false: "failed"}[c.OK]
		if c.AsksDrain {
			result = "was answered"
		}
		s.say("Its last check, at %s, %s: %s.", s.when(c.At), result, open(c.Reason))
	}
	s.next(r)
}

// next explains what will happen to a real server automatically, or what an operator must
// do.
func (s *explainer) next(r *status.Real) {
	reason := open(r.WeightReason)
	if r.WeightUntil != nil {
		reason += "; that is over at " + s.when(*r.WeightUntil)
	}
	switch {
	case r.Hold != nil:
		s.nextHeld(r)
	case r.DrainStatusUntil != nil:
		s.say("It has asked for a drain with its drain_status. It comes back when its checks pass; if they still fail at %s, it is down.",
			s.when(*r.DrainStatusUntil))
		return
	case len(r.UpOn) > 0:
		s.say("Only this director sees it down: %s.", reason)
	case r.WeightReason != "":
		s.say("Its weight at %s is not the configured one: %s.", s.clock(s.now), reason)
	}
	c := &r.Check
	failing := r.Verdict == status.StateUp && c.Streak < 0
	if c.Last == nil || c.Rise == 0 || r.Verdict != status.StateDown && !failing {
		return
	}
	n, kind, becomes := c.Rise-max(c.Streak, 0), "good", "back up"
	if failing {
		n, kind, becomes = c.Fall+c.Streak, "bad", "down"
	}
	n = max(n, 1)
	every := time.Duration(c.Interval * float64(time.Second))
	soonest := c.Last.At.Add(time.Duration(n) * every)
	if soonest.Before(s.now) {
		soonest = s.now
	}
	s.say("It needs %s, one every %s, to be %s: at %s at the soonest.", table.Count(n, "more "+kind+" check"), every, becomes, s.when(soonest))
}

// nextHeld explains what ends an override by an operator.
func (s *explainer) nextHeld(r *status.Real) {
	next := fmt.Sprintf("it stays out until `ipvsd enable %s`", s.realInCommand(r.Address))
	switch r.State {
	case status.StateMaintenance:
		next = "it comes back when the file " + r.Hold.File + " is removed"
	case status.StateDraining:
		next = "it is removed from the IPVS table once its connections have ended"
	}
	if len(r.Holds) < 2 {
		s.say("Out of rotation since %s: %s; %s.", s.when(r.Since), open(r.Reason), next)
		return
	}
	var lines []string
	for _, h := range r.Holds {
		lines = append(lines, fmt.Sprintf("since %s: %s", s.when(h.Since), h.Cause()))
	}
	s.quote(lines, "It stays out until each of these %d holds has ended, or until `ipvsd enable %s --all`.", len(lines),
		s.realInCommand(r.Address))
}

// virtualNow explains which real servers serve a virtual service, and why others do not.
func (s *explainer) virtualNow(v *status.Virtual) {
	var serving, all int
	var out []string
	for i := range v.Reals {
		r := &v.Reals[i]
		if r.Verdict == "" {
			continue // the fallback, or no longer in the file
		}
		all++
		if r.Weight > 0 {
			serving++
		} else if r.Returning && r.WeightReason != "" {
			out = append(out, fmt.Sprintf("%s: %s; %s", r.Label(), open(r.WeightReason), open(r.Reason)))
		} else {
			out = append(out, fmt.Sprintf("%s is %s: %s", r.Label(), render.StateWords(r.ShownState()), open(r.Reason)))
		}
	}
	text := fmt.Sprintf("Now, at %s, %d of %s of %s serve",
		s.clock(s.now), serving, table.Count(all, "real server"), v.Label())
	if serving == 1 {
		text += "s"
	}
	switch {
	case s.isShadow(): // the other program decides what clients get
	case v.SharesFallback():
		text += "; its fallback has a part of the traffic"
	case v.Fallback:
		text += "; its fallback has the traffic"
	case serving == 0 && !v.Serving:
		text += "; clients are refused"
	case v.ClientsFail != nil:
		text += ", but clients fail"
	}
	if v.FailOpen != "" {
		text += "; " + open(v.FailOpen)
	}
	const most = 10
	if more := len(out) - most; more > 0 {
		out = append(out[:most], fmt.Sprintf("and %d more", more))
	}
	s.quote(out, "%s.", text)
	if d := v.Discovery; d != nil && !(d.Read.IsZero() && d.Failed.IsZero()) {
		s.discoveryNow(d)
	}
}

func (s *explainer) discoveryNow(d *status.Discovery) {
	text := fmt.Sprintf("Source %s lists %s", d.Source, table.Count(d.Servers, "real server"))
	if !d.Read.IsZero() {
		text += ", last read at " + s.when(d.Read)
	}
	if d.Held > 0 {
		text += fmt.Sprintf("; %d of them vanished at the same time and are kept for a minute", d.Held)
	}
	if d.Error != "" {
		text += fmt.Sprintf("; it has failed since %s: %s", s.when(d.Failed), open(d.Error))
	}
	s.say("%s.", text)
}

// The words for those states of a group and of a director whose names don't fit into a sentence.
var (
	groupStates = map[string]string{
		"init":      "starting",
		"suspect":   "checking whether the active director has failed",
		"candidate": "a candidate for it",
		"voting":    "asking for votes to take it over",
		"releasing": "handing it over",
		"fault":     "unable to be active for it",
	}
	memberStates = map[string]string{"left": "stopped", "suspect": "not answering"}
)

// clusterNow explains which director holds each group, and which directors are missing.
func (s *explainer) clusterNow() {
	if s.status == nil || s.status.Cluster == nil {
		return
	}
	c := s.status.Cluster
	for _, g := range c.Groups {
		holder, term := cmp.Or(g.HeldBy(), "no director")+" has the VIPs of", ""
		if len(g.Holders) > 1 {
			holder = g.HeldBy() + " have the VIPs of"
		}
		if !g.Shared() {
			term = fmt.Sprintf(", after election %d", g.Term)
		}
		why := open(g.Reason)
		if g.Waits != "" {
			why += "; " + open(g.Waits)
		}
		s.say("Now, at %s, %s group %s (%s)%s; %s is %s since %s: %s.", s.clock(s.now), holder, g.Name,
			strings.Join(g.Addresses, ", "), term, c.Name, cmp.Or(groupStates[g.State], g.State+" for it"), s.when(g.Since), why)
	}
	for _, m := range c.Members {
		differs := render.Differences(&m)
		if m.Self || m.State == "alive" && len(differs) == 0 {
			continue
		}
		text := fmt.Sprintf("Director %s is %s ", cmp.Or(m.Name, m.Address), cmp.Or(memberStates[m.State], m.State))
		if m.Since.IsZero() {
			text += "at " + s.clock(s.now)
		} else {
			text += "since " + s.when(m.Since)
		}
		for _, d := range differs {
			text += ", and " + d
		}
		if m.Error != "" {
			text += ": " + open(m.Error)
		}
		s.say("%s.", text)
	}
}

// FindReal returns a real server of a status, or nil. st may be nil.
func FindReal(st *status.Status, virtual, address string) *status.Real {
	for i := 0; st != nil && i < len(st.Virtuals); i++ {
		if st.Virtuals[i].Name != virtual {
			continue
		}
		for j := range st.Virtuals[i].Reals {
			if r := &st.Virtuals[i].Reals[j]; r.Address == address {
				return r
			}
		}
	}
	return nil
}

package core

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// situation puts a director directly into a state, to test one rule at a time. The simulator can't do that: if one
// safeguard fails, another one usually hides it.
//
// It begins with the standbys lb1 (this one), lb2 and lb3, which receive each other. They have priority 100 and need
// a majority. The last term was 5. A director is suspected after 180 ms and dead after 340 ms.
type situation struct {
	*group
	p *peer // the director that the last phrase named; at first lb2
	n int   // the number in the current phrase
}

// rule has the right answer for a situation, which is a list of phrases.
type rule struct {
	given string
	want  any
}

// expect builds each situation from the phrases in base and in the rule, and compares the answer.
func expect(t *testing.T, base string, ask func(*situation) any, rules []rule) {
	t.Helper()
	for _, r := range rules {
		s := newSituation()
		s.apply(base + "," + r.given)
		if got := ask(s); fmt.Sprint(got) != fmt.Sprint(r.want) {
			t.Errorf("%s; %s: got %v, want %v", base, r.given, got, r.want)
		}
	}
}

func newSituation() *situation {
	groups := []Group{{Name: "web", Interfaces: []string{"eth0"}}}
	c := New(Config{Name: "lb1", Boot: 1, Directors: 3, Groups: groups, MACs: []MAC{{2, 1}}})
	c.started, c.now = true, 10*time.Minute
	s := &situation{group: c.groups[0]}
	s.state, s.highestTerm, s.holderTerm = Standby, 5, 5
	s.director("lb3")
	s.p = s.director("lb2")
	return s
}

// director returns another director, which joins if it is new.
func (s *situation) director(name string) *peer {
	p := s.c.meet(name)
	if p.boot == 0 {
		p.boot, p.advSeq, p.maxSeq, p.verified = 1, 100, 100, map[GroupID]verification{}
		p.adv = &Advert{
			Fence: 4000, Directors: 3, MACs: []MAC{{2, name[2] - '0'}},
			Groups: []GroupState{{ID: s.id, State: Standby, Flags: Eligible, Priority: 100}},
		}
		s.hear(p, s.c.now)
	}
	return p
}

// hear records an advert of p, which confirms one of ours from the same time.
func (s *situation) hear(p *peer, at time.Duration) {
	s.c.seq++
	s.c.sent[s.c.seq] = sentAt{s.c.seq, at, at + s.c.lease}
	p.heard, p.advAt, p.confirm = at, at, s.c.seq
}

// apply carries out phrases of the form "[director] words [number]". Times are in ms.
func (s *situation) apply(list string) {
	for phrase := range strings.SplitSeq(list, ",") {
		words, known := strings.Fields(phrase), ownPhrases
		if len(words) == 0 {
			continue
		}
		if strings.HasPrefix(words[0], "lb") {
			s.p, words, known = s.director(words[0]), words[1:], peerPhrases
		}
		var err error
		if s.n, err = strconv.Atoi(words[len(words)-1]); err == nil {
			words = words[:len(words)-1]
		}
		do := known[strings.Join(words, " ")]
		if do == nil {
			panic("unknown phrase: " + phrase)
		}
		do(s)
	}
}

func (s *situation) ago() time.Duration { return s.c.now - ms(s.n) }
func (s *situation) its() *GroupState   { return &s.p.adv.Groups[0] }
func (s *situation) mac() MAC           { return s.p.adv.MACs[0] }

// receive delivers a message of s.p with the term s.n.
func (s *situation) receive(m Message) {
	m.From, m.Boot, m.Seq, m.Group, m.Term = s.p.name, s.p.boot, s.p.maxSeq+1, s.id, uint32(s.n)
	s.c.receive(&m)
}

// effects returns the state, the messages but adverts, and what was done to the VIPs or answered to an operator.
func effects(s *situation) any {
	parts := []string{s.state.String()}
	for _, a := range s.c.actions {
		switch a := a.(type) {
		case Send:
			if m := a.Message; !m.Kind.state() {
				parts = append(parts, strings.TrimSpace(fmt.Sprintf("%s %d %s", m.Kind, m.Term, a.To)))
			}
		case Answer:
			parts = append(parts, fmt.Sprint("answer ", a.OK))
		case Drop, Hold, Announce:
			parts = append(parts, briefly([]Action{a}))
		}
	}
	return strings.Join(parts, ", ")
}

func afterTurn(s *situation) any {
	s.turn()
	return effects(s)
}

func stateAfterTurn(s *situation) any {
	s.turn()
	return s.state
}

func assessment(s *situation) any {
	_, why := s.assess()
	return why.Code
}

// number counts the actions of one type.
func number[A Action](s *situation) any {
	return len(slices.DeleteFunc(s.c.actions, func(a Action) bool { _, is := a.(A); return !is }))
}

var ownPhrases = map[string]func(*situation){
	// The configuration.
	"directors":     func(s *situation) { s.c.cfg.Directors = s.n },
	"interval":      func(s *situation) { s.c.cfg.Timers.Interval = ms(s.n); s.c.updateLease() },
	"dead after":    func(s *situation) { s.c.cfg.Timers.Dead = ms(s.n); s.c.updateLease() },
	"no quorum":     func(s *situation) { s.c.cfg.Quorum = None },
	"witnesses":     func(s *situation) { s.c.cfg.Quorum, s.c.cfg.Witnesses = Witness, s.n },
	"drop isolated": func(s *situation) { s.c.cfg.DropIsolated = true },
	"preempt":       func(s *situation) { s.c.cfg.Preempt, s.c.cfg.PreemptDelay = true, ms(s.n) },
	"no interface":  func(s *situation) { s.probe.configure(nil) },
	"eth1 too":      func(s *situation) { s.probe.configure([]string{"eth0", "eth1"}) },
	"addresses":     func(s *situation) { s.c.cfg.Addresses = s.n },

	// This director.
	"alone":           func(s *situation) { s.c.peers = nil },
	"started":         func(s *situation) { s.c.startedAt = s.ago() },
	"restarting":      func(s *situation) { Restart{}.apply(s.c) },
	"promised":        func(s *situation) { s.c.cfg.Earlier.Promise = ms(s.n) },
	"no table":        func(s *situation) { s.c.faults = []Fault{{Brief: true}} },
	"repaired":        func(s *situation) { s.state, s.healthy, s.since, s.faultAt = Faulty, true, s.ago(), s.ago() },
	"init":            func(s *situation) { s.state = Init },
	"recovering":      func(s *situation) { s.state = Faulty },
	"suspect":         func(s *situation) { s.to(Suspect, Reason{}); s.suspectAt = s.ago() },
	"candidate":       func(s *situation) { s.to(Candidate, Reason{}) },
	"voting":          func(s *situation) { s.beginVote(6, false, Reason{}) },
	"active":          func(s *situation) { s.claim(5, Reason{}); s.up, s.claimSeq, s.c.actions = true, 1, nil },
	"not up":          func(s *situation) { s.up = false },
	"unconfirmed":     func(s *situation) { s.claimSeq = s.c.seq + 1 },
	"adopting":        func(s *situation) { s.adopt = true },
	"forced":          func(s *situation) { s.force = true },
	"pinned":          func(s *situation) { s.pin(true) },
	"stopping":        func(s *situation) { s.c.stopping = true },
	"fault":           func(s *situation) { Health{"web", []Fault{{Weight: s.n}}}.apply(s.c) },
	"no fault":        func(s *situation) { Health{}.apply(s.c) },
	"sure fault":      func(s *situation) { Health{"", []Fault{{Weight: s.n, Sure: true}}}.apply(s.c) },
	"damped":          func(s *situation) { s.flapDamping = damping{penalty: 3000, at: s.c.now} },
	"synced":          func(s *situation) { ConnectionsSynced{}.apply(s.c) },
	"not synced":      func(s *situation) { ConnectionsMissing{}.apply(s.c) },
	"stalled":         func(s *situation) { s.c.stalled(ms(s.n)) },
	"packet loss":     func(s *situation) { s.c.loss.on = true },
	"delays":          func(s *situation) { s.c.delays.until = never; s.c.updateSymptoms() },
	"failover":        func(s *situation) { s.c.failover(Failover{Group: "web"}) },
	"failover to lb1": func(s *situation) { s.c.failover(Failover{To: "lb1"}) },
	"VIPs up":         func(s *situation) { s.addressesChanged(AddressResult{Result: Up}) },
	"VIPs lost":       func(s *situation) { s.addressesChanged(AddressResult{Result: Lost}) },
	"VIPs expiring":   func(s *situation) { s.addressesChanged(AddressResult{Result: Expiring}) },
	"VIPs failed":     func(s *situation) { s.addressesChanged(AddressResult{Result: Failed}) },
	"VIPs left":       func(s *situation) { s.addressesChanged(AddressResult{Result: Leftover}) },

	// The network.
	"reaches":          func(s *situation) { Witnessed{Begun: s.c.now, Answered: s.n}.apply(s.c) },
	"stranger answers": func(s *situation) { s.answered(Answered{Interface: "eth0", MAC: MAC{6, byte(s.n)}}) },
	"stranger claims":  func(s *situation) { Claimed{"web", MAC{6}}.apply(s.c) },
	"own answer":       func(s *situation) { s.answered(Answered{Interface: "eth0", MAC: s.c.cfg.MACs[0]}) },
	"VIP pings":        func(s *situation) { Examined{Group: "web", Ping: true}.apply(s.c) },
	"machine found":    func(s *situation) { Examined{Group: "web", Machine: true}.apply(s.c) },
	"no machine found": func(s *situation) {
		for range s.n {
			Examined{Group: "web"}.apply(s.c)
		}
	},
	"unanswered": func(s *situation) {
		for range s.n + 1 { // the last probe is under way
			s.probe.asked("eth0")
		}
	},

	// The course of a test.
	"turn": func(s *situation) { s.turn() },
	"pace": func(s *situation) { s.c.paceProbes() },
	"then": func(s *situation) { s.c.actions = nil }, // what was done so far is not part of the effects
	"after": func(s *situation) { // the directors that are not silent keep sending adverts
		for _, p := range s.c.peers {
			if p.heard == s.c.now {
				s.hear(p, s.c.now+ms(s.n))
			}
		}
		s.c.now += ms(s.n)
	},
}

var peerPhrases = map[string]func(*situation){
	// Its adverts.
	"standby":     func(s *situation) { s.its().State = Standby; s.findHolder() },
	"init":        func(s *situation) { s.its().State = Init },
	"candidate":   func(s *situation) { s.its().State = Candidate },
	"voting":      func(s *situation) { s.its().State = Voting },
	"releasing":   func(s *situation) { s.its().State = Releasing },
	"recovering":  func(s *situation) { s.its().State = Faulty },
	"fault":       func(s *situation) { s.its().Flags &^= Eligible },
	"not up":      func(s *situation) { s.its().Flags &^= IsUp },
	"damped":      func(s *situation) { s.its().Flags |= Damped },
	"planned":     func(s *situation) { s.its().Flags |= Planned },
	"adopting":    func(s *situation) { s.its().Flags |= Adopting },
	"priority":    func(s *situation) { s.its().Priority = uint16(s.n) },
	"other group": func(s *situation) { s.its().ID = ID("mail") },
	"stopping":    func(s *situation) { s.p.adv.Flags |= Leaving },
	"no witness":  func(s *situation) { s.p.adv.Flags |= WitnessesSilent },
	"deaf":        func(s *situation) { s.p.adv.Flags |= ReceivesNothing },
	"reaches":     func(s *situation) { s.p.adv.Reach, s.p.adv.Witnesses = uint8(s.n), 2 },
	"dead after":  func(s *situation) { s.p.adv.Dead = uint16(s.n) },
	"no advert":   func(s *situation) { s.p.advSeq = 0 },
	"advert age":  func(s *situation) { s.p.advAt = s.ago() },
	"has ours of": func(s *situation) { s.c.sent[s.p.confirm].at = s.ago() },
	"restarted":   func(s *situation) { s.p.boot++ },
	"silent":      func(s *situation) { s.hear(s.p, s.ago()); s.findHolder() },
	"left":        func(s *situation) { s.p.left = true; s.findHolder() },
	"sees lb9":    func(s *situation) { s.its().Holder, s.its().HolderTerm = "lb9", uint32(s.n); s.heard(s.its()) },
	"sees lb2 seq": func(s *situation) {
		s.its().Holder, s.p.adv.Heard = "lb2", []Heard{{Node: "lb1"}, {"lb2", 1, uint16(s.n), 0}}
	},
	"holds": func(s *situation) {
		s.its().State, s.its().Term = Active, uint32(s.n)
		s.its().Flags |= IsUp
		s.heard(s.its())
		s.findHolder()
	},

	// Its other messages.
	"pings":        func(s *situation) { s.receive(Message{Kind: KindPing, Advert: s.p.adv}) },
	"asks":         func(s *situation) { s.receive(Message{Kind: KindVote}) },
	"asks as heir": func(s *situation) { s.receive(Message{Kind: KindVote, Planned: true}) },
	"grants":       func(s *situation) { s.receive(Message{Kind: KindGrant}) },
	"aborts":       func(s *situation) { s.receive(Message{Kind: KindAbort}) },
	"offers":       func(s *situation) { s.receive(Message{Kind: KindHandover, Node: "lb1"}) },
	"offers lb9":   func(s *situation) { s.receive(Message{Kind: KindHandover, Node: "lb9"}) },
	"took":         func(s *situation) { s.receive(Message{Kind: KindTook}) },
	"refuses":      func(s *situation) { s.receive(Message{Kind: KindRefuse}) },
	"yields":       func(s *situation) { s.receive(Message{Kind: KindYield}) },
	"preempts":     func(s *situation) { s.receive(Message{Kind: KindRequest, Node: s.p.name}) },

	// Its part in a move.
	"is heir":   func(s *situation) { s.handOver(s.p.name, Reason{}, Standby) },
	"is wanted": func(s *situation) { s.c.failover(Failover{To: s.p.name}) },

	// Its answers on the network of the VIPs.
	"claims":   func(s *situation) { s.claimedBy(s.mac()) },
	"confirms": func(s *situation) { s.holderAnswered(HolderAnswered{"web", "eth0", s.mac(), 2 * time.Second, false}) },
	"verified": func(s *situation) { s.holderAnswered(HolderAnswered{MAC: s.mac()}) }, // it says that it holds nothing
	"unsigned": func(s *situation) { s.holderAnswered(HolderAnswered{MAC: s.mac(), Unsigned: true}) },
	"answers": func(s *situation) {
		for range max(s.n, 1) {
			s.probe.asked("eth0")
			s.answered(Answered{Interface: "eth0", MAC: s.mac()})
		}
	},
}

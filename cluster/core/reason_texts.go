package core

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// Code identifies a reason. It is suitable as a metric label.
type Code string

// sentences has the sentence of each code. String replaces %s by the other director,
// %a by the age, %n and %o by the numbers, %m by the MAC address and %t by the text.
var sentences = make(map[Code]string)

func newCode(name, sentence string) Code {
	sentences[Code(name)] = sentence
	return Code(name)
}

// The reason codes.
var (
	// Why a group is in its state.
	Started         = newCode("started", "started")
	HolderKnown     = newCode("holder-known", "%s is active")
	StartHeld       = newCode("start-hold-over", "no active director found during the start delay")
	AllHeard        = newCode("all-heard", "adverts received from every director, none is active")
	Adopted         = newCode("adopted", "an earlier ipvsd process left the VIPs here, and no other director is active")
	OnlyDirector    = newCode("only-director", "this is the only director")
	HolderSilent    = newCode("holder-silent", "no advert from %s for %a")
	HolderDead      = newCode("holder-dead", "no advert from %s for %a, and the VIP doesn't answer")
	HolderGone      = newCode("holder-gave-up", "%s released the VIPs")
	HolderLeft      = newCode("holder-left", "%s left the cluster")
	NoHolder        = newCode("no-holder", "no other director was active")
	Refuted         = newCode("refuted", "%s is alive")
	HandedOver      = newCode("handed-over", "handed over by %s")
	ByOperator      = newCode("operator", "requested by an operator")
	AddressesUp     = newCode("addresses-up", "VIPs added")
	HigherTerm      = newCode("higher-term", "%s was also active, and has the higher election number")
	HigherPrio      = newCode("higher-priority", "%s was also active, and has the higher priority")
	LowerName       = newCode("lower-name", "%s was also active, and its name sorts first")
	OtherHealthy    = newCode("other-healthier", "%s was also active, and is healthier")
	SeenElsewhere   = newCode("seen-elsewhere", "other directors report that %s is active with a higher election number")
	HardFault       = newCode("fault", "%t")
	Recovered       = newCode("recovered", "ready to take over")
	Degraded        = newCode("degraded", "%t; %s is healthier")
	FewerWitness    = newCode("fewer-witnesses", "only %n of %o witnesses answer here; %s reaches more of them")
	Isolated        = newCode("isolated", "no other director and no witness answers")
	QuorumLost      = newCode("quorum-lost", "quorum lost: only %n of %o directors confirm this one as active")
	LeaseLapsed     = newCode("lease-lapsed", "ipvsd or its machine was stalled for %a, longer than the lifetime of the VIPs")
	AddressLost     = newCode("address-lost", "this director lost a VIP")
	AddressFailed   = newCode("address-failed", "VIP error: %t")
	Preempted       = newCode("preempted", "preempted by %s, which has a higher priority")
	ServesMore      = newCode("serves-more", "this director can't serve %t, but %s can")
	Stopping        = newCode("stopping", "stopping")
	SuccessorHas    = newCode("successor-has-it", "%s took over")
	NoSuccessor     = newCode("no-successor", "no other director can take over")
	SuccessorSilent = newCode("successor-silent", "%s doesn't answer the handover request")
	SuccessorNo     = newCode("successor-refuses", "%s cannot take over")
	GroupRemoved    = newCode("group-removed", "no longer configured")
	VoteFailed      = newCode("vote-failed", "only %n of %o directors voted for this one")

	HolderUnconfirmed = newCode("holder-unconfirmed",
		"no advert from %s for %a, and it doesn't confirm that it has the VIP; a switch may be answering ARP for it from %m")

	// Why a group does not act.
	Listening     = newCode("listening", "just started, waiting for adverts from other directors")
	HolderActive  = newCode("holder-active", "%s is active")
	PeerHears     = newCode("peer-hears-holder", "%s still receives adverts from the active director")
	NotYetDead    = newCode("not-yet-dead", "no advert from %s, but not yet for long enough to take over")
	WireAnswers   = newCode("wire-answers", "no advert from %s, but the VIP still answers from %m")
	HeldRemote    = newCode("held-remote", "no advert from %s, but %t")
	UnknownHolder = newCode("held-by-unknown", "the VIP answers from %m, possibly a director whose adverts don't arrive here")
	WireAsked     = newCode("wire-asked", "checking whether the VIP still answers")
	NoWitness     = newCode("no-witness", "none of %o witnesses answers")
	Holding       = newCode("holding-off", "waiting after losing the VIPs")
	RankWait      = newCode("rank", "waiting for better-ranked directors (%n) to take over first")
	BackOff       = newCode("back-off", "waiting after a failed vote")
	NoMajority    = newCode("no-majority", "only %n of %o directors are connected, not the majority")
	GrantGiven    = newCode("grant-given", "this director voted for %s")
	PreemptWaits  = newCode("preempt-waits", "waiting to preempt %s until preempt_delay has passed and this director is ready")
	Serving       = newCode("serving", "active")
	Awaiting      = newCode("awaiting-successor", "waiting for %s to take over")

	// Reported in notes only.
	Skew          = newCode("config-skew", "%s has a different configuration")
	DirectorCount = newCode("director-count", "%s is configured for %n directors, this one for %o")
	DuplicateName = newCode("duplicate-name", "another ipvsd process also uses the director name %s")
	NotHeardBy    = newCode("not-heard-by", "%s does not receive adverts from this director")
	ForeignAnswer = newCode("foreign-answer", "the VIP also answers from %m, which is not the active director: "+
		"if that is a real server, run `ipvsd realserver setup --vip VIP` there (add --method unless it uses dr)")
	ManyAnswers = newCode("many-answers", "the VIP answers from more than %o machines that are not directors "+
		"(%n more answers): are the answers forged?")
	Conflict       = newCode("conflict", "split brain: %s was active at the same time")
	Stall          = newCode("stall", "ipvsd or its machine was stalled for %a")
	RefutedBurst   = newCode("suspicion-refuted", "no advert from %s for %a, but it is alive")
	TooManyPeers   = newCode("too-many-directors", "too many directors; %s is ignored")
	SlowedDown     = newCode("slowed-down", "this director took over too often recently, so its next takeover waits %n times as long")
	FailoverFailed = newCode("failover-failed", "%t")

	// Reported in notes while the network has problems.
	PeerReceivesNothing = newCode("peer-receives-nothing", "%s received nothing from directors or witnesses, so its adverts were ignored: check its cable and firewall")
	PacketLoss          = newCode("packet-loss", "messages from the other director are often lost, so a takeover waits up to %a longer: check the network")
	LateConfirmations   = newCode("late-confirmations", "replies from the other directors are often late, "+
		"so they wait %a before they take over from this one: check the network and the load of the machines")
)

// Reason is why something happened or did not happen. It is comparable. String
// returns it as a sentence.
type Reason struct {
	Code  Code
	Node  string        // the other director
	Age   time.Duration // of the silence, stall or other condition
	N, Of int
	MAC   MAC
	Text  string // details, such as the text of a fault
}

func (r Reason) String() string {
	s := cmp.Or(sentences[r.Code], string(r.Code))
	return strings.NewReplacer("%s", r.Node, "%a", brief(r.Age), "%n", fmt.Sprint(r.N), "%o", fmt.Sprint(r.Of),
		"%m", r.MAC.String(), "%t", cmp.Or(r.Text, string(r.Code))).Replace(s)
}

func brief(d time.Duration) string {
	if d < 10*time.Second {
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.0f s", d.Seconds())
}

// same reports whether two reasons differ only in numbers or the MAC address,
// so that a second report is not needed. Any machine on the segment can answer
// from ever new MAC addresses.
func (r Reason) same(o Reason) bool {
	return r.Code == o.Code && r.Node == o.Node && r.Text == o.Text
}

// Package core decides which director holds which group of VIPs. To claim a group is to become its holder.
//
// It is deterministic: Step changes the state of a Core and returns actions. The package does no I/O, reads no clock,
// starts no goroutine and writes no log; random numbers depend only on Config.Seed and Config.Boot. One goroutine,
// that of the caller, owns a Core.
//
// The protocol extends VRRP (RFC 9568). Every director sends adverts. Terms, as in Raft, decide which of two holders
// keeps a group. ARP, neighbor discovery and holder queries show whether a silent director still serves its VIPs.
// VIPs have a lifetime in the kernel, so a process that hangs loses them automatically.
//
// Call Step for each event and carry out its actions in order; Drop must complete before the next one. At
// NextDeadline, call Step with Tick, but deliver everything that was received before: after a stall, the core must
// first process what it missed.
//   - config.go: the times of the profiles standard, fast and relaxed: after which silence a director is suspected and
//     replaced; the waits after a start and after a fault; how many directors and groups there can be
//   - other_directors.go: which directors count as alive, late or dead, also if their profiles differ
//   - removed_directors.go: when a director that the configuration no longer lists stops counting
//   - takeover.go: whether and when a standby takes over, and which one is first
//   - lost_network.go: when a director that has lost its own address or a route gives way
//   - unheard_standby.go: when a holder that has lost a network, and the messages with it, gives way; readiness.go: what it is told
//   - probe_pace.go: when and how often it asks by ARP and by holder queries before
//   - votes_for_takeover.go: quorum = "majority": how many directors must agree, and the pause after a failed vote
//   - witness_answers.go: whether a witness must have answered, and for how long its answer counts; what
//     happens to a director that sends but receives nothing
//   - address_answers.go: how many ARP requests must stay unanswered before a takeover; how many other machines that
//     answer for an address are reported, and how often
//   - proof_of_life.go: for how long ARP answers prevent a takeover, although a switch may have sent them
//   - loss_and_delays.go: longer times while packets are lost or answers are late, and when they end
//   - active_director.go: how the holder renews and defends the addresses, for how long they last without it, how long
//     they may take to come up, and when it drops them because it is cut off
//   - flap_damping.go: for how long a director that often lost its addresses comes last; slows down frequent takeovers
//   - ability.go: the comparison of what two directors would serve; who_would_serve.go: the moves that it forbids and causes,
//     and withdrawn directors
//   - better_director.go: moves to a director with higher priority (preempt) or fewer faults, and the wait before that
//     (how much higher: config.go)
//   - trackweight.go, would_hold.go: answers for advice, and for the test of a new file; they decide no election
//   - prepare_handover.go: what a planned move waits for before it begins
//   - handover.go: the steps of a planned move, their time limits, and for how long both directors have the addresses
//   - operator_failover.go: `ipvsd failover`, its time limit, why a director can't take over
//   - choice.go: for how long a group stays where an operator has moved it; shared_faults.go: if all directors had a fault then
//   - stop.go: when a stop begins, and how a director leaves
//   - two_holders.go: which of two active directors keeps the addresses; find_holder.go: who is active
//   - group_states.go: what ends the wait after a start; the faults that lower a priority or exclude a director
//   - repair.go: when the wait after a fault ends early
//   - restart.go: what a process leaves to the next one, and for how long that one gives no vote
//   - core.go: Step, when adverts and pings are sent, and what follows if this process stood still
//   - receive_message.go: ignores old and repeated messages; notes that a director has another configuration, has the
//     same name or doesn't receive ours; message.go, message_encoding.go: the messages
//   - reason_texts.go: all reasons as operators read them, with times; election_status.go, input.go, action.go
package core

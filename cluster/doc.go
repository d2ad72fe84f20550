// Package cluster runs one director of a cluster. It connects the election (cluster/core) with the messages between
// directors (cluster/gossip), the VIPs and neighbors of this machine (cluster/vip), and the witnesses. cluster/core
// decides which director holds an address; only groups with holders = "all", which every director holds so that
// routers can spread the clients (ECMP), need no election.
//
// The goroutine of Node.Run owns the core and the parts that carry out its actions. Other goroutines pass it functions to call.
// Only the removal of VIPs, and changes of those that all directors have, block it.
// If only the context of Run ends, as for a restart,
// the VIPs stay until their lifetime is over, and the next process adopts them.
//   - node.go: the order of a stop, and which settings need a restart; loop.go: the goroutine of Run
//   - clock.go: the clock and the timer of that goroutine
//   - notes_and_role_changes.go: how long the election's warnings (notes) stay in the status, and how often the same
//     one is logged; the log lines and the hooks for a new role
//   - ask_witnesses.go: which machines are witnesses if none are configured, and how often they are asked
//     (core/witness_answers.go: how long an answer counts)
//   - probe_addresses.go: ARP requests for the addresses of a silent director; probed_interfaces.go: on which
//     interfaces, and for how many addresses
//   - holder_queries.go: asks the process of a silent director whether it holds the addresses, and answers that
//   - add_and_remove_addresses.go: carries out the election's decisions, also after a restart; reports lost addresses
//   - address_changes.go: how long the kernel may take for that, and when the loop waits for it
//   - balancing_directors.go: which directors may balance packets, if directors are also real servers
//   - watch_interfaces.go: how often interfaces and routes are read; lost_network.go: which own ones are missing
//   - status.go: the directors and groups in `ipvsd status`, and when one is "silent"; options.go
//   - ecmp_decision.go: when a director gives up the addresses that all have (holders = "all") or announces them again,
//     the pauses before that, and how often the directors report to each other
//   - ecmp_addresses.go: adds and removes them; how long a director that stops still forwards for the routers
//   - ecmp_messages.go: what the directors tell each other about them, such as finished drains (how many at once)
//   - ecmp_status.go: which directors have them, and which one of them comes first
package cluster

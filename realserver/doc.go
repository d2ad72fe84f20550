// Package realserver prepares a real server of IPVS for the packets that a director forwards to it, and can restore
// the previous state. Each forwarding method has its own requirements:
//   - dr: the director forwards the frame with the VIP as destination, so the real server must own the VIP but must
//     not announce it on the network. IPv4: the VIP is a /32 on lo, with arp_ignore=1 and arp_announce=2 set before
//     it is added. IPv6: the VIP is a /128 on lo and needs no sysctl, because Linux answers a neighbor solicitation
//     only for addresses of the interface that received it.
//   - tun: the packet arrives inside another IP packet. The VIP is on tunl0 or ip6tnl0. This interface must be up,
//     and its rp_filter must not be strict, because replies to the client leave through another interface.
//   - gue, gre: as tun, but inside of UDP (the kernel must be told the port), or with the VIP on gre0 or ip6gre0.
//   - nat: replies must pass through the director. The real server does not have the VIP, and must not accept ICMP
//     redirects that bypass the director.
//
// The Record on disk holds the previous state: it is written before the first change and deleted when everything is
// restored. The package changes only the addresses, files and values in its record. It never changes the operator's
// routes or the IPVS table.
//   - setup_options.go: which VIPs, methods and ports are accepted, also in a second setup; the default port for GUE
//   - desired_state.go: labels such as lo:0; sysctl.go: which kernel settings are changed, to which values
//   - plan_setup.go: the order of the steps, and what makes a setup impossible; step.go: how they are printed
//   - setup_teardown.go: carries them out, and the notes at the end, such as the MTU; teardown_record.go: the old
//     values that teardown restores; validate.go: a damaged record is refused; hidden_addresses.go: what else arp_ignore hides
//   - after_reboot.go: the files that restore the setup after a reboot; persist_decision.go: when setup writes them
//   - restore_script.go: the script among those files; operator_entries.go: the VIPs that the operator configures, too
//   - retry.go: the ports and interfaces of --retry; retry_filter.go: the tc filter that drops their resets
//   - status_report.go: what `ipvsd realserver status` checks and prints (cmd/ipvsd/realserver.go: its exit status);
//     listening_sockets.go: which programs serve the VIP
//   - diagnosis.go: judges what the node does with a VIP, however it was set up. Its parts are arp.go, tunnel.go,
//     misplaced_addresses.go, local_director.go and return_path.go; route_lookup.go and firewall_rules.go judge
//     the routes and rules that machine.go gets from the kernel;
//     redirect_rules.go: which rules can't replace a lost VIP; other_holders.go: who else answers for a VIP
//   - read_and_change_kernel.go: reads the machine's addresses and routes, and makes the changes; present_state.go
package realserver

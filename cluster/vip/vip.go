// Package vip keeps the wanted virtual IP addresses (VIPs) on the machine's interfaces and announces them to the
// neighbors: by gratuitous ARP (RFC 5227, RFC 826) and unsolicited neighbor advertisements (RFC 4861). It does not
// decide which director holds a VIP: the caller of Set does.
//
// The goroutine in Keeper.Run owns all mutable state. Other goroutines send it requests and wake it. Whatever woke
// it, it reads the kernel's state, plans and applies.
//
// The package recognizes its own addresses by their metric, which is Mark. The kernel stores the metric with the
// address since Linux 4.18, so a new process finds the addresses that a killed one left behind. An address without
// this metric belongs to the host and is never removed.
//   - claims.go: which of the marked addresses are this director's; observe.go: addresses that another program manages
//   - announce.go: how often the neighbors are told where an address is, at first and later
//   - budget.go: how many ARP packets may be sent in a second; holder_proof.go: signatures of holder frames
//   - send_neighbor_packets.go: with which packets (ARP requests and replies); neighbor_packet_format.go: their bytes
//   - address_conflict.go: asks, before it adds an address, whether another machine has it, for how long, and when
//     again (for an address that is already here: cluster/core/address_answers.go)
//   - select_interface.go: which interface gets an address if the file names none, and when it moves to another one
//   - plan_address_changes.go: the steps to add, move and remove addresses; their labels, flags and lifetimes
//   - order.go: keeps IPv4 VIPs behind the machine's own addresses; routes.go: their routes and rules
//   - losses.go: which own addresses and routes the machine has lost; address_gap.go: health checks and ARP meanwhile
//   - reconcile.go: puts back addresses that another program removed, at once or after a pause, and logs it
//   - keeper.go: how often the addresses are checked, and the pauses after errors
//   - apply_and_wait.go: changes during a failover, which wait for the kernel
//   - accept_packets.go: packets for an address that this director has just given up
//   - interfaces_and_routes.go: reads and changes the kernel's state; advice about its errors, such as missing rights
//   - neighbor_watcher.go: receives the ARP packets of other machines
package vip

import (
	"net/netip"
	"time"

	"github.com/ipvsd/ipvsd/realserver/host"
)

// Mark is the metric of the addresses that this package manages: "vip" in
// ASCII. `ip addr` shows it as "metric 7760240".
const Mark = 0x766970

// NoExpiry is the remaining lifetime of an address that never expires.
const NoExpiry = 1<<32 - 1

// Want is a virtual address that this machine must hold.
type Want struct {
	Addr      netip.Prefix // /32 or /128 unless the configuration says otherwise
	Interface string       // name or alternative name; "": KernelState.InterfaceFor selects it
	// Probe checks, before the address is added, whether another machine has
	// it, and does not add it while one has. The check takes 150 ms. It is
	// skipped if this machine holds the address already.
	Probe bool
	// Lifetime makes the kernel remove the address unless Set is called again
	// in time, so that a hung or killed process loses it. The kernel counts in
	// seconds, so the value is rounded up. 0: the address stays until it is
	// removed, even if the process is killed.
	Lifetime time.Duration
	// Muted holds the address without announcing it. Use it while another
	// machine takes the address over: a later announcement from this machine
	// would send clients back to it.
	Muted bool

	Label  string // of an IPv4 address; "": the interface's name and ":vip"
	Routes string // one on each line, see host.ParseRoute; the machine has them while it has the address
	Rules  string // the same for host.ParseRule
}

// seconds returns the lifetime in the kernel's unit.
func (w Want) seconds() uint32 {
	if w.Lifetime <= 0 {
		return NoExpiry
	}
	return uint32((w.Lifetime + time.Second - 1) / time.Second)
}

// Held is an address that the kernel has on an interface, whether ipvsd added
// it or not.
type Held struct {
	Addr      netip.Prefix
	Interface string
	Managed   bool   // it has the metric Mark
	Loopback  bool   // its interface is the loopback interface
	Secondary bool   // the kernel removes it with the primary address of its subnet, unless promoted
	HasPeer   bool   // it is one end of a point-to-point pair
	Seconds   uint32 // remaining lifetime, or NoExpiry

	// Only for an IPv4 address that ipvsd added, see Step:
	CustomLabel string
	PrefixRoute bool
}

// Link is a network interface.
type Link struct {
	Name     string
	AltName  string // alternative names, separated by spaces
	Index    int    // changes when the interface is recreated
	MAC      [6]byte
	Ethernet bool // it has a MAC address and uses ARP or neighbor discovery, so addresses can be announced
	Loopback bool
	Up       bool // administratively up
	Carrier  bool // up, and the cable is connected

	VRF host.VRF // zero: the default VRF

	albPorts string // see albPortsOf; "": it is on no balance-alb bond
}

// Default is a default route in the VRF of its interface.
type Default struct {
	IPv6      bool
	Interface string
	Metric    int
	Gateway   netip.Addr // zero on a link without neighbors
}

// KernelState is the state of interfaces, addresses and routes that was read from the
// kernel.
type KernelState struct {
	Links    []Link
	Held     []Held
	Defaults []Default // only read if InterfaceFor needs them
	Paths    []Path

	// Home is the name of the VRF in which InterfaceFor looks first. Read leaves
	// it "", which is the default VRF.
	Home string
}

// State is the state of a wanted address.
type State string

// The states of a wanted address.
const (
	Waiting State = "waiting"        // not tried yet
	Holding State = "held"           // added by ipvsd, on its interface
	Own     State = "held, not ours" // the host has it as an address of its own, which ipvsd does not change
	Failed  State = "failed"         // not held; Status.Err has the reason
	Expired State = "lapsed"         // its lifetime ended because Set was not called again in time

	// Only after Keeper.Observe:
	Here State = "another program's, here"
	Away State = "another program's, not here"
)

// Status is the status of one wanted address.
type Status struct {
	Want        // with the selected Interface, if the want names none
	State       State
	Since       time.Time // when State last changed
	Up          time.Time // when the address was added, or found on the interface
	AnnouncedAt time.Time // time of the first announcement since the address is held; zero: none yet
	Announced   int       // number of announcements since the address is held
	Repaired    int       // how often it was added again after another program had removed it
	Unrenewed   bool      // the last attempt to renew its lifetime failed; Err has the reason
	Foreign     bool      // another program has added it, so the keeper never adds it again
	Err         string    // "" if there is no problem; may also be set for a held address
}

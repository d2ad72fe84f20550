package ordinary

// knownFailures are the cells that fail by a fault of this tree's ipvsd. Each must fail until it leaves the list.
var knownFailures = []string{
	// Connection sync doesn't copy the translated addresses and ports.
	"snat/failover-and-back",
	"marked-snat/failover-and-back",

	// Without any NAT chain, the kernel stops translating open connections.
	"snat/firewall-reload",
	"snat-true/firewall-reload",
	"marked-snat/firewall-reload",

	// The flow's first datagram has made an entry without translation.
	"snat/early-udp-sender",
	"snat-true/early-udp-sender",
	"marked-snat/early-udp-sender",
}

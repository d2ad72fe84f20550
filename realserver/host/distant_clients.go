package host

import "net/netip"

// DistantClients stand for clients in route lookups; the key is true for IPv6. The addresses are reserved for
// documentation (RFC 5737, RFC 3849). Nothing is sent to them.
var DistantClients = map[bool]netip.Addr{false: netip.MustParseAddr("198.51.100.1"), true: netip.MustParseAddr("2001:db8:ffff::1")}

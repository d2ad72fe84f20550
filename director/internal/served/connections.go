package served

import (
	"bufio"
	"encoding/hex"
	"io"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/director/table"
)

const (
	connectionsFile = "/proc/thread-self/net/ip_vs_conn"

	// Before Linux 6.14, the kernel walks its table from the start for each page of that file. The table is in the order
	// of a hash, so its beginning is a sample of it.
	maxLines    = 4096
	maxReadTime = 40 * time.Millisecond
)

// flow identifies a connection.
type flow struct{ from, to netip.AddrPort }

// connection is an entry of the kernel's table.
type connection struct {
	real  netip.AddrPort
	state string
	left  int // seconds until it expires
}

// lookup is what the kernel's table has about the clients that have arrived.
type lookup struct {
	found map[flow]connection // nil: the table was not read
	whole bool                // the clients that were not found are not in the table
}

// findConnections looks for the clients in a table in the format of /proc/net/ip_vs_conn, until late returns true.
// It skips entries that have had no packet for longer than age: they are from an earlier use of the client's port.
func findConnections(r io.Reader, a arrivals, t table.Timeouts, age time.Duration, late func() bool) lookup {
	lifetime := map[string]int{ // in seconds; the kernel has no setting for the other states
		"ESTABLISHED": int(t.TCP), "FIN_WAIT": int(t.TCPFin), "TIME_WAIT": 120, "SYN_RECV": 60, "CLOSE_WAIT": 60, "LAST_ACK": 30, "CLOSE": 10,
	}
	wanted := map[flow]bool{}
	for to, clients := range a.clients {
		for _, from := range clients {
			wanted[flow{from, to}] = true
		}
	}
	l := lookup{found: map[flow]connection{}}
	lines := bufio.NewScanner(r)
	for n := 1; len(l.found) < len(wanted) && lines.Scan(); n++ {
		if f, c, ok := parseConnection(lines.Text()); ok && wanted[f] && lifetime[c.state]-c.left <= int(age.Seconds())+2 {
			l.found[f] = c
		}
		if n == maxLines || n%32 == 0 && late() {
			return l
		}
	}
	l.whole = lines.Err() == nil
	return l
}

// parseConnection parses a line such as "TCP C0A80001 D2F0 C0A80069 0050 C0A80065 0050 SYN_RECV 57".
func parseConnection(line string) (f flow, c connection, ok bool) {
	fields := strings.Fields(line)
	if len(fields) < 9 || fields[0] != "TCP" {
		return f, c, false
	}
	f = flow{parseEndpoint(fields[1], fields[2]), parseEndpoint(fields[3], fields[4])}
	left, err := strconv.Atoi(fields[8])
	c = connection{parseEndpoint(fields[5], fields[6]), fields[7], left}
	return f, c, err == nil && f.from.IsValid() && f.to.IsValid() && c.real.IsValid()
}

// parseEndpoint returns an invalid value for invalid text.
func parseEndpoint(address, port string) netip.AddrPort {
	p, err := strconv.ParseUint(port, 16, 16)
	if err != nil {
		return netip.AddrPort{}
	}
	if b, err := hex.DecodeString(address); err == nil && len(b) == 4 {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(b)), uint16(p))
	}
	a, _ := netip.ParseAddr(address)
	return netip.AddrPortFrom(a, uint16(p))
}

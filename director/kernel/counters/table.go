package counters

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"net/netip"
	"os"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// Server is a real server of one virtual service, with the numbers of its connections.
type Server struct {
	Addr             netip.AddrPort
	Active, Inactive uint32
	TCP              bool // the virtual service can have TCP connections
}

// Table reads the connections of all real servers. The zero value is ready for use.
type Table struct{ procFile }

// Read returns the real servers. They are valid until the next call.
func (t *Table) Read() (iter.Seq[Server], error) {
	text, err := t.read("ip_vs", false)
	return parseServers(text), err
}

// parseServers parses lines such as
//
//	TCP  C0A80069:0050 rr
//	  -> C0A80065:0050      Route   1      3          20
func parseServers(text []byte) iter.Seq[Server] {
	return func(yield func(Server) bool) {
		var s Server
		for line := range bytes.Lines(text) {
			line, isReal := bytes.CutPrefix(line, []byte("  -> "))
			if !isReal {
				s.TCP = bytes.HasPrefix(line, []byte("TCP")) || bytes.HasPrefix(line, []byte("FWM"))
				continue
			}
			endpoint, line, _ := bytes.Cut(line, []byte(" "))
			s.Inactive, line = lastNumber(line)
			s.Active, _ = lastNumber(line)
			if s.Addr = host.ParseIPVSEndpoint(endpoint); s.Addr.IsValid() && !yield(s) {
				return
			}
		}
	}
}

// lastNumber returns the number at the end of a line, and what is before it.
func lastNumber(line []byte) (n uint32, rest []byte) {
	i := len(line)
	for i > 0 && line[i-1] <= ' ' {
		i--
	}
	for place := uint32(1); i > 0 && '0' <= line[i-1] && line[i-1] <= '9'; i, place = i-1, place*10 {
		n += uint32(line[i-1]-'0') * place
	}
	return n, line[:i]
}

// Size is the size of the connection table. Its zero value means that the module ip_vs isn't loaded.
type Size struct {
	Buckets uint64 // of the hash table, which all network namespaces share
	Entries uint64 // the connections and persistence templates of this network namespace's real servers
}

// Chain returns the average number of entries in a bucket. The kernel compares a packet with about half of them.
func (s Size) Chain() float64 { return float64(s.Entries) / float64(max(s.Buckets, 1)) }

// ReadSize adds up the kernel's counters. It doesn't read the list of connections.
func ReadSize(ctx context.Context, kernel table.Kernel) (Size, error) {
	file, err := os.Open(procNet + "ip_vs")
	if os.IsNotExist(err) {
		return Size{}, nil
	} else if err != nil {
		return Size{}, err
	}
	defer file.Close()
	s, persistent, err := parseSize(file)
	if err != nil || !persistent {
		return s, err
	}
	have, err := kernel.Read(ctx) // only netlink has the templates; it needs 600 bytes for each real server
	for _, c := range have.Reals {
		s.Entries += uint64(c.Persistent)
	}
	return s, err
}

// parseSize also reports whether a virtual service is persistent. It keeps only one line, because each scrape calls it.
func parseSize(r io.Reader) (s Size, persistent bool, _ error) {
	lines := bufio.NewScanner(r)
	lines.Scan()
	if _, err := fmt.Sscanf(lines.Text(), "IP Virtual Server version %s (size=%d)", new(string), &s.Buckets); err != nil {
		return Size{}, false, fmt.Errorf("read the size of the connection table from /proc/net/ip_vs: %v", cmp.Or(lines.Err(), err))
	}
	for lines.Scan() {
		persistent = persistent || bytes.Contains(lines.Bytes(), []byte("persistent"))
		for server := range parseServers(lines.Bytes()) {
			s.Entries += uint64(server.Active) + uint64(server.Inactive)
		}
	}
	return s, persistent, lines.Err()
}

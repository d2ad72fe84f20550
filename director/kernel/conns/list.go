// Package conns reads the kernel's table of IPVS connections: its entries and its size.
//
// The list of entries is expensive. The kernel returns one page, about 60 entries, for each read, and before Linux 6.14
// it walks the hash buckets from the first one each time. With 2^20 buckets, one walk takes about 10 ms even if they are
// empty. So every caller needs a time limit. The list is in the order of a hash, so its beginning is a sample of it.
//
// Source: net/netfilter/ipvs/ip_vs_conn.c and fs/seq_file.c of the kernel (6.1).
package conns

import (
	"bufio"
	"context"
	"io"
	"iter"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const procNet = "/proc/thread-self/net/"

// InvalidPort marks a template whose client has moved to another real server (ip_vs_check_template). Before Linux 7.1, it
// replaces the virtual and the real port, and since then only the real one. In an Entry, it is always the virtual port, too.
const InvalidPort = 0xffff

// Entry is a connection or a persistence template.
type Entry struct {
	Protocol              table.Protocol // 0: the template of a firewall mark
	Client, Virtual, Real netip.AddrPort
	State                 string // as the kernel names it, such as SYN_RECV
	Left                  int    // seconds until it expires

	Synced bool // it came from another director; only ListOrigins sets it
	Engine bool // it has data of a persistence engine; only List sets it
}

// IsTemplate reports whether the entry has no client port. That is also true of a data connection that FTP has only announced.
func (e Entry) IsTemplate() bool { return e.Client.Port() == 0 }

// Entries is a list of entries. An error is its last element and means that the list is incomplete.
type Entries = iter.Seq2[Entry, error]

// List returns the entries of this network namespace, until ctx ends. The error is fs.ErrNotExist if the module ip_vs
// is not loaded.
func List(ctx context.Context) Entries { return list(ctx, "ip_vs_conn") }

// ListOrigins is like List, but says which entries came from other directors.
func ListOrigins(ctx context.Context) Entries { return list(ctx, "ip_vs_conn_sync") }

func list(ctx context.Context, name string) Entries {
	return func(yield func(Entry, error) bool) {
		f, err := os.Open(procNet + name)
		if err != nil {
			yield(Entry{}, err)
			return
		}
		defer f.Close()
		Scan(&pages{ctx: ctx, file: f})(yield)
	}
}

const (
	minPages = 2   // are read even after the time limit, so that a slow machine gets a sample, too
	maxLine  = 512 // with IPv6 and the data of a persistence engine
)

// pageSize is how much the kernel returns for one read, unless the list ends.
var pageSize = os.Getpagesize() - maxLine

// pages reads a list of the kernel with as few reads as possible.
type pages struct {
	ctx  context.Context
	file io.Reader
	read int
	last bool
}

// Read needs room for a page.
func (p *pages) Read(b []byte) (int, error) {
	if p.last {
		return 0, io.EOF
	}
	if p.read++; p.read > minPages && p.ctx.Err() != nil {
		return 0, p.ctx.Err()
	}
	n, err := p.file.Read(b)
	p.last = n < pageSize // asking the kernel again would cost a walk through all buckets
	return n, err
}

// Scan returns the entries in the text of a list. It skips other lines, such as the titles.
func Scan(r io.Reader) Entries {
	return func(yield func(Entry, error) bool) {
		lines := bufio.NewReaderSize(r, 2*os.Getpagesize())
		for {
			line, err := lines.ReadString('\n')
			if e, ok := Parse(line); ok && !yield(e, nil) {
				return
			}
			if err != nil {
				if err != io.EOF {
					yield(Entry{}, err)
				}
				return
			}
		}
	}
}

var protocols = map[string]table.Protocol{"TCP": table.TCP, "UDP": table.UDP, "SCTP": table.SCTP, "IP": 0}

// Parse parses a line of either list, such as
//
//	TCP C0A80001 D431 C0A80069 0050 C0A80065 0050 ESTABLISHED     897
//	TCP C0A80001 D431 C0A80069 0050 C0A80065 0050 ESTABLISHED SYNC    897
func Parse(line string) (e Entry, ok bool) {
	f := strings.Fields(line)
	if len(f) < 9 {
		return Entry{}, false
	}
	if e.Protocol, ok = protocols[f[0]]; !ok {
		return Entry{}, false
	}
	endpoint := func(i int) netip.AddrPort { return host.ParseIPVSEndpoint([]byte(f[i] + ":" + f[i+1])) }
	e.Client, e.Virtual, e.Real = endpoint(1), endpoint(3), endpoint(5)
	if e.IsTemplate() && e.Real.Port() == InvalidPort {
		e.Virtual = netip.AddrPortFrom(e.Virtual.Addr(), InvalidPort)
	}
	e.State, f = f[7], f[8:]
	if len(f) > 1 && (f[0] == "LOCAL" || f[0] == "SYNC") {
		e.Synced, f = f[0] == "SYNC", f[1:]
	}
	left, err := strconv.ParseUint(f[0], 10, 64)
	if left < 1<<31 { // the kernel prints a huge number for an entry that is overdue
		e.Left = int(left)
	}
	e.Engine = len(f) > 1
	return e, err == nil && e.Client.IsValid() && e.Virtual.IsValid() && e.Real.IsValid()
}

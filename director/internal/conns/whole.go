package conns

import (
	"bytes"
	"context"
	"hash/maphash"
	"io"
	"iter"
	"net/netip"
	"os"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/table"
)

// Whole returns, page by page, every entry that stays in the table until the last page, a few twice. An error is the last element.
//
// The kernel continues its list at the number of an entry, so it skips as many as have expired further up. A page by
// itself has no gap, and the order of the entries stays. So Whole reads the list again and again, with other borders
// between the pages, until shared entries chain the first page to the last. That takes two passes for a table at rest,
// and never ends for a large one whose entries live shorter than a pass.
func Whole(ctx context.Context) iter.Seq2[[]Entry, error] {
	return whole(ctx, func() (io.ReadCloser, error) { return os.Open(procNet + "ip_vs_conn") })
}

const quickPasses = 4 // after these, the pauses grow

func whole(ctx context.Context, open func() (io.ReadCloser, error)) iter.Seq2[[]Entry, error] {
	return func(yield func([]Entry, error) bool) {
		c := chain{seed: maphash.MakeSeed(), pageOf: map[uint64]int32{}, parent: []int32{begin, end}}
		for pass := 0; ; pass++ {
			began := time.Now()
			more, err := c.pass(ctx, open, pass, yield)
			if err != nil {
				yield(nil, err)
			}
			if err != nil || !more {
				return
			}
			worker.Sleep(ctx, time.Since(began)*time.Duration(pass-quickPasses))
			c.before, c.pageOf = c.pageOf, map[uint64]int32{}
		}
	}
}

// chain knows which pages have no gap between them. It is a disjoint-set forest.
type chain struct {
	seed           maphash.Seed
	pageOf, before map[uint64]int32 // by the hash of an entry, in this pass and in the last one
	parent         []int32          // by page
}

// The two ends of the list count as pages.
const begin, end = 0, 1

// pass reads the list once, and reports whether another pass is needed.
func (c *chain) pass(ctx context.Context, open func() (io.ReadCloser, error), pass int, yield func([]Entry, error) bool) (bool, error) {
	file, err := open()
	if err != nil {
		return false, err
	}
	defer file.Close()
	buf := make([]byte, 2*os.Getpagesize())
	size := len(buf)
	if pass > 0 { // a shorter first page moves the borders: by a half, then by other eighths
		size = os.Getpagesize() * (1 + pass*3%7) / 8
	}
	for first := true; ; first, size = false, len(buf) {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		n, err := file.Read(buf[:size])
		if err != nil && err != io.EOF {
			return false, err
		}
		last := n < min(size, os.Getpagesize()-maxLine)
		if fresh := c.add(buf[:n], first, last); len(fresh) > 0 && !yield(fresh, nil) {
			return false, nil
		}
		if done := c.root(begin) == c.root(end); done || last {
			return !done, nil
		}
	}
}

// add takes a page, and returns its entries that this pass and the last one have not had.
func (c *chain) add(text []byte, first, last bool) (fresh []Entry) {
	type key struct {
		protocol              table.Protocol
		client, virtual, real netip.AddrPort
	}
	page := int32(len(c.parent))
	c.parent = append(c.parent, page)
	if first {
		c.join(page, begin)
	}
	if last {
		c.join(page, end)
	}
	for line := range bytes.Lines(text) {
		e, ok := Parse(string(line))
		if !ok || !bytes.HasSuffix(line, []byte("\n")) {
			continue
		}
		hash := maphash.Comparable(c.seed, key{e.Protocol, e.Client, e.Virtual, e.Real})
		other, seen := c.pageOf[hash]
		if !seen {
			other, seen = c.before[hash]
		}
		if c.pageOf[hash] = page; seen {
			c.join(page, other)
		} else {
			fresh = append(fresh, e)
		}
	}
	return fresh
}

func (c *chain) root(page int32) int32 {
	for c.parent[page] != page {
		c.parent[page] = c.parent[c.parent[page]]
		page = c.parent[page]
	}
	return page
}

func (c *chain) join(a, b int32) { c.parent[c.root(a)] = c.root(b) }

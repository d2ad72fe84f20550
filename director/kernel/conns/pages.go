package conns

import (
	"bufio"
	"bytes"
	"context"
	"hash/maphash"
	"io"
	"iter"
	"net/netip"
	"os"
	"slices"

	"github.com/ipvsd/ipvsd/director/table"
)

// Pages returns, page by page, every entry that stays in the table until the last page. An error is the last element.
//
// The kernel continues its list at the number of an entry, so it skips as many as have expired further up. A page by
// itself has no gap, and the order of the entries stays. So Pages reads the list through two files, half a page apart:
// a page that shares an entry with the gapless beginning extends it. If neither page does, both files go back.
// It never ends if entries are added faster than the kernel lists them.
//
// Since Linux 7.1, the hash table resizes itself, which changes the order. Pages reads the list again after that, and
// returns only the entries that it has missed.
func Pages(ctx context.Context) iter.Seq2[[]Entry, error] {
	return readPages(ctx, func() (io.ReadSeekCloser, error) { return os.Open(procNet + "ip_vs_conn") }, readTableSize)
}

// readTableSize returns the line in which the kernel names the size of the hash table, or "" if it can't be read.
func readTableSize() string {
	file, err := os.Open(procNet + "ip_vs")
	if err != nil {
		return ""
	}
	defer file.Close()
	lines := bufio.NewScanner(file)
	lines.Scan()
	return lines.Text()
}

func readPages(
	ctx context.Context, open func() (io.ReadSeekCloser, error), size func() string,
) iter.Seq2[[]Entry, error] {
	return func(yield func([]Entry, error) bool) {
		w := walk{seed: maphash.MakeSeed(), gapless: map[uint64]bool{}, text: make([]byte, pageSize), back: pageSize}
		for i := range w.cursors {
			file, err := open()
			if err != nil {
				yield(nil, err)
				return
			}
			defer file.Close()
			w.cursors[i] = &cursor{pages: pages{ctx: ctx, file: file}, seeker: file}
		}
		for before := size(); w.readAll(yield); {
			after := size()
			if after == before {
				return
			}
			before = after
		}
	}
}

// walk is one reading of the whole list.
type walk struct {
	seed    maphash.Seed
	gapless map[uint64]bool // by the hash of each entry that was read: there is no gap before it
	cursors [2]*cursor      // the first one is read next
	text    []byte
	back    int  // bytes by which the cursors go back at a gap
	lost    bool // they have gone back, and no page has been gapless since
	done    bool
}

// cursor is an open file of the list.
type cursor struct {
	pages
	seeker io.Seeker
	offset int
	moved  bool // the file isn't at offset yet

	ahead  bool     // its last page isn't joined to the beginning yet
	first  bool     // that page is the first one
	hashes []uint64 // of that page's entries
}

// readAll reads the list from its beginning, and reports whether it got to the end.
func (w *walk) readAll(yield func([]Entry, error) bool) bool {
	for hash := range w.gapless {
		w.gapless[hash] = false
	}
	w.done = false
	w.moveTo(0)
	for !w.done {
		fresh, err := w.step()
		if err != nil {
			yield(nil, err)
			return false
		}
		if len(fresh) > 0 && !yield(fresh, nil) {
			return false
		}
	}
	return true
}

// step reads a page, and returns its new entries.
func (w *walk) step() (fresh []Entry, err error) {
	c, other := w.cursors[0], w.cursors[1]
	switch {
	case c.ahead && other.ahead:
		w.goBack()
		return nil, nil
	case c.ahead:
		w.cursors = [2]*cursor{other, c}
		return nil, nil
	}
	if fresh, err = w.read(c); err == nil && w.join(c) && other.ahead {
		w.join(other)
	}
	return fresh, err
}

func (w *walk) read(c *cursor) (fresh []Entry, err error) {
	type key struct {
		protocol              table.Protocol
		client, virtual, real netip.AddrPort
	}
	if c.moved {
		if _, err := c.seeker.Seek(int64(c.offset), io.SeekStart); err != nil {
			return nil, err
		}
	}
	n, err := c.Read(w.text)
	if err != nil && err != io.EOF {
		return nil, err
	}
	c.ahead, c.moved = true, false
	c.first, c.hashes = c.offset == 0, c.hashes[:0]
	c.offset += n
	text := w.text[:n]
	if !c.first { // the first line is the rest of an earlier read
		_, text, _ = bytes.Cut(text, []byte("\n"))
	}
	for line := range bytes.Lines(text) {
		e, ok := Parse(string(line))
		if !ok || !bytes.HasSuffix(line, []byte("\n")) {
			continue
		}
		hash := maphash.Comparable(w.seed, key{e.Protocol, e.Client, e.Virtual, e.Real})
		c.hashes = append(c.hashes, hash)
		if _, seen := w.gapless[hash]; !seen {
			w.gapless[hash] = false
			fresh = append(fresh, e)
		}
	}
	return fresh, nil
}

// join adds the cursor's page to the gapless beginning, if they overlap.
func (w *walk) join(c *cursor) bool {
	if !c.first && !slices.ContainsFunc(c.hashes, func(h uint64) bool { return w.gapless[h] }) {
		return false
	}
	for _, hash := range c.hashes {
		w.gapless[hash] = true
	}
	c.ahead, w.lost = false, false
	w.done = w.done || c.last
	return true
}

// goBack is slow, because the kernel formats all entries before the new place. So it keeps a distance that has worked.
func (w *walk) goBack() {
	if w.lost {
		w.back *= 2
	}
	w.lost = true
	w.moveTo(max(w.cursors[0].offset-pageSize-w.back, 0))
}

func (w *walk) moveTo(offset int) {
	for i, c := range w.cursors {
		c.offset = offset + i*pageSize/2
		c.moved, c.ahead, c.last = true, false, false
	}
}

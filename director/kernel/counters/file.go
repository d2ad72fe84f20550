// Package counters reads the counters of IPVS from /proc. Netlink has the same numbers, but among thirty others, and its totals
// lag by up to 2 s. These files are cheap enough for many reads a second.
//
// Source: net/netfilter/ipvs/ip_vs_ctl.c and fs/seq_file.c of the kernel (6.1).
package counters

import (
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

const procNet = "/proc/thread-self/net/"

// procFile stays open between reads, and keeps its buffer. The zero value is ready for use.
type procFile struct {
	file *os.File
	text []byte
}

// read returns the text, which is valid until the next call. The error is fs.ErrNotExist if the module ip_vs is not loaded.
//
// The kernel returns whole records, such as a virtual service with all its real servers. So a short read is the end only
// of a file with one record.
func (p *procFile) read(name string, oneRecord bool) (_ []byte, err error) {
	if p.file == nil {
		if p.file, err = os.Open(procNet + name); err != nil {
			return nil, err
		}
	}
	for p.text = p.text[:0]; ; {
		end := len(p.text)
		p.text = slices.Grow(p.text, os.Getpagesize())
		n, err := unix.Pread(int(p.file.Fd()), p.text[end:cap(p.text)], int64(end))
		if err != nil {
			p.Close() // the module may be loaded again
			return nil, err
		}
		p.text = p.text[:end+n]
		short := len(p.text) < cap(p.text)
		if n == 0 || oneRecord && short {
			return p.text, nil
		}
	}
}

// Close closes the file. The next read opens it again.
func (p *procFile) Close() {
	_ = p.file.Close() // it may be nil
	p.file = nil
}

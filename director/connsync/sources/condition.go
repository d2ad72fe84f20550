package sources

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/conntrack"
	"github.com/ipvsd/ipvsd/director/table"
)

// recoveryPause is the least time between two ends of a problem, because each makes the directors send their tables.
const recoveryPause = time.Minute

const (
	problemFull    = "its conntrack table is full; raise net.netfilter.nf_conntrack_max"
	problemFlushed = "its conntrack table was flushed"
)

// sentinel is an entry that no packet has. If it is gone, so are the copies. A single deleted copy returns only with its next record.
var sentinel = conntrack.Entry{
	Original: conntrack.Flow{Protocol: table.UDP, From: loopback(1), To: loopback(0)},
	Reply:    conntrack.Flow{Protocol: table.UDP, From: loopback(0), To: loopback(1)},
	Seconds:  120,
}

func loopback(port uint16) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port)
}

// watch is the state of Check.
type watch struct {
	cfg       *config.Config
	planted   bool // the sentinel
	evictions uint32
	problem   string
	recovered time.Time
}

// Check applies a configuration, and looks at the kernel. It returns the addresses whose translations are copied, as one
// text, and why some may be missing. When that problem ends, a table must bring them again. Call it every few seconds, from
// one goroutine. standby says whether this director needs the connections of another.
func (c *Copier) Check(cfg *config.Config, standby bool) (addresses, problem string) {
	w := &c.watch
	s := c.selection.Load()
	if cfg != w.cfg {
		w.cfg, s = cfg, selectionOf(cfg)
	}
	if s == nil {
		c.selection.Store(nil)
		*w = watch{cfg: cfg}
		return "", ""
	}
	if own, err := c.Own(); err == nil || c.own.Load() == nil {
		c.own.Store(&own)
	}
	c.selection.Store(s)
	hasRoom := func() bool { return !standby || !c.Conntrack.IsFull() }
	switch found := c.findProblem(standby); {
	case found != "" && found != w.problem:
		c.Log.Warn("connections with snat may break in a failover", "problem", found)
		w.problem = found
	case found == "" && w.problem != "" && time.Since(w.recovered) >= recoveryPause && hasRoom():
		w.problem, w.recovered = "", time.Now()
	}
	return fmt.Sprint(s.sources), w.problem
}

// findProblem returns what has happened since its last call.
func (c *Copier) findProblem(standby bool) string {
	w, found := &c.watch, false
	c.note(c.Conntrack.Get([]conntrack.Flow{sentinel.Original}, func(int, conntrack.Entry) { found = true }))
	c.note(c.Conntrack.Put([]conntrack.Entry{sentinel}))
	evictions := c.Conntrack.Evictions()
	evicted, flushed := w.planted && evictions != w.evictions, w.planted && !found
	w.planted, w.evictions = true, evictions

	failure := c.failure.Swap(nil)
	full := failure != nil && errors.Is(*failure, unix.ENOMEM)
	switch {
	case failure != nil && !full:
		return fmt.Sprintf("it can't use conntrack (%v); its kernel needs the module nf_conntrack_netlink", *failure)
	case !standby: // what an active director has lost is no longer a connection
	case full || evicted:
		return problemFull
	case flushed:
		return problemFlushed
	}
	return ""
}

// selectionOf leaves out the virtual services that all directors hold: two of them can choose the same port.
func selectionOf(cfg *config.Config) *selection {
	s := selection{vips: map[netip.Addr]bool{}}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		if !v.SNAT.Address.IsValid() || v.HeldByAll {
			continue
		}
		s.sources, s.anyVIP = append(s.sources, v.SNAT.Address), s.anyVIP || v.HandMarked()
		for _, vip := range v.VIPs() {
			s.vips[vip] = true
		}
	}
	if s.sources == nil {
		return nil
	}
	for _, ftp := range cfg.FTPServices() {
		s.logins.ports = append(s.logins.ports, ftp.Control)
	}
	slices.SortFunc(s.sources, netip.Addr.Compare)
	s.sources = slices.Compact(s.sources)
	return &s
}

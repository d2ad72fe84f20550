package main

import (
	"fmt"
	"time"
)

// thousand real servers, with the default interval.
var thousand = plan{virtuals: 100, reals: 10, check: "http", interval: 10 * time.Second, timeout: 5 * time.Second}

// cpuSpan covers many readings of the table and several garbage collections, so that one more of either changes little.
const cpuSpan = 40 * time.Second

// benchCPU compares the processor time and the memory of the whole daemons.
func benchCPU(b *bench) {
	s := b.site()
	s.web()
	m := meter{site: s, plan: thousand, checks: s.requests, spans: 3, span: cpuSpan}
	ours := m.run(s.ipvsd(thousand))
	peer := m.run(s.keepalived(thousand))
	b.report.row(row{
		what: "processor, 1,000 real servers with an HTTP check every 10 s", ours: percentOfCore(ours.share),
		peer: "keepalived " + percentOfCore(peer.share), ratio: quotient(ours.share, peer.share),
		bar: "≤ 1.35 ×", pass: ours.share <= 1.35*peer.share,
	})
	b.report.note("%.0f checks a second, keepalived %.0f", ours.rate, peer.rate)
	b.report.row(row{
		what: "memory, 1,000 real servers", ours: fmt.Sprintf("%.0f MB", ours.memory),
		peer: fmt.Sprintf("keepalived %.0f MB", peer.memory), ratio: quotient(ours.memory, peer.memory),
	})
}

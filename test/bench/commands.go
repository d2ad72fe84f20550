package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// operatorCommands run in this order, each for half of the real servers.
var operatorCommands = []struct {
	name, wish, by string
	aside          bool // see row
	returns        bool // the real servers are in the table afterwards
}{
	{name: "drain", wish: "drain", by: "anna"},
	{name: "a second holder's drain", wish: "drain", by: "ben"},
	{name: "enable by one of two holders", wish: "enable", by: "anna", aside: true},
	{name: "enable by the last holder", wish: "enable", by: "ben", aside: true, returns: true},
}

// benchCommands compares the times of operators' commands for 5,000 and for 500 real servers. It uses the lab's
// virtual clock, because in qemu the large commands take longer than the 10 s that a command waits for the director.
func benchCommands(b *bench) {
	const limit = 15 // 10 is linear; the rest is for sorting, and for noise
	s := b.site()
	few, many := s.commandTimes(500), s.commandTimes(5000)
	for i, c := range operatorCommands {
		ours, peer := median(many[i]), median(few[i])
		r := row{
			what: c.name + ", 5,000 real servers, by the lab's clock", ours: ms(ours), peer: "500 real servers: " + ms(peer),
			ratio: quotient(ours, peer), aside: c.aside,
		}
		if !c.returns { // the kernel searches its lists for each real server that it adds
			r.bar, r.pass = fmt.Sprintf("≤ %d ×", limit), r.ratio <= limit
		}
		b.report.row(r)
	}
}

// commandTimes returns the times of each of the operatorCommands for n real servers.
func (s *site) commandTimes(n int) [][]time.Duration {
	p := plan{virtuals: 1, reals: 2 * n, check: "none", interval: time.Minute, timeout: time.Second}
	s.b.stage.must(os.RemoveAll(filepath.Join(s.dir, "state")))
	_, _, daemon := s.untilReady(p)
	defer s.end(daemon)
	var reals []string
	for i := range n {
		reals = append(reals, p.real(0, i).Addr().String())
	}
	times := make([][]time.Duration, len(operatorCommands))
	for range rounds {
		s.awaitTable(2 * n)
		for i, c := range operatorCommands {
			command := []string{s.b.ipvsd, c.wish, "--by", c.by, "--socket", filepath.Join(s.dir, "ipvsd.sock")}
			start := time.Now()
			s.director.Run(append(command, reals...)...)
			times[i] = append(times[i], time.Since(start))
			if !c.returns {
				s.awaitTable(n)
			}
		}
	}
	return times
}

// awaitTable waits until the IPVS table has n real servers, and the director is idle. Otherwise the next command's time would
// include the end of a drain, in which the kernel searches its list for each real server that it deletes.
func (s *site) awaitTable(n int) {
	lab.Within(s.b.stage, time.Minute, fmt.Sprintf("the table has %d real servers", n), func() bool {
		time.Sleep(time.Second)
		return strings.Count(s.director.Run("ipvsadm", "-Ln"), " Masq ") == n
	})
	time.Sleep(2 * time.Second)
}

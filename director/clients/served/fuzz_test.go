package served

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/table"
)

// FuzzSortArrivals makes a segment of each two bytes, with few addresses so that they meet.
func FuzzSortArrivals(f *testing.F) {
	f.Add([]byte{0, 8, 0, 8, 1, 8, 0, 5, 16, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		var list []segment
		syns := map[netip.AddrPort]int{}
		for ; len(b) >= 2; b = b[2:] {
			s := segment{from: realServer(int(b[0] & 15)), to: realServer(int(b[0] >> 4)), seq: uint32(b[1] & 3), reset: b[1]&4 != 0}
			switch {
			case s.reset:
			case b[1]&8 == 0:
				syns[s.to] += scanStep
			default:
				s.size = 60
				syns[s.to]++
			}
			list = append(list, s)
		}
		a := sortArrivals(list, false)
		for to, clients := range a.clients {
			if len(clients) == 0 || len(clients)+a.scans[to] > syns[to] || a.sizes[to] != 60*len(clients) {
				t.Errorf("%v got %d SYNs: %+v", to, syns[to], a)
			}
			for _, from := range clients {
				if !slices.ContainsFunc(list, func(s segment) bool { return s.from == from && s.to == to && s.size > 0 }) {
					t.Errorf("%v has sent no SYN with options to %v", from, to)
				}
			}
		}
	})
}

// FuzzJudge plays any script for two real servers: nobody is reported until a connection has failed, nor long after the last.
func FuzzJudge(f *testing.F) {
	f.Add([]byte{3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3}, byte(0))
	f.Add([]byte{1, 2, 5, 6, 1, 8, 7, 4, 8, 8, 8, 8}, byte(7))
	f.Fuzz(func(t *testing.T, b []byte, options byte) {
		const kinds, failing, quiet = "-oqxysfdr", "xydr", 18
		s := simulation{key: web, hidden: options&1 != 0, frozen: options&2 != 0, spread: options&8 != 0, scanning: options&16 != 0}
		if options&4 != 0 {
			s.forward = table.NAT
		}
		words := []string{"-/-"}
		part := func(c byte) string { return strings.Repeat(string(kinds[int(c&15)%len(kinds)]), 1+int(c>>4)) }
		for b = b[:min(len(b), 100)]; len(b) >= 2; b = b[2:] {
			words = append(words, part(b[0])+"/"+part(b[1]))
		}
		script := strings.Join(words, " ") + strings.Repeat(" -/-", quiet)
		result, _ := s.play(script)
		rounds := strings.Fields(result)
		for i, word := range words {
			if strings.ContainsAny(word, failing) || s.hidden { // without the table, the counters only give an estimate
				break
			}
			if rounds[i] != "-" {
				t.Errorf("%s: a report before the first failure: %s", script, result)
			}
		}
		if rounds[len(rounds)-1] != "-" {
			t.Errorf("%s: the report doesn't end: %s", script, result)
		}
	})
}

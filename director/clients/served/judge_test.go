package served

import (
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

var (
	webAddr = netip.MustParseAddrPort("192.0.2.10:80")
	web     = table.ByAddr(table.TCP, webAddr)
)

func serviceAt(key table.ServiceKey, ports string) Service {
	v := &config.Virtual{Service: table.Service{ServiceKey: key}}
	for text := range strings.FieldsSeq(ports) {
		v.Marked = append(v.Marked, config.ParsePorts("192.0.2.10:"+text))
	}
	return ServiceOf(v)
}

func realServer(i int) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), 80)
}

// simulation plays the kernel. A script has a word for each round; a word has a part for each real server, separated by
// "/"; a part has a letter for each new connection:
//
//	o  served and closed       q  served, stays open and quiet    x  SYN without an answer     y  the same, repeated
//	s  SYN scan                f  SYN without options             d  dropped before IPVS       r  refused, with nat
//	X  a hundred times x       O  a hundred times o               -  nothing
//	b  like x, but answered    B  a hundred times b               g  like f, but not answered
//
// A "+" is no connection, but a request that an older connection repeats, and a "." closes an older connection.
// A "w" is like x, but the client waits, and repeats its SYN in the next round. A "*" is a w in the part of a large table
// that is read, and a "?" is such an x.
// A "!" is such a q. A "@" is a served connection to another port of a firewall mark.
type simulation struct {
	key      table.ServiceKey
	ports    string // of a firewall mark, such as "80/tcp 443/tcp"
	forward  table.Forward
	hidden   bool // the table is too large: the part that is read has none of the connections
	busy     bool // the clients that were seen count as a sample
	frozen   bool // run_estimation = 0
	scanning bool // each connection goes to another port
	spread   bool // each connection comes from another address

	pause    time.Duration // after each reading of the table
	pauseEnd time.Time

	counters map[table.Pair]table.Counters
	n        uint16
	waiting  []segment
	sampled  map[flow]connection // the waiting clients in the part that is read
	reads    int                 // of the table
	judge    judge
}

// connect adds a connection to the counters, and returns its packets and its state in the table.
func (s *simulation) connect(kind rune, c *table.Counters) (packets []segment, state string) {
	if kind == '+' {
		c.PacketsIn, c.BytesIn = c.PacketsIn+1, c.BytesIn+500
		return nil, ""
	}
	if kind == '@' {
		c.Inactive, c.Conns, c.PacketsIn, c.BytesIn = c.Inactive+1, c.Conns+1, c.PacketsIn+6, c.BytesIn+420
		return nil, ""
	}
	if kind == '.' {
		c.Inactive++
		return nil, ""
	}
	s.n++
	syn := segment{from: netip.AddrPortFrom(netip.MustParseAddr("198.51.100.1"), s.n), to: webAddr, size: 60}
	if s.scanning {
		syn.to = netip.AddrPortFrom(webAddr.Addr(), s.n)
	}
	if s.spread {
		syn.from = netip.AddrPortFrom(netip.AddrFrom4([4]byte{198, 51, byte(s.n >> 8), byte(s.n)}), 1)
	}
	if kind == 'w' || kind == '*' {
		s.waiting = append(s.waiting, syn)
	}
	if kind == '!' {
		kind = 'q'
	}
	if strings.ContainsRune("w*?", kind) {
		kind = 'x'
	}
	effect := map[rune]struct {
		state          string
		in, bytes, out uint64
	}{
		'o': {"FIN_WAIT", 6, 420, 5}, 'q': {"ESTABLISHED", 2, 112, 1}, 'x': {"SYN_RECV", 1, 60, 0}, 'y': {"SYN_RECV", 3, 180, 0},
		's': {"SYN_RECV", 2, 100, 1}, 'f': {"SYN_RECV", 1, 40, 1}, 'r': {"CLOSE", 1, 60, 1}, 'b': {"SYN_RECV", 1, 60, 1},
		'g': {"SYN_RECV", 1, 44, 0},
	}[kind]
	switch effect.state {
	case "":
		return []segment{syn}, ""
	case "ESTABLISHED", "SYN_RECV":
		c.Active++
	default:
		c.Inactive++
	}
	if !s.frozen {
		c.Conns, c.PacketsIn, c.BytesIn, c.PacketsOut = c.Conns+1, c.PacketsIn+effect.in, c.BytesIn+effect.bytes, c.PacketsOut+effect.out
	}
	if kind == 'g' {
		return nil, effect.state // the filter lets few of them pass
	}
	if kind == 'f' {
		syn.size = 0
	}
	if kind == 's' {
		return []segment{syn, {from: syn.from, to: syn.to, seq: 1, reset: true}}, effect.state
	}
	return []segment{syn}, effect.state
}

// play returns a word for each round: "-", or the numbers of the real servers that are reported, or "!" for none.
func (s *simulation) play(script string) (result string, last Failure) {
	s.counters = map[table.Pair]table.Counters{}
	var out []string
	words := strings.Fields(script)
	reals := map[netip.AddrPort]table.Real{}
	for i := range strings.Count(words[0], "/") + 1 {
		reals[realServer(i)] = table.Real{Addr: realServer(i), Forward: s.forward, Weight: 1}
		s.counters[table.Pair{Service: s.key, Real: realServer(i)}] = table.Counters{}
	}
	many := strings.NewReplacer("X", strings.Repeat("x", 100), "O", strings.Repeat("o", 100), "B", strings.Repeat("b", 100), "-", "")
	for n, word := range append([]string{"-"}, words...) {
		packets := s.waiting
		found := map[flow]connection{}
		maps.Copy(found, s.sampled)
		s.waiting, s.sampled = nil, map[flow]connection{}
		for i, part := range strings.Split(many.Replace(word), "/") {
			pair := table.Pair{Service: s.key, Real: realServer(i)}
			c := s.counters[pair]
			for _, kind := range part {
				sent, state := s.connect(kind, &c)
				packets = append(packets, sent...)
				if kind == '*' {
					s.sampled[flow{sent[0].from, sent[0].to}] = connection{real: pair.Real, state: state}
				}
				isRead := !s.hidden || kind == '*' || kind == '?' || kind == '!'
				if state != "" && isRead && !strings.ContainsRune("sfg", kind) {
					found[flow{sent[0].from, sent[0].to}] = connection{real: pair.Real, state: state}
				}
			}
			s.counters[pair] = c
		}
		r := round{
			now: time.Unix(0, 0).Add(time.Duration(n) * interval), services: []Service{serviceAt(s.key, s.ports)},
			arrivals: sortArrivals(packets, s.busy),
			have:     table.Have{State: table.State{s.key: {Reals: reals}}, Reals: maps.Clone(s.counters)},
		}
		if s.judge.readsTable(r, s.pauseEnd) {
			s.pauseEnd = r.now.Add(s.pause)
			r.table = lookup{found, !s.hidden}
			s.reads++
		}
		s.judge.update(r)
		word = "-"
		if f, ok := s.judge.failures()[s.key]; ok {
			word, last = "!", f
			for _, addr := range f.Reals {
				word = strings.TrimPrefix(word, "!") + fmt.Sprint(addr.Addr().As4()[3])
			}
		}
		out = append(out, word)
	}
	return strings.Join(out[1:], " "), last
}

func (s simulation) withMark(ports string) simulation {
	s.key, s.ports = table.ByMark(table.IPv4, 118), ports
	return s
}

func TestJudge(t *testing.T) {
	dr, nat := simulation{key: web, forward: table.DR}, simulation{key: web, forward: table.NAT}
	large, frozen, spread, mark := dr, dr, dr, dr
	large.hidden, frozen.frozen, spread.spread, mark.key = true, true, true, table.ByMark(table.IPv4, 7)
	scanned, largeNAT, busyNAT := mark, nat, nat
	scanned.scanning, largeNAT.hidden, busyNAT.busy = true, true, true
	largeSpread := large
	largeSpread.spread = true
	const never, crowdFails = "", "XXXXXXXXXX"
	for _, tt := range []struct {
		name         string
		sim          simulation
		script, want string
		cause        Cause
	}{
		{"one of two fails and is repaired", dr, "o/o o/x o/x o/x o/x o/x o/xo o/o", "- - - - 1 1 - -", Incomplete},
		{"fails again right after a repair", dr, "x x x x xxo o x x x x", "- - - 0 - - - - - 0", Incomplete},
		{"clients repeat their SYN", dr, "y y y y", "- - - 0", Incomplete},
		{"one client in 4 s", dr, "x - x - x", "- - - - 0", Incomplete},
		{"each real server gets too few clients", dr, "x/-/-/- -/x/-/- -/-/x/- -/-/-/x", "- - - 0123", Incomplete},
		{"the clients give up", dr, "x x x x" + strings.Repeat(" -", 16), "- - -" + strings.Repeat(" 0", 16) + " -", Incomplete},
		{"many addresses", spread, "x x x x x x", "- - - - - 0", Incomplete},
		{"firewall mark", mark, "o/x o/x o/x o/x o/o", "- - - 1 -", Incomplete},
		{"frozen counters", frozen, "o/x o/x o/x o/x o/o", "- - - 1 -", Incomplete},
		{"large table", large, "O/X O/X O/X O/X O/O", "- - - 1 -", Incomplete},
		{"large table, repeated SYNs", large, "oo/yy oo/yy oo/yy oo/yy", "- - - 1", Incomplete},
		{"large table, a few repeated SYNs", large, "O/Xy O/Xy O/Xy O/Xy", "- - - 1", Incomplete},
		{"large table, older connections", large, "?w++ ww++ ?w++ ww++ ?w++ ww++ ww++ oo++", "- - - - 0 0 0 -", Incomplete},
		{"large table, older connections close", large, "?w++ ww++. ?w++ ww++. ?w++ ww++.", "- - - - 0 0", Incomplete},
		{"large table, few of many are read", largeSpread, "*wwwww+++ wwwwww+++ wwwwww+++ *wwwww+++", "- - - 0", Incomplete},
		{"large table, impatient clients", large, "xx xx xx xx xx++ xx++ xx oo", "- - - 0 0 0 0 -", Incomplete},
		{"large table, repaired, long connections", large, "ww ww ww ww q+ q+ q+ q+ q+ q+", "- - - 0 0 0 0 0 0 -", Incomplete},
		{"nat, large table, repaired, long connections", largeNAT, "xx xx xx xx q+", "- - - 0 -", NoAnswer},
		{"nat without answers", nat, "x x x x o", "- - - 0 -", NoAnswer},
		{"nat, large table, older connections", largeNAT, "O/X+ O/X+ O/X+ O/X+ O/O", "- - - 1 -", NoAnswer},
		{"nat, large table, patient clients", largeNAT, "yy++ yy++ yy++ yy++ yy++", "- - - 0 0", NoAnswer},
		{"nat, busy, older connections", busyNAT, "O/X+ O/X+ O/X+ O/X+ O/O", "- - - 1 -", NoAnswer},
		{"a crowd fails, older connections close", large, strings.Repeat(crowdFails+"?. ", 4), "- - - 0", Incomplete},
		{"a crowd fails in a small table", dr, strings.Repeat(crowdFails+strings.Repeat("+", 600)+" ", 4), "- - - 0", Incomplete},
		{"a crowd fails, and the sample misses it", large, strings.Repeat(crowdFails+" ", 4), "- - - 0", Incomplete},
		{"nat refuses", nat, "o/r o/r o/r o/r o/o", "- - - 1 -", Refused},
		{
			"the sample shows a served client in a crowd", large,
			"ww ww ww ww !" + crowdFails + strings.Repeat("+", 600), "- - - 0 -", Incomplete,
		},
		{"closed port", dr, "o d d d d o", "- - - - ! -", NotScheduled},
		{"the packets lose their mark", mark, "o o d d d d o", "- - - - - ! -", NotScheduled},
		{"a port of a mark has never served", dr.withMark("80/tcp 443/tcp"), "d d d d", "- - - !", NotScheduled},
		{"one port of a mark is closed", dr.withMark("80/tcp 443/tcp"), "d@ d@ d@ d@ o@", "- - - ! -", NotScheduled},
		{"a failure during a flood", dr, "Xo Xo Xo X X X X", "- - - - - - 0", Incomplete},

		{"idle", dr, "- - - - - -", never, 0},
		{"a short outage", dr, "o X X X o o", never, 0},
		{"sporadic SYNs", dr, "x - - - - - - - x - - - - - - - x - - - - - - - x", never, 0},
		{"quiet connections", dr, "q q q q q q", never, 0},
		{"quiet connections, large table", large, "qq qq qq qq qq qq", never, 0},
		{"slow flood beside long connections, large table", large, strings.Repeat("?xq++ xxq++ ", 8), never, 0},
		{"one machine has no way back, large table", large, "*wwwwwq+++ wwwwwwq+++ wwwwwwq+++ *wwwwwq+++", never, 0},
		{"packet loss, large table", large, strings.Repeat("?wqqqqqqqq+ wqqqqqqqq+ ", 8), never, 0},
		{"SYN scan", dr, "ss ss ss ss ss ss", never, 0},
		{"SYN scan whose last reset is late", dr, "ssx ssx ssx ssx ssx", never, 0},
		{"scan of the closed ports behind a mark", scanned, "X X X X X X", never, 0},
		{"flood without options", dr, "ff ff ff ff ff ff", never, 0},
		{"flood beside few clients", dr, "Xo/X Xo/X Xo/X Xo/X X/X Xo/X Xo/X", never, 0},
		{"flood beside one client in 4 s", dr, "X Xo X Xo X Xo X Xo", never, 0},
		{"flood beside clients, large table", large, "Xo/X Xo/X Xo/X Xo/X Xo/X Xo/X", never, 0},
		{"unfinished handshakes beside a served crowd", large, strings.Repeat("OOO"+crowdFails+"?? ", 8), never, 0},
		{"flood beside clients, nat, large table", largeNAT, "Bo/B Bo/B Bo/B Bo/B Bo/B Bo/B", never, 0},
		{"nat, large table, a server drops scans", largeNAT, "o/g o/g o/g o/g o/g o/g", never, 0},
		{"quiet connections, nat, large table", largeNAT, "qq qq qq qq qq qq", never, 0},
		{"another program has a port of the VIP", mark, "d d d d d d", never, 0},
		{"a mark lacks the port", dr.withMark("443/tcp"), "d d d d d d", never, 0},
		{"a firewall keeps some out", dr, "do do do do do do", never, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.want == never {
				tt.want = strings.TrimSpace(strings.Repeat("- ", len(strings.Fields(tt.script))))
			}
			forms := []simulation{tt.sim}
			if tt.sim.key == web { // a mark beside the address must change nothing
				forms = append(forms, tt.sim.withMark("80/tcp"), tt.sim.withMark("443/tcp 80/tcp"))
			}
			for _, sim := range forms {
				if got, failure := sim.play(tt.script); got != tt.want || failure.Cause != tt.cause {
					t.Errorf("%s, ports %q\n got %s, cause %d\nwant %s, cause %d",
						tt.script, sim.ports, got, failure.Cause, tt.want, tt.cause)
				}
			}
		})
	}
}

func TestServedClientsNeedNoTable(t *testing.T) {
	s := simulation{key: web, forward: table.DR}
	if s.play("O/O o/- -/- ooq/oo ss/ff"); s.reads > 0 {
		t.Errorf("the table was read %d times", s.reads)
	}
}

func TestSlowReadingDelaysNoFailure(t *testing.T) {
	for _, tt := range []struct {
		script, want string
		reads        int
	}{
		{"qq xx xx xx xx", "- - - - 0", 5},
		{"qq dd dd dd dd", "- - - - !", 5},
		{"qq qq qq qq qq", "- - - - -", 1},
	} {
		s := simulation{key: web, forward: table.DR, hidden: true, pause: forgetAfter}
		if got, _ := s.play(tt.script); got != tt.want || s.reads != tt.reads {
			t.Errorf("got %s with %d readings, want %+v", got, s.reads, tt)
		}
	}
}

func TestJudgeUDP(t *testing.T) {
	for _, tt := range []struct {
		name     string
		forward  table.Forward
		answers  bool
		answered int    // rounds before the answers stop
		ports    string // of a firewall mark
		want     bool
	}{
		{"one way", table.NAT, false, 0, "", false},
		{"has answered", table.NAT, false, 2, "", true},
		{"known to answer", table.NAT, true, 0, "", true},
		{"answers", table.NAT, true, 30, "", false},
		{"dr", table.DR, true, 0, "", false},
		{"a mark has answered", table.NAT, false, 2, "53/udp", true},
		{"a mark with TCP is known to answer", table.NAT, true, 0, "53/tcp 53/udp", true},
		{"a mark with TCP answers", table.NAT, true, 30, "53/tcp 53/udp", false},
		{"only its TCP may have answered", table.NAT, false, 2, "514/tcp 514/udp", false},
		{"only another port may have answered", table.NAT, false, 2, "53/udp 514/udp", false},
	} {
		key := table.ByAddr(table.UDP, webAddr)
		if tt.ports != "" {
			key = table.ByMark(table.IPv4, 118)
		}
		pair, service := table.Pair{Service: key, Real: realServer(0)}, serviceAt(key, tt.ports)
		service.Answers = tt.answers
		var j judge
		var c table.Counters
		for n := range 30 {
			if c.PacketsIn += 10; n < tt.answered {
				c.PacketsOut += 10
			}
			j.update(round{now: time.Unix(int64(2*n), 0), services: []Service{service}, have: table.Have{
				State: table.State{key: {Reals: map[netip.AddrPort]table.Real{pair.Real: {Forward: tt.forward, Weight: 1}}}},
				Reals: map[table.Pair]table.Counters{pair: c}, Services: map[table.ServiceKey]table.Counters{key: c},
			}})
		}
		if _, got := j.failures()[key]; got != tt.want {
			t.Errorf("%s: failure %v, want %v", tt.name, got, tt.want)
		}
	}
}

// BenchmarkRound is the decision for 1,000 real servers that all serve.
func BenchmarkRound(b *testing.B) {
	r := round{services: []Service{serviceAt(web, "")}, have: table.Have{State: table.State{web: {Reals: map[netip.AddrPort]table.Real{}}}}}
	r.arrivals = sortArrivals([]segment{{to: webAddr, size: 60}}, true)
	var j judge
	for n := uint64(0); b.Loop(); n++ {
		r.have.Reals = make(map[table.Pair]table.Counters, 1000)
		for i := range 1000 {
			r.have.State[web].Reals[realServer(i)] = table.Real{Weight: 1}
			r.have.Reals[table.Pair{Service: web, Real: realServer(i)}] = table.Counters{Conns: n, PacketsIn: 6 * n, BytesIn: 600 * n}
		}
		j.needsTable(r)
		j.update(r)
	}
}

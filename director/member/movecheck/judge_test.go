package movecheck

import (
	"encoding/json"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/clients/served"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/table"
)

var (
	address = netip.MustParseAddr("192.0.2.10")
	web     = served.Destination{Addr: netip.AddrPortFrom(address, 80)}
	dns     = served.Destination{Addr: netip.AddrPortFrom(address, 53), UDP: true}

	forwarded = []config.Virtual{virtualOn(table.TCP, web.Addr), virtualOn(table.UDP, dns.Addr)}
)

func virtualOn(protocol table.Protocol, addr netip.AddrPort) config.Virtual {
	return config.Virtual{
		Service: table.Service{ServiceKey: table.ServiceKey{Protocol: protocol, Addr: addr}},
		Reals:   []config.Real{{Real: table.Real{Addr: netip.MustParseAddrPort("192.0.2.11:80")}}},
	}
}

// seen has one letter for each 50 ms: + a served client of web, s a slow one, x one without an answer, B a burst of six
// served ones, u a client of dns.
func seen(letters string) (attempts []served.Attempt, from, to time.Time) {
	from = time.Unix(1e9, 0)
	for i, letter := range letters {
		a := served.Attempt{To: web, At: from.Add(time.Duration(i) * moment), Answered: letter != 'x'}
		if letter == 's' {
			a.Took = 800 * time.Millisecond
		}
		if letter == 'u' {
			a.To = dns
		}
		for range map[rune]int{'+': 1, 'x': 1, 'u': 1, 's': 1, 'B': 6}[letter] {
			attempts = append(attempts, a)
		}
	}
	return attempts, from, from.Add(time.Duration(len(letters)) * moment)
}

func evidenceOf(before, after, behind string) (e evidence) {
	attempts, from, to := seen(before)
	e.Destinations = busiest(attempts, []netip.Addr{address}, from)
	e.Patience = patienceFor(attempts, e.Destinations)
	e.before = e.count(attempts, from, to, to.Add(time.Second))
	attempts, from, to = seen(after)
	e.after = e.count(attempts, from, to, to)
	attempts, from, to = seen(behind)
	e.behind = e.count(attempts, from, to, to)
	e.after.Share, e.move = 1, Move{virtuals: forwarded}
	return e
}

func TestFailure(t *testing.T) {
	r := strings.Repeat
	steady, silence := r("+", 10), r(" ", 24)
	for _, c := range []struct {
		name, before, after, behind string
		local                       bool
		want                        string
	}{
		{name: "served", before: steady, after: r("+", 24)},
		{name: "all fail", before: steady, after: r("x", 24), want: "0 of 17 new connections got an answer, compared with 10 of 10 in the 0.5 s before"},
		{name: "one of two servers fails", before: steady, after: r("+x", 13), want: "13 of 22"},
		{name: "it failed before, too", before: r("+x", 10), after: r("+x", 12)},
		{name: "it failed in part, and now all do", before: r("+x", 10), after: r("x", 24), want: "0 of 17"},
		{name: "two lost packets", before: steady, after: "x+x" + r("+", 21)},
		{name: "two failures prove nothing, even after many clients", before: r("B", 10), after: "+xx" + silence},
		{name: "a tenth of many clients fails", before: r("B", 20), after: r("Bx", 12)},
		{name: "half fail, but too few came before", before: "++", after: r("+x", 12)},
		{name: "answers are on their way", before: steady, after: r("+", 17) + r("x", 7)},
		{name: "answers to distant clients are on their way", before: r("s", 10), after: r("s", 8) + r("x", 16)},
		{name: "one lost SYN before", before: "s" + steady, after: r("x", 24), want: "0 of 17"},
		{name: "the only client hangs", before: steady, after: "x" + silence, want: "0 of 1 new"},
		{name: "few clients, all fail", before: r("+"+r(" ", 12), 3), after: r("x"+r(" ", 12), 5), want: "0 of 5"},
		{name: "one client, then one failure", before: "+" + silence, after: "x" + silence},
		{name: "silence after steady clients", before: steady, after: silence, want: "no client arrived for 1.2 s, compared with 10 in the 0.5 s before"},
		{name: "silence after a burst", before: "BB" + r(" ", 38), after: r(" ", 70)},
		{name: "short silence after few", before: r("+   ", 10), after: silence},
		{name: "long silence after few", before: r("+   ", 10), after: r(" ", 42), want: "no client arrived"},
		{name: "one of two services is more easily silent by chance", before: r("+u", 10), after: r("u", 21)},
		{name: "only both services together had enough clients", before: r("+u", 5), after: silence, want: "no client arrived"},
		{name: "routers don't follow", before: steady, after: silence, behind: "xxx" + silence, want: "no client arrived"},
		{name: "clients of a program on the director wait", before: steady, after: silence, local: true},
		{name: "they fail", before: steady, after: r("x", 24), local: true, want: "0 of 17"},
		{name: "they fail at the former holder", before: steady, after: silence, behind: "xxx" + silence, local: true, want: "no client arrived"},
		{name: "the former holder serves them", before: steady, after: silence, behind: "+++"},
		{name: "a few clients of another port don't return", before: "+u+u+u+u" + steady, after: r("+", 70)},
		{name: "the service has started meanwhile", before: steady, after: r("x", 8) + r("B", 16)},
		{name: "UDP arrives", before: r("u", 10), after: r("u", 24)},
		{name: "UDP stops", before: r("u", 10), after: silence, behind: "uuu", want: "192.0.2.10:53/udp: no client arrived"},
		{name: "one of two services fails", before: r("+u", 10), after: r("xu", 12), want: "192.0.2.10:80: 0 of 9"},
	} {
		e := evidenceOf(c.before, c.after, c.behind)
		if c.local {
			e.move = Move{}
		}
		if got := e.failure().text; !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestPortsWithOneClientAreNotJudged(t *testing.T) {
	var answers []served.Attempt
	for port := range uint16(20) {
		answers = append(answers, served.Attempt{To: served.Destination{Addr: netip.AddrPortFrom(address, 40000+port), UDP: true}, Answered: true})
	}
	if list := busiest(answers, []netip.Addr{address}, time.Time{}); len(list) > 0 {
		t.Errorf("%v", list)
	}
}

func TestBusiestPortsOfTheGroupAreJudged(t *testing.T) {
	var attempts []served.Attempt
	add := func(addr netip.Addr, port uint16) { // as many clients as the port's number
		for range port {
			attempts = append(attempts, served.Attempt{To: served.Destination{Addr: netip.AddrPortFrom(addr, port)}, Answered: true})
		}
	}
	for port := range uint16(21) {
		add(address, port)
	}
	add(address.Next(), 80)
	if list := busiest(attempts, []netip.Addr{address}, time.Time{}); len(list) != 12 || list[0].Addr.Port() != 20 || list[11].Addr.Port() != 9 {
		t.Errorf("%v", list)
	}
}

// The longest question and the longest answer fit into a message.
func TestMessageSizes(t *testing.T) {
	q := question{Within: time.Minute, Group: strings.Repeat("g", 63), subject: subject{Patience: time.Minute}}
	a := answer{Clients: period{Length: time.Minute, Share: 1.0 / 3}}
	for range maxDestinations {
		to := netip.MustParseAddrPort("[2001:db8f:ffff:ffff:ffff:ffff:ffff:ffff]:65535")
		q.Destinations = append(q.Destinations, served.Destination{Addr: to, UDP: true})
		a.Clients.Each = append(a.Clients.Each, tally{Served: 1e5, Failed: 1e5, Streak: 1e5})
	}
	for _, message := range []any{q, a} {
		if b, _ := json.Marshal(message); len(b) > gossip.MaxPayload-100 {
			t.Errorf("%d bytes: %s", len(b), b)
		}
	}
}

func TestSilenceInASample(t *testing.T) {
	e := evidenceOf(strings.Repeat("+", 10), strings.Repeat(" ", 24), "")
	e.after.Share = 1.0 / 16
	if got := e.failure().text; got != "" {
		t.Errorf("the successor sees few of the clients: %q", got)
	}
}

func TestSeen(t *testing.T) {
	for _, c := range []struct {
		before, after, behind, want string
		clean                       bool
	}{
		{"+++", "++", "", "2 of 2 new connections to lb2 got an answer", true},
		{"+++", "x+         ", "", "1 of 2 new connections to lb2 got an answer", false},
		{"+x+", "x+         ", "", "1 of 2 new connections to lb2 got an answer", true},
		{"++", "  ", "", "too few clients came to judge whether lb2 serves 192.0.2.10:80", false},
		{"++", "  ", "x         ", "clients of 192.0.2.10:80 still arrive at the former director; check your hook or routing daemon", false},
		{"uu", "uu", "", "UDP packets of 2 clients arrived at lb2, but ipvsd can't see the replies", true},
	} {
		if e := evidenceOf(c.before, c.after, c.behind); e.seen("lb2") != c.want || e.clean() != c.clean {
			t.Errorf("%q, then %q: %q, clean %v; want %q", c.before, c.after, e.seen("lb2"), e.clean(), c.want)
		}
	}
}

// Clients come at random, at any rate, and 2 % get no answer on either director.
func TestHealthyMovesAreRarelyUndone(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	const moves = 5000
	undone := 0
	for range moves {
		rate := r.Float64() * r.Float64()
		next := func() string {
			switch {
			case r.Float64() > rate:
				return " "
			case r.IntN(50) == 0:
				return "x"
			}
			return "+"
		}
		before, after := "", ""
		for len(before) < int(longestBefore/moment) && strings.Count(before, "+") < enoughMoments {
			before += next()
		}
		for len(after) < int(longestAfter/moment) {
			if after += next() + next(); len(after) < int(shortestAfter/moment) {
				continue
			}
			e := evidenceOf(before, after, "")
			if e.failure().text != "" {
				undone++
				break
			} else if e.clean() {
				break
			}
		}
	}
	if undone > moves/1000 {
		t.Errorf("%d of %d healthy moves were undone", undone, moves)
	}
}

package sources

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/kernel/conns"
	"github.com/ipvsd/ipvsd/director/kernel/conntrack"
	"github.com/ipvsd/ipvsd/director/table"
)

var (
	at         = netip.MustParseAddrPort
	client     = at("198.51.100.1:40000")
	vip        = at("192.0.2.10:80")
	web1, web2 = at("10.0.0.1:80"), at("10.0.0.2:80")
	onDirector = at("10.0.0.3:80")
	source     = at("192.0.2.10:1024")
)

// machine is a conntrack table and the records of IPVS. The scenarios with snat have the real ones.
type machine struct {
	Copier
	mu        sync.Mutex
	entries   map[conntrack.Flow]conntrack.Entry
	last      map[records.Key]records.Conn
	requests  int
	err       error
	evictions uint32
	full      bool
}

const snatKey = `snat = "192.0.2.10"`

func parseFile(t *testing.T, keys string) *config.Config {
	t.Helper()
	if !strings.Contains(keys, "address") && !strings.Contains(keys, "fwmark") {
		keys = "address = '192.0.2.10:80'\n" + keys
	}
	text := "[[virtual]]\nforward = 'nat'\nreal = ['10.0.0.1:80']\n" + keys
	cfg, _, err := config.ParseText("ipvsd.toml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func newMachine(cfg *config.Config) *machine {
	m := &machine{entries: map[conntrack.Flow]conntrack.Entry{}, last: map[records.Key]records.Conn{}}
	m.Log, m.Conntrack, m.Settle = slog.New(slog.DiscardHandler), m, func() error { return nil }
	m.Last = func(key records.Key) (c records.Conn, known bool) {
		m.with(func() { c, known = m.last[key] })
		return c, known
	}
	m.Own = func() (map[netip.Addr]bool, error) { return map[netip.Addr]bool{onDirector.Addr(): true}, nil }
	m.Check(cfg, true)
	m.requests = 0
	return m
}

func (m *machine) with(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

func (m *machine) Get(flows []conntrack.Flow, found func(int, conntrack.Entry)) error {
	for i, f := range flows {
		m.requests++
		if e, ok := m.entries[f]; ok {
			found(i, e)
		}
	}
	return nil
}

func (m *machine) Put(entries []conntrack.Entry) error {
	m.with(func() {
		for _, e := range entries {
			m.entries[e.Original] = e
		}
	})
	return m.err
}

func (m *machine) Delete(flows []conntrack.Flow) error {
	m.with(func() {
		for _, f := range flows {
			m.requests++
			delete(m.entries, f)
		}
	})
	return nil
}

func (m *machine) Evictions() uint32 { return m.evictions }
func (m *machine) IsFull() bool      { return m.full }

// receive does what the stream does. Like IPVS, it deletes the conntrack entry of a connection that it replaces.
func (m *machine) receive(translations, list []byte) {
	m.Write(translations)
	m.End(list)
	m.with(func() {
		for record := range records.Split(list) {
			c, _ := records.Parse(record)
			if old, known := m.last[records.KeyOf(record)]; known && old.Real != c.Real {
				delete(m.entries, flowOf(c))
			}
			m.last[records.KeyOf(record)] = c
		}
	})
}

func (m *machine) copies() (list []conntrack.Entry) {
	m.with(func() { list = slices.Collect(maps.Values(m.entries)) })
	return slices.DeleteFunc(list, func(e conntrack.Entry) bool { return e == sentinel })
}

// connection has the usual values where it is zero.
type connection struct {
	protocol      table.Protocol
	virtual, real netip.AddrPort
	source        netip.AddrPort
	forward       table.Forward
	closed        bool // in conntrack
}

func (c connection) entry() conntrack.Entry {
	protocol := cmp.Or(c.protocol, table.TCP)
	return conntrack.Entry{
		Original: conntrack.Flow{Protocol: protocol, From: client, To: cmp.Or(c.virtual, vip)},
		Reply:    conntrack.Flow{Protocol: protocol, From: cmp.Or(c.real, web1), To: cmp.Or(c.source, source)},
		Mark:     7, Seconds: 30, Closed: c.closed,
	}
}

func (c connection) records(states ...string) (list []byte) {
	e := c.entry()
	service := records.Service{
		Key:   table.ByAddr(e.Original.Protocol, e.Original.To),
		Reals: []table.Real{{Addr: e.Reply.From, Forward: cmp.Or(c.forward, table.NAT)}},
	}
	pick := records.NewFilter([]records.Service{service}, []netip.Addr{e.Original.To.Addr()})
	for _, state := range states {
		list = pick.Append(list, conns.Entry{
			Protocol: e.Original.Protocol, Client: client, Virtual: e.Original.To, Real: e.Reply.From, State: state, Left: 900,
		})
	}
	return list
}

func TestWhatIsCopied(t *testing.T) {
	const open, handMarked = "ESTABLISHED", "fwmark = 118\nfamily = 'ipv4'\n" + snatKey
	otherVIP := connection{virtual: at("192.0.2.11:80")}
	for _, c := range []struct {
		name, keys string
		connection
		states   string
		seconds  uint32 // of the copy; 0: there is none
		requests int
	}{
		{"TCP", snatKey, connection{}, open, 900, 1},
		{"a handshake", snatKey, connection{}, "SYN_RECV", 900, 1},
		{"half closed", snatKey, connection{}, open + " CLOSE_WAIT", 900, 1},
		{"the port again", snatKey, connection{}, "CLOSE " + open, 900, 1},
		{"UDP", snatKey, connection{protocol: table.UDP}, "UDP", 30, 1},
		{"a mark without an address", handMarked, otherVIP, open, 900, 1},
		{"closed since", snatKey, connection{closed: true}, open, 0, 1},
		{"another program's NAT", snatKey, connection{source: at("10.0.0.100:1024")}, open, 0, 1},
		{"a real server on the standby", snatKey, connection{real: onDirector}, open, 0, 1},
		{"reset at once", snatKey, connection{}, open + " CLOSE", 0, 0},
		{"closed at once", snatKey, connection{}, open + " TIME_WAIT", 0, 0},
		{"SCTP", snatKey, connection{protocol: table.SCTP}, open, 0, 0},
		{"direct routing", snatKey, connection{forward: table.DR}, open, 0, 0},
		{"another VIP", snatKey, otherVIP, open, 0, 0},
		{"the director's address", "snat = true", connection{}, open, 0, 0},
		{"no snat", "", connection{}, open, 0, 0},
	} {
		cfg := parseFile(t, c.keys)
		active, standby := newMachine(cfg), newMachine(cfg)
		e, list := c.entry(), c.records(strings.Fields(c.states)...)
		active.entries[e.Original] = e
		standby.receive(active.Read(list), list)

		var want []conntrack.Entry
		if e.Seconds = c.seconds; c.seconds > 0 {
			want = append(want, e)
		}
		if got := standby.copies(); len(list) == 0 || !slices.Equal(got, want) || active.requests+standby.requests != c.requests {
			t.Errorf("%s: got %+v by %d requests, want %+v by %d", c.name, got, active.requests+standby.requests, want, c.requests)
		}
	}
}

func TestSharedVIPIsNotCopied(t *testing.T) {
	cfg := parseFile(t, snatKey)
	cfg.Virtuals[0].HeldByAll = true
	if addresses, _ := newMachine(cfg).Check(cfg, true); addresses != "" {
		t.Errorf("got %s, want no address", addresses)
	}
}

func TestStandbyTakesOnlyItsOwnAddresses(t *testing.T) {
	for _, keys := range []string{"", `snat = "192.0.2.9"`} {
		standby := newMachine(parseFile(t, keys))
		standby.receive(appendEntry(nil, connection{}.entry()), connection{}.records("ESTABLISHED"))
		if got := standby.copies(); len(got) > 0 {
			t.Errorf("with %q: got %+v", keys, got)
		}
	}
}

// TestLifeOfACopy sends the steps one by one. Each is a state, on web1 unless it ends with 2.
func TestLifeOfACopy(t *testing.T) {
	for steps, want := range map[string]netip.AddrPort{
		"ESTABLISHED FIN_WAIT":                    web1,
		"ESTABLISHED TIME_WAIT":                   {},
		"ESTABLISHED CLOSE":                       {},
		"ESTABLISHED CLOSE ESTABLISHED":           web1,
		"ESTABLISHED CLOSE ESTABLISHED2":          web2,
		"ESTABLISHED ESTABLISHED2":                web2,
		"ESTABLISHED CLOSE ESTABLISHED2 CLOSE2":   {},
		"ESTABLISHED ESTABLISHED2 ESTABLISHED":    web1,
		"ESTABLISHED ESTABLISHED2 FIN_WAIT2":      web2,
		"ESTABLISHED ESTABLISHED2 CLOSE2 CLOSE2 ": {},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg := parseFile(t, snatKey)
			active, standby := newMachine(cfg), newMachine(cfg)
			for step := range strings.FieldsSeq(steps) {
				c := connection{}
				state, second := strings.CutSuffix(step, "2")
				if second {
					c.real = web2
				}
				active.entries[c.entry().Original] = c.entry()
				standby.receive(active.Read(c.records(state)), c.records(state))
				time.Sleep(time.Millisecond)
			}
			time.Sleep(time.Second)
			var got netip.AddrPort
			for _, e := range standby.copies() {
				got = e.Reply.From
			}
			if got != want {
				t.Errorf("%s: the copy has %v, want %v", steps, got, want)
			}
		})
	}
}

func TestDataConnectionRenewsItsLogin(t *testing.T) {
	for pause, renewed := range map[time.Duration]bool{time.Second: true, loginMemory + time.Second: true, 3 * loginMemory: false} {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(parseFile(t, "address = '192.0.2.10:21'\n"+snatKey))
			control, data := connection{virtual: at("192.0.2.10:21")}, connection{virtual: at("192.0.2.10:50000")}
			m.Read(control.records("ESTABLISHED"))
			for end := time.Now().Add(pause); time.Now().Before(end); m.Read(data.records("ESTABLISHED")) {
				time.Sleep(time.Second)
			}
			login := control.entry()
			login.Shifts[1] = conntrack.Shift{1000, 2, 4}
			m.entries[login.Original] = login
			if got := parse(m.Read(data.records("ESTABLISHED", "CLOSE"))); slices.Contains(got, login) != renewed {
				t.Errorf("after %s: got %+v, want the login: %t", pause, got, renewed)
			}
		})
	}
}

// TestProblems calls Check after each step. A step's result is a part of the problem, or "-" for none.
func TestProblems(t *testing.T) {
	for _, c := range []struct{ steps, want string }{
		{"wait wait", "- -"},
		{"flush wait", "flushed -"},
		{"evict wait", "full -"},
		{"fill wait", "- -"},
		{"fill evict wait free", "- full full -"},
		{"fill refuse allow free", "- full full -"},
		{"fill evict takeover", "- full -"},
		{"takeover evict flush refuse", "- - - -"},
		{"takeover break wait allow", "- module module -"},
		{"flush wait flush wait minute", "flushed - flushed flushed -"},
	} {
		synctest.Test(t, func(t *testing.T) {
			cfg, standby := parseFile(t, snatKey), true
			m := newMachine(cfg)
			steps := map[string]func(){
				"wait": func() {}, "minute": func() { time.Sleep(recoveryPause) }, "takeover": func() { standby = false },
				"flush": func() { clear(m.entries) }, "evict": func() { m.evictions++ },
				"fill": func() { m.full = true }, "free": func() { m.full = false },
				"refuse": func() { m.err = unix.ENOMEM }, "break": func() { m.err = unix.EINVAL }, "allow": func() { m.err = nil },
			}
			for i, step := range strings.Fields(c.steps) {
				steps[step]()
				addresses, problem := m.Check(cfg, standby)
				if want := strings.Fields(c.want)[i]; !strings.Contains(cmp.Or(problem, "-"), want) || addresses != "[192.0.2.10]" {
					t.Errorf("%s: step %d has %s and %q, want %s", c.steps, i+1, addresses, problem, want)
				}
			}
		})
	}
}

func FuzzParse(f *testing.F) {
	six := conntrack.Entry{Shifts: [2]conntrack.Shift{{1, 2, 3}, {4, 5, 6}}}
	six.Original = conntrack.Flow{Protocol: table.UDP, From: at("[2001:db8::1]:1"), To: at("[2001:db8::2]:2")}
	six.Reply = conntrack.Flow{Protocol: table.UDP, From: at("[2001:db8::3]:3"), To: at("[2001:db8::4]:4")}
	both := []conntrack.Entry{connection{}.entry(), six}
	text := appendEntry(appendEntry(nil, both[0]), both[1])
	if got := parse(text); !slices.Equal(got, both) {
		f.Fatalf("got %+v, want %+v", got, both)
	}
	for end := range len(text) + 1 {
		f.Add(text[:end])
	}
	f.Add(append([]byte{6, 0, 0}, text...))
	f.Add(append([]byte{6, 4, 3}, text...))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, e := range parse(b) {
			if again := parse(appendEntry(nil, e)); !e.Reply.To.IsValid() || fmt.Sprint(again) != fmt.Sprint([]conntrack.Entry{e}) {
				t.Errorf("%+v becomes %+v", e, again)
			}
		}
	})
}

package writers

import (
	"context"
	"encoding/json"
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ipvsd/ipvsd/cluster/gossip"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/peers"
	"github.com/ipvsd/ipvsd/director/table"
)

var (
	db   = table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.100:5432"))
	a, b = netip.MustParseAddrPort("192.0.2.1:5432"), netip.MustParseAddrPort("192.0.2.2:5432")
)

func withDB(exclusive bool) *config.Config {
	return &config.Config{Virtuals: []config.Virtual{{Name: "db", Service: table.Service{ServiceKey: db}, Exclusive: exclusive}}}
}

func open(t *testing.T, dir string, holds bool) *Book {
	t.Helper()
	book := New(func(table.ServiceKey) bool { return holds }, nil)
	if err := book.Load(dir); err != nil {
		t.Fatal(err)
	}
	book.Use(withDB(true))
	return book
}

func TestYields(t *testing.T) {
	says := func(real netip.AddrPort, term uint64, holds bool) claim {
		return claim{choice: choice{real, term}, Holds: holds}
	}
	for _, c := range []struct {
		name       string
		own, other claim
		want       bool
	}{
		{"to the holder, whatever the terms", says(a, 9, false), says(b, 1, true), true},
		{"never as the holder", says(a, 1, true), says(b, 9, false), false},
		{"not while both hold", says(a, 1, true), says(b, 9, true), false},
		{"without a holder, to a higher term", says(a, 1, false), says(b, 2, false), true},
		{"not to the same term", says(a, 2, false), says(b, 2, false), false},
		{"as a holder that knows none", claim{Holds: true}, says(b, 1, false), true},
		{"not to a holder that knows none", says(a, 1, false), claim{Holds: true}, false},
		{"not again", says(a, 1, false), says(a, 1, true), false},
	} {
		if got := c.own.yieldsTo(c.other); got != c.want {
			t.Errorf("%s: %t", c.name, got)
		}
	}
}

func TestRestartsAndReloads(t *testing.T) {
	dir := t.TempDir()
	if open(t, dir, false).Record("db", a) {
		t.Error("a standby has chosen")
	}
	if book := open(t, dir, true); !book.Record("db", b) || book.Record("db", b) {
		t.Error("want one change")
	}
	open(t, dir, true).Use(&config.Config{})
	book := open(t, dir, true)
	if got := book.Writers()[db]; got != b {
		t.Errorf("after a file without the virtual service, the writer is %v", got)
	}
	book.Use(withDB(false))
	if got := open(t, dir, true).Writers(); len(got) > 0 {
		t.Errorf("after exclusive = false, the writers are %v", got)
	}
}

func TestFormat(t *testing.T) {
	dir := t.TempDir()
	write := func(text string) {
		if err := os.WriteFile(filepath.Join(dir, "writers.json"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(`{"writers": {"db": {"real": "192.0.2.2:5432", "term": 3, "later": 1}}, "later": 1}`)
	if got := open(t, dir, false).choices["db"]; got != (choice{b, 3}) {
		t.Errorf("got %v", got)
	}
	write(`{"writers": {"db"`)
	if New(nil, nil).Load(dir) == nil {
		t.Error("no error for a broken file")
	}
}

func TestMessageFits(t *testing.T) {
	longest := netip.MustParseAddrPort("[ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff]:65535")
	text, _ := json.Marshal(slices.Repeat([]claim{{math.MaxUint64, choice{longest, math.MaxUint64}, true, math.MaxUint64}}, claimsPerMessage))
	if len(text) > gossip.MaxPayload-50 {
		t.Errorf("%d bytes", len(text))
	}
}

// wire leads to the director that has set its handler last.
type wire struct {
	own, other chan func(context.Context, []byte) []byte
}

func (wire) Peers() []override.Peer { return []override.Peer{{Name: "other", Alive: true}} }

func (w wire) HandleRequests(_ byte, f func(context.Context, []byte) []byte) { w.own <- f }

func (w wire) Request(ctx context.Context, _ string, question []byte) ([]byte, error) {
	f := <-w.other
	w.other <- f
	return f(ctx, question), nil
}

func TestExchange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		holder, standby := open(t, "", true), open(t, dir, false)
		one, two := make(chan func(context.Context, []byte) []byte, 1), make(chan func(context.Context, []byte) []byte, 1)
		go holder.Run(t.Context(), wire{one, two})
		go standby.Run(t.Context(), wire{two, one})
		for _, writer := range []netip.AddrPort{a, b} {
			holder.Record("db", writer)
			time.Sleep(time.Millisecond)
			<-standby.Changed
			if got := open(t, dir, false).Writers()[db]; got != writer {
				t.Errorf("the standby has stored %v, want %v", got, writer)
			}
		}
	})
}

func FuzzMerge(f *testing.F) {
	question, _ := json.Marshal([]claim{{hashOf("db"), choice{b, 2}, true, 0}})
	f.Add(question)
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, message []byte) {
		holder := open(t, "", true)
		holder.Record("db", a)
		if peers.AnswerJSON(append([]byte{peers.Writers.ID}, message...), holder.merge); holder.Writers()[db] != a {
			t.Error("the holder has changed its writer")
		}
	})
}

// fileOf takes virtual services as NAME:PORT. All have the real servers a and b.
func fileOf(services string) *config.Config {
	cfg := &config.Config{}
	for word := range strings.FieldsSeq(services) {
		name, port, _ := strings.Cut(word, ":")
		key := table.ByAddr(table.TCP, netip.MustParseAddrPort("192.0.2.100:"+port))
		reals := []config.Real{{Real: table.Real{Addr: a}}, {Real: table.Real{Addr: b}}}
		cfg.Virtuals = append(cfg.Virtuals, config.Virtual{Name: name, Service: table.Service{ServiceKey: key}, Exclusive: true, Reals: reals})
	}
	return cfg
}

// TestRenames: the writer of the first virtual service changes from a to b under the second file, and stays under the third.
func TestRenames(t *testing.T) {
	for _, c := range []struct {
		name                 string
		first, second, third string
		restart              bool
	}{
		{"the former name", "db:1", "orders:1", "db:1", false},
		{"the former name, with restarts", "db:1", "orders:1", "db:1", true},
		{"another address", "db:1", "db:2", "db:1", true},
		{"name and address", "db:1", "orders:2", "db:1", false},
		{"the address of a retired service", "db:1 old:2", "db:1", "db:2", false},
		{"swapped names", "db:1 logs:2", "db:1 logs:2", "logs:1 db:2", true},
		{"a new service gets the name", "db:1", "db:1", "old:1 db:2", false},
	} {
		dir := t.TempDir()
		var book *Book
		use := func(services string) []config.Virtual {
			if book == nil || c.restart {
				book = New(func(table.ServiceKey) bool { return true }, nil)
				if err := book.Load(dir); err != nil {
					t.Fatal(err)
				}
			}
			cfg := fileOf(services)
			book.Use(cfg)
			return cfg.Virtuals
		}
		for _, v := range use(c.first) {
			book.Record(v.Name, a)
		}
		name := use(c.second)[0].Name
		book.Record(name, b)
		key := use(c.third)[0].Service.ServiceKey
		if got := book.Writers()[key]; got != b {
			t.Errorf("%s: the writer is %v", c.name, got)
		}
	}
}

func TestRenameOnOneDirector(t *testing.T) {
	holder, standby := open(t, "", true), open(t, "", false)
	holder.Use(fileOf("orders:5432"))
	standby.Use(fileOf("db:5432"))
	holder.Record("orders", b)
	standby.merge(holder.claims())
	if got := standby.Writers()[db]; got != b || !standby.Confirmed("db", b) || standby.Confirmed("db", a) {
		t.Errorf("the standby has the writer %v", got)
	}
}

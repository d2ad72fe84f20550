// Package writers remembers the writer of each virtual service with exclusive = true, over restarts, and tells it to the other
// directors. Package decide chooses it.
//
// Only the director that holds the address records a writer, and the others copy it. While none holds it, the one with
// the higher term counts. So after a partition, the writer of the director that keeps the address stays.
package writers

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/director/table"
)

// choice is the writer of one virtual service.
type choice struct {
	Real netip.AddrPort `json:"real"`
	Term uint64         `json:"term"` // rises with each change
}

// stored is the content of the file.
type stored struct {
	Writers map[string]choice `json:"writers"` // by the name of the virtual service, which survives a change of its address

	// Addresses has the address that each name had last, which survives a rename. Release 0.5 lacks it.
	Addresses map[string]string `json:"addresses,omitempty"`
}

// Book has the writers. Any goroutine may use it.
type Book struct {
	Changed worker.Signal // another director has told a new writer

	holds func(table.ServiceKey) bool
	disk  *worker.Task
	news  worker.Signal // for the other directors

	mu        sync.Mutex
	dir       string // "": in memory only
	services  map[string]*config.Virtual
	choices   map[string]choice
	addresses map[string]string
	ofHolder  map[string]netip.AddrPort // what the director with the address has said last
}

// New returns an empty Book. holds reports whether this director holds the address of a virtual service.
func New(holds func(table.ServiceKey) bool, disk *worker.Task) *Book {
	return &Book{
		Changed: worker.NewSignal(), holds: holds, disk: disk, news: worker.NewSignal(),
		choices: map[string]choice{}, addresses: map[string]string{}, ofHolder: map[string]netip.AddrPort{},
	}
}

// Load reads the writers from the state directory. After an error it has none, and the next change replaces the file.
func (b *Book) Load(dir string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.dir = dir
	s, err := state.Load[stored](state.Writers, dir)
	maps.Copy(b.choices, s.Writers)
	maps.Copy(b.addresses, s.Addresses)
	return err
}

// Use follows the configuration. A virtual service that has left it keeps its writer, because a rollback may bring it back.
func (b *Book) Use(cfg *config.Config) {
	b.mu.Lock()
	defer b.mu.Unlock()
	services := map[string]*config.Virtual{}
	choices, addresses := maps.Clone(b.choices), maps.Clone(b.addresses)
	former := map[string]string{}
	for i := range cfg.Virtuals {
		v := &cfg.Virtuals[i]
		former[v.Name] = b.formerName(v, cfg)
		for _, name := range []string{v.Name, former[v.Name]} {
			delete(choices, name)
			delete(addresses, name)
		}
		if v.Exclusive {
			services[v.Name] = v
		}
	}
	for name, v := range services {
		addresses[name] = v.Service.String()
		if c, ok := b.choices[former[name]]; ok {
			choices[name] = c
		}
	}
	changed := !maps.Equal(choices, b.choices) || !maps.Equal(addresses, b.addresses)
	b.services, b.choices, b.addresses = services, choices, addresses
	if changed {
		b.save()
	}
	b.news.Set()
}

// formerName returns the name under which the writer of a virtual service of cfg is recorded. Another name counts only if its
// writer is one of the real servers, and if it had the same address or is leaving the configuration just now.
func (b *Book) formerName(v *config.Virtual, cfg *config.Config) string {
	if len(b.choices) == 0 || b.addresses[v.Name] == v.Service.String() {
		return v.Name
	}
	found, runs := v.Name, b.services[v.Name] != nil
	for _, name := range slices.Sorted(maps.Keys(b.choices)) {
		retired := b.services[name] == nil
		if !hasMachine(v, b.choices[name].Real) || runs && retired {
			continue
		}
		if b.addresses[name] == v.Service.String() {
			return name
		}
		leaves := !retired && !slices.ContainsFunc(cfg.Virtuals, func(o config.Virtual) bool { return o.Name == name })
		if v.Exclusive && !runs && leaves {
			found = name
		}
	}
	return found
}

// hasMachine reports whether a virtual service has a real server, whose port may have changed.
func hasMachine(v *config.Virtual, real netip.AddrPort) bool {
	return slices.ContainsFunc(v.Reals, func(r config.Real) bool { return r.Addr.Addr() == real.Addr() })
}

// Writers returns those that are known.
func (b *Book) Writers() map[table.ServiceKey]netip.AddrPort {
	b.mu.Lock()
	defer b.mu.Unlock()
	writers := map[table.ServiceKey]netip.AddrPort{}
	for name, v := range b.services {
		if real := b.choices[name].Real; real.IsValid() {
			writers[v.Service.ServiceKey] = real
		}
	}
	return writers
}

// Confirmed reports whether another director that held the address has named this writer.
func (b *Book) Confirmed(name string, writer netip.AddrPort) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return writer.IsValid() && b.ofHolder[name] == writer
}

// Record makes a real server the writer, if this director holds the address. It reports whether that is a change.
func (b *Book) Record(name string, real netip.AddrPort) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	old := b.choices[name]
	if old.Real == real || !b.holds(b.services[name].Service.ServiceKey) {
		return false
	}
	b.choices[name] = choice{Real: real, Term: old.Term + 1}
	b.news.Set()
	b.save()
	return true
}

func (b *Book) save() {
	_ = state.Writers.Save(b.disk, b.dir, state.JSON(stored{maps.Clone(b.choices), b.addresses}, "  "))
}

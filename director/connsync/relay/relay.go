// Package relay exchanges connections with the kernel of this machine. Both sync daemons run on lo: the relay reads
// what the master sends, and writes to the backup what other directors have sent. Firewalls let lo pass.
//
// Connections are passed as records in the kernel's format, one after the other.
//   - relay.go: starts and stops the daemons, and says what doesn't work
//   - sockets.go: the two sockets, and how a lost message is noticed; guard.go: keeps local users from the backup;
//     group.go: opens a socket
//   - nat.go: keeps NAT rules away from the messages; silence.go: notices that none of the master's arrives
//   - push.go: makes the master send at once what it would keep for 2 to 3 s; markers.go: with what
//   - records.go: messages and records; multicast.go: the same messages on the network, for other programs
//
// Source: net/netfilter/ipvs/ip_vs_sync.c of the kernel (6.1). docs/inside/connections.md has the reasons.
package relay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/connsync/records"
	"github.com/ipvsd/ipvsd/director/connsync/syncd"
	"github.com/ipvsd/ipvsd/director/table"
	"github.com/ipvsd/ipvsd/realserver/host"
)

const checkInterval = time.Second

// Settings are the values from the configuration.
type Settings struct {
	SyncID       uint8
	ManageSysctl bool
	Family       table.Family // of any virtual service: IPVS looks only at the packets of such a family
}

// Loss says where records may have been lost.
type Loss int

// The losses.
const (
	ToBackup   Loss = iota // only on the way into the kernel
	FromMaster             // on the way out as well, because of something on this machine
	Overflow               // the master has sent more than the relay could read
)

// Relay is made with New. The functions in its fields must not block.
type Relay struct {
	Read    func(records []byte) // gets the connections of this kernel; it must not keep the slice
	Lost    func(Loss)           // records may have been lost
	Changed func()               // the result of Status may have changed
	Serves  func() bool          // whether this director has connections that others wait for

	log     *slog.Logger
	keeper  *syncd.Keeper
	running sync.Mutex // held by Run
	sockets atomic.Pointer[sockets]
	pusher  pusher
	started worker.Signal // the master has started, so the next check is due
	down    atomic.Bool   // lo was down at the last look

	failure, omits, unread, unguarded, unpushed atomic.Pointer[string]
}

// New returns a Relay that does nothing until Run is called.
func New(log *slog.Logger) *Relay {
	r := &Relay{log: log, pusher: pusher{wake: worker.NewSignal()}, started: worker.NewSignal()}
	r.keeper = syncd.New(log, daemons{relay: r}, func() { r.Changed() })
	return r
}

// Run relays until ctx ends, and then stops the daemons. A second Run waits for the end of the first.
func (r *Relay) Run(ctx context.Context, s Settings) {
	r.running.Lock()
	defer r.running.Unlock()
	worker.Retry(ctx, func(ctx context.Context) error { return r.run(ctx, s) }, func(err error) { r.note(&r.failure, err) })
}

// run returns nil when ctx ends, or when the messages need new ports.
func (r *Relay) run(ctx context.Context, s Settings) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	so, err := openSockets(s.SyncID, r.Lost)
	if err != nil {
		return err
	}
	// The kernel reads sync_ports only while no daemon runs.
	if _, err := stopDaemons(func(syncd.Daemon) bool { return true }); err != nil {
		so.close()
		return err
	}
	r.sockets.Store(so)
	want := syncd.Want{SyncID: s.SyncID, ManageSysctl: s.ManageSysctl, Master: so.master, Backup: so.backup, MaxLen: messageSize}
	var tasks sync.WaitGroup
	tasks.Go(func() { r.keeper.Run(ctx, want) })
	tasks.Go(func() { r.read(ctx, so) })
	tasks.Go(func() { r.push(ctx, so, s.Family) })
	nat := &natWatch{log: r.log, lost: func() { r.Lost(FromMaster) }, probe: probeSources, setNotrack: setNotrack}
	var quiet silence
	for ctx.Err() == nil && r.check(so, nat, &quiet) {
		select {
		case <-ctx.Done():
		case <-r.started:
		case <-time.After(checkInterval):
		}
	}
	cancel()
	r.sockets.Store(nil)
	so.close()
	tasks.Wait()
	if _, err := Clean(); err != nil {
		r.log.Warn("cleanup failed; the IPVS sync daemons or their rules may remain", "err", err)
	}
	return nil
}

// check wakes the keeper if a daemon is missing, and looks whether both ways between the relay and the kernel are open.
// It returns false if the messages need new ports.
func (r *Relay) check(so *sockets, nat *natWatch, quiet *silence) bool {
	seen, err := so.inspect()
	discarded := so.discarded.Swap(false)
	if nat.check(seen.source, discarded || so.blocked.Load()) {
		return false
	}
	switch {
	case err != nil:
	case !seen.complete():
		r.keeper.Wake()
	case so.blocked.Load():
		err = so.write(emptyMessage(so.syncID))
	}
	if nat.translated.writer && so.blocked.Load() {
		err = errTranslated
	}
	r.note(&r.failure, err)

	received := so.received.Swap(false)
	silent := quiet.next(text(&r.unpushed) == errUnanswered.Error(), received)
	switch {
	case nat.translated.master:
		r.note(&r.unread, errTranslated)
	case silent:
		r.note(&r.unread, errUnanswered)
		return !discarded // a NAT rule that is gone may still apply to the master's port
	default:
		r.note(&r.unread, nil)
		overdue := !received && r.pusher.unanswered.Load() > 0
		if discarded || overdue {
			r.pusher.request() // a marker shows whether the master's messages arrive, even if no more connections begin
		}
	}
	return true
}

// neededSysctls make the master report every connection. Package sysctl sets them, unless the operator does.
// Other values than its own may work, too.
var neededSysctls = []struct {
	key   host.Sysctl
	valid *regexp.Regexp
	cure  string
}{
	{"net/ipv4/vs/sync_threshold", regexp.MustCompile(`\s0$`), `set it to "3 0"`},
	{"net/ipv4/vs/sync_refresh_period", regexp.MustCompile(`^[^0]`), "set it to 10"},
	{"net/ipv4/vs/sync_ports", regexp.MustCompile(`^1$`), "set it to 1 and restart ipvsd"},
	{"net/ipv4/vs/sync_version", regexp.MustCompile(`^1$`), "set it to 1"},
	{"net/ipv4/vs/sync_persist_mode", regexp.MustCompile(`^0$`), "set it to 0"},
}

func checkSysctls() error {
	for _, s := range neededSysctls {
		if value, err := s.key.Get(host.ProcSys); err == nil && !s.valid.MatchString(value) {
			return fmt.Errorf("its kernel doesn't report all connections, because of %s; %s", s.key, s.cure)
		}
	}
	return nil
}

// note keeps the text of an error, and logs it once.
func (r *Relay) note(place *atomic.Pointer[string], err error) {
	if err == nil {
		if place.Swap(nil) != nil {
			r.Changed()
		}
		return
	}
	text := err.Error()
	if old := place.Swap(&text); old == nil || *old != text {
		r.log.Warn("connection sync is impaired", "problem", text)
		r.Changed()
	}
}

// text returns what note has kept, or "".
func text(place *atomic.Pointer[string]) string {
	if kept := place.Load(); kept != nil {
		return *kept
	}
	return ""
}

// At high rates, records are collected for a moment, because each round costs as much as hundreds of them.
const (
	highRate    = 2000 * minRecord // bytes a second
	collectTime = 50 * time.Millisecond
)

// read passes on what the master sends.
func (r *Relay) read(ctx context.Context, so *sockets) {
	buf := make([]byte, maxMessage+3)
	var b batch
	for last := time.Now(); ctx.Err() == nil; {
		b = batch{records: b.records[:0], markers: b.markers[:0]}
		if so.read(buf, b.add) != nil {
			return
		}
		if len(b.records) > 0 {
			r.Read(b.records)
		}
		for _, port := range b.markers {
			r.pusher.arrived(port)
		}
		span := time.Since(last)
		last = last.Add(span)
		if len(b.markers) == 0 && b.messages < maxBatch && float64(len(b.records)) > highRate*span.Seconds() {
			time.Sleep(collectTime)
		}
	}
}

// batch is some messages of the master.
type batch struct {
	messages int
	records  []byte
	markers  []uint16 // their ports
}

func (b *batch) add(message []byte) {
	b.messages++
	list, from, to := body(message), 0, 0
	records.Normalize(list)
	for record := range records.Split(list) {
		if port, ok := markerPort(record); ok {
			b.markers, b.records = append(b.markers, port), append(b.records, list[from:to]...)
			from = to + len(record)
		}
		to += len(record)
	}
	b.records = append(b.records, list[from:to]...)
}

var errNoBackup = errors.New("the kernel's IPVS sync daemon (backup) isn't running")

// Write passes records to the kernel.
func (r *Relay) Write(records []byte) error {
	so := r.sockets.Load()
	if so == nil {
		return errNoBackup
	}
	return so.writeRecords(records)
}

// Settle returns when the kernel has read all that was written. If it has dropped any, Lost has been called by then.
func (r *Relay) Settle() error {
	so := r.sockets.Load()
	if so == nil {
		return errNoBackup
	}
	return so.settle()
}

// Status is the state of a Relay.
type Status struct {
	Running  bool     // both daemons run
	Problems []string // why connections don't pass
	Kind     string   // the part that the first of them is about: daemons, relay
	Omits    string   // why those of this kernel do only in part, or not at all
	Warnings []Warning
}

// Warning is what else an operator should mend.
type Warning struct{ Kind, Text string }

// Status returns the state.
func (r *Relay) Status() (s Status) {
	if r.sockets.Load() != nil {
		k := r.keeper.Snapshot()
		s.Running, s.Problems = len(k.Running) == 2, k.Problems
	}
	if len(s.Problems) > 0 {
		s.Kind = "daemons"
	}
	if failure := text(&r.failure); failure != "" {
		s.Problems = append(s.Problems, failure)
		s.Kind = cmp.Or(s.Kind, "relay")
	}
	s.Omits = cmp.Or(text(&r.omits), text(&r.unread))
	if unguarded := text(&r.unguarded); unguarded != "" {
		s.Warnings = append(s.Warnings, Warning{"sync_guard", unguarded})
	}
	// Markers also fail under a NAT rule, but their text has another cure.
	if unpushed := text(&r.unpushed); unpushed != "" && text(&r.unread) != errTranslated.Error() {
		s.Warnings = append(s.Warnings, Warning{"sync_push", unpushed})
	}
	return s
}

// Wake makes the relay look at the kernel, and ask Serves, soon.
func (r *Relay) Wake() {
	r.keeper.Wake()
	r.pusher.wake.Set()
}

// Ping returns nil when the loop of the daemons responds.
func (r *Relay) Ping(ctx context.Context) error { return r.keeper.Ping(ctx) }

// daemons is the kernel, with what the relay has to do around a daemon's start.
type daemons struct {
	syncd.Linux
	relay *Relay
}

func (d daemons) Read() (syncd.Have, error) {
	d.relay.note(&d.relay.unguarded, guard())
	d.relay.note(&d.relay.omits, checkSysctls())
	have, err := d.Linux.Read()
	if d.relay.down.Swap(have.Down) != have.Down {
		d.relay.Lost(FromMaster)
	}
	if so := d.relay.sockets.Load(); so != nil {
		seen, _ := so.inspect() // check reports the error
		if source := seen.source.Addr(); !source.IsUnspecified() {
			have.Source = source
		}
	}
	return have, err
}

func (d daemons) Do(s syncd.Step) error {
	if so := d.relay.sockets.Load(); so != nil && s.Op == syncd.Start && s.Daemon.Role == syncd.Backup {
		so.sharePort(true)
		defer so.sharePort(false)
	}
	err := d.Linux.Do(s)
	if err == nil && s.Op == syncd.Start && s.Daemon.Role == syncd.Master {
		d.relay.started.Set()
	}
	return err
}

func isOurs(d syncd.Daemon) bool { return d.Group == masterGroup || d.Group == backupGroup }

// Clean removes what a relay has left in the kernel, and returns the steps that stopped daemons.
func Clean() ([]syncd.Step, error) {
	steps, err := stopDaemons(isOurs)
	if err != nil {
		return steps, err // the guard stays as long as the backup
	}
	_, err = setNotrack(false)
	return steps, errors.Join(err, removeGuard())
}

func stopDaemons(which func(syncd.Daemon) bool) (steps []syncd.Step, err error) {
	running, err := syncd.Running()
	if errors.Is(err, table.ErrNoIPVS) {
		return nil, nil
	}
	for _, d := range slices.Backward(running) {
		if !which(d) {
			continue
		}
		step := syncd.Step{Op: syncd.Stop, Daemon: d}
		if err := (syncd.Linux{}).Do(step); err != nil {
			return steps, fmt.Errorf("%s: %w", step, err)
		}
		steps = append(steps, step)
	}
	return steps, err
}

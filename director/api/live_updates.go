package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

// Update is the data of an event "status": the content of /api/v1/status at the
// time At. In a partial update, Virtuals contains only the virtual services
// that changed since the previous event; the set and order of virtual services
// are unchanged.
type Update struct {
	At      time.Time `json:"at"` // time of the status, by this director's clock
	Partial bool      `json:"partial"`
	status.Status
}

// CounterUpdate is the data of an event "figures": the values that change all
// the time. It is sent every few seconds even if nothing changed, so that a
// client can detect a broken connection.
type CounterUpdate struct {
	At     time.Time      `json:"at"`
	Synced time.Time      `json:"synced"` // same as kernel.synced in the status
	Reals  []RealCounters `json:"reals"`  // real servers whose counters changed
}

// RealCounters contains the counters of one real server, in this order:
//
//   - index of the virtual service in the last status that wasn't partial
//   - index of the real server in its virtual service
//   - active connections
//   - inactive connections
//   - connections since the kernel's entry was created
//   - successful checks
//   - failed checks
//   - consecutive checks with the same result, negative for failed ones
//   - start of the last check, in milliseconds since 1970
//   - duration of the last check, in microseconds
type RealCounters [10]int64

// Journal is the source of the journal events that subscribers receive.
// *event.Journal implements it.
type Journal interface {
	// Since returns the events after seq, oldest first, at most limit.
	Since(seq uint64, limit int) []event.Event
	// Last returns the number of the newest event, or 0 if there is none.
	Last() uint64
	// Wake returns a channel that receives a value when there are new events. Each
	// channel has one reader.
	Wake() <-chan struct{}
}

// events serves server-sent events until the client disconnects or is too slow,
// or the director stops
// (https://html.spec.whatwg.org/multipage/server-sent-events.html).
func (p *handlers) events(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Type", "text/event-stream; charset=utf-8")
	h.Set("X-Accel-Buffering", "no") // disables buffering in nginx
	if r.Method == http.MethodHead {
		return
	}
	// After a broken connection, a browser sends the ID of the last event that it
	// received.
	seen, _ := strconv.ParseUint(r.Header.Get("Last-Event-ID"), 10, 64)
	watcher := p.feed.watch(r.Context(), seen)
	if watcher == nil {
		h.Set("Retry-After", "5")
		http.Error(w, fmt.Sprintf("busy: %d clients already receive live updates", maxWatchers), http.StatusServiceUnavailable)
		return
	}
	subscribed := true
	defer func() {
		if subscribed { // otherwise the feed may pause, and the client should not wait for that
			p.feed.forget(watcher)
		}
	}()
	// The server's time limits apply to a whole request; here each event has its
	// own limit.
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	for {
		select {
		case <-r.Context().Done():
			return
		case frame, ok := <-watcher:
			if !ok {
				subscribed = false
				return
			}
			_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
			if _, err := w.Write(frame); err != nil {
				return
			}
			if err := control.Flush(); err != nil {
				return
			}
		}
	}
}

// appendEvent appends one event. With id 0, the event has no ID.
func appendEvent(b []byte, event string, id uint64, data any) []byte {
	text, err := json.Marshal(data)
	if err != nil {
		panic("api: " + err.Error()) // a bug where the value came in; dashboardJob reports it
	}
	b = append(append(append(b, "event: "...), event...), '\n')
	if id != 0 {
		b = append(strconv.AppendUint(append(b, "id: "...), id, 10), '\n')
	}
	return append(append(append(b, "data: "...), text...), "\n\n"...)
}

const (
	pollInterval      = time.Second      // while there are subscribers; longer if polls are slow, see maxPollShare
	maxPollShare      = 10               // polling takes at most 1/maxPollShare of the time
	heartbeatInterval = 4 * time.Second  // longest time between two events with counters
	maxWatchers       = 32               // each costs a connection and its queued frames
	maxFrames         = 8                // queued frames per subscriber
	maxBacklog        = 200              // journal events that a new subscriber receives
	sampleEvery       = 10 * time.Second // interval between history samples
)

// broadcaster polls the director once for all subscribers and records the
// history. The goroutine of run owns all fields except the channels.
type broadcaster struct {
	source  Source
	journal Journal     // empty if Options.Journal is nil
	off     func() bool // [http] listen is "": nobody can read the history
	samples

	join  chan subscribeRequest
	leave chan subscriber
	ended chan struct{} // closed when run has ended

	watchers map[subscriber]bool // true: has received a full status
	now      *status.Status      // the last status that was sent; nil: no subscribers
	at       time.Time           // time of now
	whole    []byte              // now, encoded as an event; nil: not encoded yet
	sent     time.Time           // time of the last event
	lastSent uint64              // number of the last journal event that was sent
}

// subscriber receives the events for one client. run closes it when the client is too
// slow or when run ends.
type subscriber chan []byte

type subscribeRequest struct {
	seen  uint64 // the last journal event that the client has received
	reply chan subscriber
}

func newBroadcaster(source Source) *broadcaster {
	return &broadcaster{
		source: source, journal: (*event.Journal)(nil), off: func() bool { return false }, watchers: make(map[subscriber]bool),
		join: make(chan subscribeRequest), leave: make(chan subscriber), ended: make(chan struct{}),
	}
}

// watch adds a subscriber. It returns nil if there are too many, or if run has
// ended.
func (f *broadcaster) watch(ctx context.Context, seen uint64) subscriber {
	j := subscribeRequest{seen: seen, reply: make(chan subscriber, 1)}
	select {
	case f.join <- j:
		return <-j.reply
	case <-ctx.Done():
	case <-f.ended:
	}
	return nil
}

func (f *broadcaster) forget(w subscriber) {
	select {
	case f.leave <- w:
	case <-f.ended:
	}
}

// run polls the director and sends events until ctx ends. It may run only once.
func (f *broadcaster) run(ctx context.Context) {
	defer close(f.ended)
	wake := f.journal.Wake()
	_ = dashboardJob.Run(ctx, func(ctx context.Context) error {
		f.serve(ctx, wake)
		return nil
	})
}

// serve disconnects all subscribers when it ends. After a panic, browsers connect again and receive a full status.
func (f *broadcaster) serve(ctx context.Context, wake <-chan struct{}) {
	clear(f.watchers)
	f.now, f.whole = nil, nil
	defer func() {
		for w := range f.watchers {
			close(w)
		}
	}()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case j := <-f.join:
			func() {
				defer close(j.reply) // after a panic, the client is refused
				j.reply <- f.subscribe(j.seen)
			}()
			if f.now == nil {
				timer.Reset(0)
			}
		case w := <-f.leave:
			delete(f.watchers, w)
		case <-wake:
			f.sendJournal()
		case <-timer.C:
			timer.Reset(f.poll(ctx))
		}
	}
}

// subscribe adds a client and queues the recent journal events and the current
// status for it.
func (f *broadcaster) subscribe(seen uint64) subscriber {
	if len(f.watchers) >= maxWatchers {
		return nil
	}
	f.sendJournal() // brings all other subscribers to the same journal event first
	w := make(subscriber, maxFrames)
	f.watchers[w] = false
	frame := []byte("retry: 2000\n\n")
	if seen > f.lastSent { // the number comes from another journal
		seen = 0
	}
	if f.lastSent > maxBacklog {
		seen = max(seen, f.lastSent-maxBacklog)
	}
	for _, e := range f.journal.Since(seen, maxBacklog) {
		frame = appendEvent(frame, "journal", e.Seq, e)
	}
	w <- frame
	if f.now != nil {
		w <- f.fullStatusEvent()
		f.watchers[w] = true
	}
	return w
}

func (f *broadcaster) fullStatusEvent() []byte {
	if f.whole == nil {
		f.whole = appendEvent(nil, "status", 0, Update{At: f.at, Status: *f.now})
	}
	return f.whole
}

// poll reads the director's status if there are subscribers, or the connection
// counts if only a history sample is due. It sends the changes and returns the
// time until the next poll.
func (f *broadcaster) poll(ctx context.Context) time.Duration {
	began := time.Now()
	if len(f.watchers) == 0 {
		f.now, f.whole = nil, nil
		if f.off() {
			return sampleEvery
		}
		f.sample(began, func() status.ConnectionCounts { // a full status would cost much more
			limited, cancel := context.WithTimeout(ctx, kernelTimeout)
			defer cancel()
			return f.source.Connections(limited)
		})
		return f.due(time.Now())
	}
	st := snapshot(ctx, f.source)
	if ctx.Err() != nil {
		return 0
	}
	f.sample(began, func() status.ConnectionCounts { return status.ConnectionsOf(&st) })
	before := f.now
	f.now, f.at, f.whole = &st, began, nil
	f.sendStatus(before)
	return min(max(pollInterval, (maxPollShare-1)*time.Since(began)), sampleEvery)
}

// sendStatus sends the changes since before to all subscribers. A new
// subscriber receives the full status.
func (f *broadcaster) sendStatus(before *status.Status) {
	var news []byte
	if before != nil {
		update, counters := difference(before, f.now)
		if update != nil {
			update.At = f.at
			news = appendEvent(news, "status", 0, update)
		}
		if len(counters) > 0 || f.at.Sub(f.sent) >= heartbeatInterval {
			news = appendEvent(news, "figures", 0, CounterUpdate{At: f.at, Synced: f.now.Kernel.Synced, Reals: counters})
		}
	}
	if before == nil || news != nil {
		f.sent = f.at
	}
	for w, knows := range f.watchers {
		switch {
		case !knows:
			f.watchers[w] = true
			f.send(w, f.fullStatusEvent())
		case news != nil:
			f.send(w, news)
		}
	}
}

// sendJournal sends the journal events since its last call, but at most the
// newest maxBacklog.
func (f *broadcaster) sendJournal() {
	last := f.journal.Last()
	if len(f.watchers) == 0 {
		f.lastSent = last
		return
	}
	if last > maxBacklog {
		f.lastSent = max(f.lastSent, last-maxBacklog)
	}
	var frame []byte
	for _, e := range f.journal.Since(f.lastSent, maxBacklog) {
		frame = appendEvent(frame, "journal", e.Seq, e)
		f.lastSent = e.Seq
	}
	if frame == nil {
		return
	}
	for w := range f.watchers {
		f.send(w, frame)
	}
}

// send never blocks: it disconnects a subscriber that is too far behind. The
// client may reconnect and then receives a full status.
func (f *broadcaster) send(w subscriber, frame []byte) {
	select {
	case w <- frame:
	default:
		close(w)
		delete(f.watchers, w)
	}
}

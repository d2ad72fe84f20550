package scorecard

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// run is one story on a new farm, at one moment.
type run struct {
	t        *testing.T
	setup    setup
	director *director
	servers  []*server
	clients  clients
	site     *lab.Site // in place of the clients' sockets, on a busy farm
	users    users
	sockets  sockets
	random   *rand.Rand
	page     pageTime

	began       time.Time // the start of the story
	reached     time.Time // how far the story has come; its waits count from here
	owed        float64   // requests that are due
	nextBurst   time.Time
	weightsRead time.Time
	unweighted  time.Duration
}

// playOnce builds a farm, and plays the cell's story on it. The run's number chooses the moment and the sequence of pages.
func playOnce(t *testing.T, c cell, number int, withRetry bool) outcome {
	r := &run{t: t, setup: c.setup, users: users{}, random: rand.New(rand.NewPCG(uint64(number), 0))}
	if c.setup.traffic.busy {
		lab.EnlargeHashTable(t)
	}
	net := lab.New(t)
	t.Cleanup(r.sockets.close)
	clientHost, sources := addClientHost(net, c.setup)
	r.clients = clients{run: r, sources: sources}
	for _, addr := range serverAddrs {
		s := &server{run: r, addr: addr, host: addServerHost(net, c.setup, addr, withRetry)}
		s.start()
		r.servers = append(r.servers, s)
	}
	r.director = startDirector(t, addDirectorHost(net, c.setup), c.setup, withRetry)
	defer func() { t.Logf("the director's log:\n%s", r.director.proc.Output()) }()
	if c.setup.traffic.busy {
		r.addSite(clientHost, number)
	}

	must(t, clientHost.Do(func() error {
		r.idleUntil(time.Now().Add(r.director.warmUp()))
		r.leadIn(r.startTime(number%c.moments(), c.moments()))
		c.story.play(r)
		r.settle()
		return nil
	}))
	if !r.director.proc.Running() {
		t.Fatal("the director has ended")
	}
	return r.outcome(withRetry)
}

// startTime returns when the story begins.
func (r *run) startTime(moment, moments int) time.Time {
	checked := r.servers[0].checkedAt
	if checked.IsZero() {
		r.t.Fatal("the director doesn't check the first server")
	}
	const passiveChecks = 50 * time.Millisecond // how often ipvsd looks at the connections
	n := time.Duration(moment)
	start := checked.Add((r.setup.interval*n + r.setup.interval/2 + passiveChecks*n) / time.Duration(moments))
	for time.Until(start) < r.lead() {
		start = start.Add(r.setup.interval)
	}
	return start
}

// lead is how long before the story the traffic begins.
func (r *run) lead() time.Duration { return max(r.setup.traffic.lead, r.setup.turn()) }

// leadIn sends the traffic that comes before the story.
func (r *run) leadIn(start time.Time) {
	r.began = start
	r.reached = start
	r.idleUntil(start.Add(-r.lead()))
	r.weightsRead = time.Now()
	r.readWeights()
	if r.setup.traffic.lull {
		r.page = fixedPage(400 * time.Millisecond)
		r.sendUntil(start.Add(-1500*time.Millisecond), 3)
		r.sendUntil(start.Add(-time.Second), 0)
	}
	if r.site != nil {
		r.fillTable()
		defer r.expectFullTable()
	}
	r.page = r.setup.traffic.page
	r.sendUntil(start, r.setup.rate)
	if r.clients.served == 0 {
		r.t.Fatal("the farm serves no client")
	}
}

// wait lets clients send requests for a time.
func (r *run) wait(d time.Duration) {
	r.reached = r.reached.Add(d)
	r.sendUntil(r.reached, r.setup.rate)
}

// waitFor lets clients send requests until a condition holds, and reports whether it does within the limit.
func (r *run) waitFor(limit time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); !done() && time.Now().Before(end); {
		r.step(r.setup.rate)
	}
	r.reached = time.Now()
	return done()
}

// settle continues the run after the story, until the weights are right and each request has ended.
func (r *run) settle() {
	const aftermath = 2500 * time.Millisecond
	for time.Since(r.reached) < time.Minute {
		least := aftermath
		if slices.ContainsFunc(r.servers, (*server).sick) {
			least = r.setup.interval + time.Second // a sick server may get its weight back until its check
		}
		wrong := slices.ContainsFunc(r.servers, func(s *server) bool { return s.weighted == (s.sick() || s.takenOut) })
		if !wrong && time.Since(r.reached) > least {
			break
		}
		if r.requestsCanFail() || time.Since(r.reached) < aftermath {
			r.step(r.setup.rate)
		} else {
			r.step(0) // this saves CPU time
		}
	}
	r.sendUntil(time.Now().Add(r.setup.turn()), r.setup.rate) // each user finds out where it is
	for r.clients.waiting > 0 {
		r.step(0)
	}
	if r.site != nil {
		r.settleSite()
	}
	if r.setup.connectionLimit() > 0 {
		r.idleUntil(time.Now().Add(r.setup.interval)) // the next check may be the one that exceeds the limit
	}
}

func (r *run) requestsCanFail() bool {
	sickInUse := slices.ContainsFunc(r.servers, func(s *server) bool { return s.weighted && s.sick() })
	anyInUse := slices.ContainsFunc(r.servers, func(s *server) bool { return s.weighted })
	return sickInUse || !anyInUse || r.setup.hasUsers() // a user may stay on a server without weight
}

// idleUntil only answers checks.
func (r *run) idleUntil(end time.Time) {
	for time.Now().Before(end) {
		r.sockets.now = time.Now()
		r.sockets.poll(time.Until(end))
	}
}

func (r *run) sendUntil(end time.Time, rate int) {
	for time.Now().Before(end) {
		r.step(rate)
	}
}

// step sends the requests that are due, serves all sockets, and sleeps until the next step.
func (r *run) step(rate int) {
	r.sockets.now = time.Now()
	length := stepLength(rate)
	if r.site != nil {
		length = 50 * time.Millisecond // the site has its own steps
		r.site.SetRate(rate)
		r.countSite()
	} else {
		r.owed += float64(rate) * length.Seconds()
	}
	for ; r.owed > 0.999; r.owed-- {
		r.clients.request()
	}
	r.sockets.poll(0)
	if r.setup.traffic.bursts && rate > 0 && r.sockets.now.After(r.nextBurst) {
		r.burst()
	}
	if r.sockets.expire() {
		r.sockets.poll(0)
	}
	if r.sockets.now.Sub(r.weightsRead) > 75*time.Millisecond {
		r.readWeights()
	}
	sleepUntil(r.sockets.now.Add(length))
}

// stepLength gives a step a few requests, because each step costs system calls.
func stepLength(rate int) time.Duration {
	switch {
	case rate > 100:
		return 10 * time.Millisecond
	case rate > 20:
		return 40 * time.Millisecond
	}
	return 100 * time.Millisecond
}

func (r *run) burst() {
	for range 100 {
		r.clients.request()
	}
	r.page = fixedPage(800 * time.Millisecond)
	r.sockets.poll(0)
	r.page = r.setup.traffic.page
	r.nextBurst = r.sockets.now.Add(time.Duration(1500+r.random.IntN(3000)) * time.Millisecond)
}

func (r *run) readWeights() {
	now := time.Now()
	table := r.director.servers(r.t)
	for _, s := range r.servers {
		if weighted := table[s.addr].weight > 0; weighted != s.weighted {
			s.weighted = weighted
			r.logf("%s has weight %d; %d requests have failed", s.addr, table[s.addr].weight, r.clients.failed)
		}
		if !s.weighted && !s.sick() && !s.takenOut {
			r.unweighted += now.Sub(r.weightsRead)
		}
	}
	r.weightsRead = now
}

func (r *run) logf(format string, args ...any) {
	r.t.Helper()
	r.t.Logf("%6.2f s: %s", time.Since(r.began).Seconds(), fmt.Sprintf(format, args...))
}

func (r *run) outcome(withRetry bool) outcome {
	o := outcome{score: score{
		Failed:     float64(r.clients.failed),
		Slow:       float64(r.clients.slow),
		Unweighted: r.unweighted.Seconds(),
		Broken:     float64(r.clients.broken),
	}}
	var lost int
	for _, s := range r.servers {
		lost += s.lost
		if r.setup.connectionLimit() > 0 {
			o.Rejected += rejections(r.t, s.host)
		}
	}
	if r.setup.hasUsers() {
		moved, bystanders := r.users.moved()
		o.Moved = float64(moved)
		if r.setup.has(sticky) {
			o.Bystanders = bystanders
		}
	}
	if withRetry {
		o.Unaccepted = r.clients.failed - lost
	}
	return o
}

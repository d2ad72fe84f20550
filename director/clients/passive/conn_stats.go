package passive

// counts are the kernel's connection counts of a real server. A connection is active from the client's SYN on, and
// inactive after it has ended. The kernel deletes inactive connections later, many at a time.
type counts struct{ active, inactive int32 }

// connStats follows the counts of a server from read to read. A server makes progress when its connections end.
type connStats struct {
	counts
	sum        counts // collects the counts during a read
	accepted   int32  // this many active connections are no reason for a suspicion
	unanswered int32  // new connections since the server last made progress
	graceReads int32  // further reads without progress, before the unanswered connections are a symptom
	ended      int64  // connections that have ended since reset or addRefusal
	completed  int32  // connections that have ended with progress since reset, up to shortLivedFrom
	suspicious bool   // a read has been suspicious since the server last made progress

	// usual is the number of unanswered connections that is normal for this server. It rises by one when the server
	// turns out to be healthy with more, and falls by one each minute.
	usual int32
}

const (
	shortLivedFrom = 5 // completed connections
	stalledFrom    = 2 // unanswered connections
	maxUsual       = 30

	// On a busy server, a single read often shows no progress: by chance, or because expired entries hide those that end.
	stalledReads = 2
	busyFrom     = 10_000 // inactive connections
)

// shortLived reports whether the server's connections normally end soon, so that an open one is a symptom.
func (c *connStats) shortLived() bool { return c.completed >= shortLivedFrom }

// stalled reports whether short-lived connections have stopped ending, for longer than slow pages explain.
func (c *connStats) stalled() bool { return c.shortLived() && c.waiting() >= c.tooMany() }

// pilesUp is like stalled, for a server whose connections may never have ended. It needs one connection more,
// because the first two pages are often slow by chance.
func (c *connStats) pilesUp() bool { return c.waiting() > c.tooMany() }

// waiting returns the unanswered connections, once enough reads have shown them. Only a busy server waits for that.
func (c *connStats) waiting() int32 {
	if c.graceReads > 0 && c.inactive >= busyFrom {
		return 0
	}
	return c.unanswered
}

func (c *connStats) tooMany() int32 { return 2*c.usual + stalledFrom }

func (c *connStats) adjustUsual(by int32) { c.usual = min(max(c.usual+by, 0), maxUsual) }

// failing reports whether more connections are unanswered than have ended. A server that is only busy has a shorter queue.
func (c *connStats) failing() bool { return int64(c.unanswered) >= stalledFrom+c.ended }

// update records the next counts. It reports whether they are suspicious: a connection has been open for two reads,
// and the server has made no progress. Connections that end are progress only if they are at least half as many as
// the new ones.
func (c *connStats) update(now counts) (suspicious bool) {
	growth, ended := now.active-c.active, now.inactive-c.inactive
	keepsUp := ended > 0 && ended >= growth
	progress := growth < 0 || keepsUp
	stayedOpen := c.active > c.accepted
	getsWorse := c.suspicious && c.shortLived() && growth > 0

	c.counts = now
	c.accepted = min(c.accepted, now.active)
	c.ended += int64(max(ended, 0))
	if progress {
		c.addProgress(max(ended, 0))
		return false
	}
	c.unanswered += growth
	c.graceReads = max(c.graceReads-1, 0)
	if stayedOpen || getsWorse {
		c.suspicious = true
		return true
	}
	return false
}

func (c *connStats) addProgress(ended int32) {
	if c.suspicious && c.unanswered > c.usual { // the suspicion was a false alarm
		c.adjustUsual(1)
	}
	c.completed = min(c.completed+ended, shortLivedFrom)
	c.unanswered = 0
	c.graceReads = stalledReads
	c.suspicious = false
}

// addRefusal makes the server count as stalled. The counts can't show a refusal: it is a connection that has ended.
func (c *connStats) addRefusal() {
	c.unanswered += c.tooMany()
	c.graceReads = 0
	c.completed = shortLivedFrom
	c.ended = 0
	c.suspicious = true
}

// acceptOpen keeps the connections that are open now from causing another suspicion.
func (c *connStats) acceptOpen() { c.accepted = c.active }

// reset accepts the open connections, and drops what the earlier reads have shown, except for usual.
func (c *connStats) reset() { *c = connStats{counts: c.counts, accepted: c.active, usual: c.usual} }

package passive

// counts are the numbers of a real server's connections. The kernel counts one as active from the client's SYN on, and as
// inactive after its end. It forgets inactive ones later, many at a time.
type counts struct{ active, inactive int32 }

// load follows the counts of a server.
type load struct {
	counts
	sum        counts // of the read in progress
	settled    int32  // so many active connections are known to be no reason for a suspicion
	unanswered int32  // new connections since the last sign of life
	ended      int64  // connections since forget or refuse
	streak     int32  // connections that have ended since forget, up to briskStreak
	doubted    bool   // there was a suspicion since the last sign of life

	// So many unanswered connections are usual for this server. It rises by one when the server outlives more, and falls
	// by one in a minute.
	usual int32
}

const (
	briskStreak = 5
	stalledFrom = 2 // unanswered connections
	mostUsual   = 30
)

func (l *load) brisk() bool { return l.streak >= briskStreak }

// stalled reports whether the connections of a server have stopped ending, for longer than its slow pages explain.
func (l *load) stalled() bool { return l.brisk() && l.unanswered >= l.tooMany() }

// pilesUp is like stalled for a server whose connections may never have ended. It needs one more, because the first
// two pages are often slow by chance.
func (l *load) pilesUp() bool { return l.unanswered > l.tooMany() }

func (l *load) tooMany() int32 { return 2*l.usual + stalledFrom }

func (l *load) adapt(by int32) { l.usual = min(max(l.usual+by, 0), mostUsual) }

// failing reports whether more connections are unanswered than have ended. The queue of a server that is only busy is shorter.
func (l *load) failing() bool { return int64(l.unanswered) >= stalledFrom+l.ended }

// update takes the next counts. It reports whether a connection has been open for two reads, while the server gave no sign
// of life. Connections that end are such a sign, if they are at least half as many as the new ones.
func (l *load) update(now counts) (suspicious bool) {
	more, ended := now.active-l.active, now.inactive-l.inactive
	alive := more < 0 || ended > 0 && ended >= more
	goesOn := l.doubted && l.brisk() && more > 0
	suspicious = !alive && (l.active > l.settled || goesOn)
	l.counts = now
	l.settled = min(l.settled, now.active)
	if alive && l.doubted && l.unanswered > l.usual {
		l.adapt(1)
	}
	l.unanswered += more
	l.ended += int64(max(ended, 0))
	if alive {
		l.streak = min(l.streak+max(ended, 0), briskStreak)
		l.unanswered = 0
		l.doubted = false
	}
	l.doubted = l.doubted || suspicious
	return suspicious
}

// refuse notes that the server has refused a client. The counts show that as a connection that has ended.
func (l *load) refuse() {
	l.unanswered += l.tooMany()
	l.streak = briskStreak
	l.ended = 0
	l.doubted = true
}

// settle accepts the present connections.
func (l *load) settle() { l.settled = l.active }

// forget also drops what the connections so far say about the server.
func (l *load) forget() { *l = load{counts: l.counts, settled: l.active, usual: l.usual} }

package relay

// silence decides what unanswered markers mean. If other messages of the master arrive, connections are only late.
type silence struct {
	quiet      int  // checks since the last message
	unanswered bool // at the last check
	onlyLate   bool
}

// next gets the result of a check, and reports whether the master's messages are being lost. It counts checks and not
// time, so a process that was paused concludes nothing.
func (s *silence) next(unanswered, received bool) bool {
	s.quiet++
	if received {
		s.quiet = 0
	}
	s.onlyLate = unanswered && (s.onlyLate || s.unanswered && received)
	s.unanswered = unanswered
	return unanswered && !s.onlyLate && s.quiet > int(kernelDelay/checkInterval)
}

package relay

// ReportsAll reports whether Read gets every connection that the kernel establishes.
func (s Status) ReportsAll() bool { return s.Running && len(s.Problems) == 0 && s.Omits == "" }

package status

import (
	"cmp"
	"time"
)

// sourceLines are the log lines about a problem that the part which finds it writes at once, and with more details.
type sourceLines uint8

const (
	logsBegin sourceLines = 1 << iota
	logsEnd
	logsBoth = logsBegin | logsEnd
)

const (
	usualPatience = 4 * time.Second
	longPatience  = 20 * time.Second // a first check may use its whole timeout, and machines don't boot equally fast
)

type codeAndKind struct{ code, kind string }

// reportedOtherwise has the problems that are not reported like the others with their code.
var reportedOtherwise = map[codeAndKind]ProblemKind{
	{"director_lost", "absent"}: {patience: longPatience},
	{"sync_fails", "daemons"}:   {source: logsBoth},
	{"sync_fails", "relay"}:     {source: logsBegin},
	{"cluster", "sync_guard"}:   {source: logsBegin},
	{"cluster", "sync_push"}:    {source: logsBegin},
	{"cluster", "handover"}:     {source: logsBegin},
	{"cluster", "key"}:          {source: logsBoth},
	{"cluster", "name"}:         {source: logsBoth},
	{"cluster", "address"}:      {source: logsBoth},
	{"cluster", "tcp"}:          {source: logsBoth},
	{"cluster", "udp"}:          {source: logsBoth},
	{"cluster", "alien"}:        {source: logsBoth},
	{"cluster", "stranger"}:     {source: logsBoth},
	{"cluster", "listen"}:       {source: logsBoth},
	{"cluster", "route"}:        {source: logsBoth},
}

// reporting returns the row that says how the problem is reported.
func (p Problem) reporting() ProblemKind {
	return cmp.Or(reportedOtherwise[codeAndKind{p.Code, p.Kind}], kindOf(p.Code))
}

// SourceLogsBegin reports whether the part that finds the problem logs when it begins.
func (p Problem) SourceLogsBegin() bool { return p.reporting().source&logsBegin != 0 }

// SourceLogsEnd reports whether the part that finds the problem logs when it ends.
func (p Problem) SourceLogsEnd() bool { return p.reporting().source&logsEnd != 0 }

// Patience returns how long the problem may last as a normal part of a start, an apply or a failover.
func (p Problem) Patience() time.Duration { return cmp.Or(p.reporting().patience, usualPatience) }

// OnlyInforms reports whether the problem is a notice about something that hasn't failed.
func (p Problem) OnlyInforms() bool { return p.reporting().noFailure }

package report

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
)

// ProblemInterval is the time between two updates of a ProblemLog.
const ProblemInterval = 2 * time.Second

const (
	briefMemory  = 30 * time.Second // for a problem that ended before it was logged; if it returns, its times add up
	flapMemory   = 5 * time.Minute  // for one that was logged
	flapBegins   = 3                // from this begin on, a problem ends only when it has been absent for flapMemory
	linesPerCode = 5                // in one update; more problems share one line
)

// ProblemLog logs when problems begin and end. It logs every code of the table of problems, except for the lines that
// the table leaves to their source. One goroutine uses it.
type ProblemLog struct {
	log     *slog.Logger
	records []*problemRecord // the oldest first
	byKey   map[problemKey]*problemRecord
}

// problemKey identifies a problem while its text changes.
type problemKey struct{ code, kind, about, virtual, real string }

func keyOf(p status.Problem) problemKey {
	key := problemKey{code: p.Code, about: p.About, virtual: p.Virtual, real: p.Real}
	if p.Code == "cluster" { // for other codes, the kind is a state of one problem
		key.kind = p.Kind
	}
	return key
}

type problemRecord struct {
	problem status.Problem
	seen    time.Time     // the last update that had it
	waited  time.Duration // for its begin to be logged
	open    bool          // its begin was logged, and its end was not
	level   slog.Level    // of that begin
	begins  int
}

type problemLine struct {
	level   slog.Level
	message string
	code    string
}

func NewProblemLog(log *slog.Logger) *ProblemLog {
	return &ProblemLog{log: log, byKey: map[problemKey]*problemRecord{}}
}

// Update logs how the current problems differ from earlier ones. It reports whether one of them is still too young to be logged.
func (l *ProblemLog) Update(problems []status.Problem, now time.Time) (undecided bool) {
	for _, p := range problems {
		l.remember(p, now)
	}
	var lines []problemLine
	subjects := map[problemLine][]status.Problem{}
	for _, r := range l.records {
		line := problemLine{level: slog.LevelInfo, code: r.problem.Code}
		if r.seen.Equal(now) {
			line.level = levelOf(r.problem)
			line.message = r.present(line.level)
			undecided = undecided || !r.open
		} else {
			line.message = r.absent(now.Sub(r.seen))
		}
		if line.message == "" {
			continue
		}
		if subjects[line] == nil {
			lines = append(lines, line)
		}
		subjects[line] = append(subjects[line], r.problem)
	}
	for _, line := range lines {
		l.write(line, subjects[line])
	}
	l.forget(now)
	return undecided
}

// Covers reports whether this log writes any line about a problem.
func (l *ProblemLog) Covers(p status.Problem) bool {
	return !p.SourceLogsBegin() || !p.SourceLogsEnd()
}

func (l *ProblemLog) remember(p status.Problem, now time.Time) {
	if !l.Covers(p) {
		return
	}
	key := keyOf(p)
	r := l.byKey[key]
	if r == nil {
		r = new(problemRecord)
		l.byKey[key] = r
		l.records = append(l.records, r)
	}
	r.problem = p
	r.seen = now
}

func (l *ProblemLog) forget(now time.Time) {
	l.records = slices.DeleteFunc(l.records, func(r *problemRecord) bool {
		old := now.Sub(r.seen) >= flapMemory
		if old {
			delete(l.byKey, keyOf(r.problem))
		}
		return old
	})
}

// present records that the problem exists. It returns the message to log, or "".
func (r *problemRecord) present(level slog.Level) string {
	switch {
	case r.problem.SourceLogsBegin():
		r.open = true
		return ""
	case r.open && level > r.level:
		r.level = level
		return "problem got worse"
	case r.open:
		return ""
	case level > slog.LevelInfo && r.waited < r.problem.Patience():
		r.waited += ProblemInterval
		return ""
	}
	r.open = true
	r.level = level
	r.waited = 0
	r.begins++
	if r.begins >= flapBegins {
		return "problem is flapping"
	}
	return "problem began"
}

// absent records for how long the problem has not been seen. It returns the message to log, or "".
func (r *problemRecord) absent(since time.Duration) (message string) {
	flapping := r.begins >= flapBegins && since < flapMemory
	switch {
	case r.open && !flapping:
		r.open = false
		message = "problem ended"
	case r.waited > 0 && since >= briefMemory:
		r.waited = 0
		message = "brief problem ended"
	}
	if r.problem.SourceLogsEnd() {
		return ""
	}
	return message
}

func (l *ProblemLog) write(line problemLine, problems []status.Problem) {
	if len(problems) > linesPerCode {
		l.log.Log(context.Background(), line.level, line.message, "code", line.code, "count", len(problems), "first", problems[0].Text)
		return
	}
	for _, p := range problems {
		attrs := []slog.Attr{
			slog.String("code", p.Code), slog.String("kind", p.Kind), slog.String("about", p.About),
			slog.String("virtual", p.VirtualLabel()), slog.String("real", config.WithoutZeroPort(p.Real)),
			slog.String("problem", p.Text),
		}
		if line.level > slog.LevelInfo {
			attrs = append(attrs, slog.String("cure", p.Cure))
		}
		attrs = slices.DeleteFunc(attrs, func(a slog.Attr) bool { return a.Value.String() == "" })
		l.log.LogAttrs(context.Background(), line.level, line.message, attrs...)
	}
}

func levelOf(p status.Problem) slog.Level {
	alone := status.Status{Problems: []status.Problem{p}}
	switch {
	case p.Severity == status.Info, !alone.Failed():
		return slog.LevelInfo
	case p.Severity == status.Critical:
		return slog.LevelError
	}
	return slog.LevelWarn
}

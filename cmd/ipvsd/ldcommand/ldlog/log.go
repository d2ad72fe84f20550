// Package ldlog reports what a director does in the words of ldirectord: in its log, in its monitor files and in the
// subjects of mail. Monitoring and mail filters depend on these texts.
package ldlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"log/syslog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// Version is how ldirectord names itself.
const Version = "Linux Director v1.186-ha"

const (
	defaultFile = "/var/log/ldirectord.log"
	maxQueued   = 100_000 // lines; further ones are dropped
)

var facilities = map[string]syslog.Priority{
	"auth": syslog.LOG_AUTH, "authpriv": syslog.LOG_AUTHPRIV, "cron": syslog.LOG_CRON, "daemon": syslog.LOG_DAEMON, "ftp": syslog.LOG_FTP,
	"kern": syslog.LOG_KERN, "lpr": syslog.LOG_LPR, "mail": syslog.LOG_MAIL, "news": syslog.LOG_NEWS, "syslog": syslog.LOG_SYSLOG,
	"user": syslog.LOG_USER, "uucp": syslog.LOG_UUCP,
	"local0": syslog.LOG_LOCAL0, "local1": syslog.LOG_LOCAL1, "local2": syslog.LOG_LOCAL2, "local3": syslog.LOG_LOCAL3,
	"local4": syslog.LOG_LOCAL4, "local5": syslog.LOG_LOCAL5, "local6": syslog.LOG_LOCAL6, "local7": syslog.LOG_LOCAL7,
}

// destination receives lines. Its implementations are comparable.
type destination interface{ write(lines []string) error }

type (
	file     string
	facility string
	stream   struct{ io.Writer }
)

const filesDuty worker.Duty = "log_files"

// write opens the file each time, because logrotate sends no signal.
func (f file) write(lines []string) error {
	out, err := os.OpenFile(string(f), os.O_WRONLY|os.O_APPEND|os.O_CREATE|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0o644)
	if err != nil {
		return err
	}
	return errors.Join(stream{out}.write(lines), out.Close())
}

func (s stream) write(lines []string) error {
	if len(lines) == 0 {
		return nil
	}
	_, err := io.WriteString(s, strings.Join(lines, "\n")+"\n")
	return err
}

// priority returns the number of the facility. ldirectord runs with any other word, too, and sends its lines to syslog.
func (f facility) priority() (p syslog.Priority, known bool) {
	if p, known = facilities[strings.TrimPrefix(strings.ToLower(string(f)), "log_")]; !known {
		p = syslog.LOG_USER
	}
	return p, known
}

func (f facility) write(lines []string) error {
	if len(lines) == 0 {
		return nil
	}
	priority, _ := f.priority()
	w, err := syslog.New(priority|syslog.LOG_INFO, "ldirectord")
	if err != nil {
		return err
	}
	defer w.Close()
	for _, line := range lines {
		if err := w.Info(line); err != nil {
			return err
		}
	}
	return nil
}

func destinationOf(logfile string) destination {
	if logfile = cmp.Or(logfile, defaultFile); strings.HasPrefix(logfile, "/") {
		return file(logfile)
	}
	return facility(logfile)
}

// Log writes ldirectord's log and monitor files. Callers add lines to a queue and never wait for a disk.
type Log struct {
	Debug  io.Writer // gets the lines instead of what the configuration says; may be nil
	Failed func(error)

	name       string
	supervised io.Writer

	mu    sync.Mutex
	to    destination
	queue map[destination][]string
	wake  worker.Signal

	writing sync.Mutex
	failing map[destination]bool
}

// New returns the log of an instance. It writes nothing until it has a configuration. supervised gets the lines
// with supervised=yes.
func New(name string, supervised io.Writer) *Log {
	return &Log{
		name: name, supervised: supervised, Failed: func(error) {},
		queue: map[destination][]string{}, wake: worker.NewSignal(), failing: map[destination]bool{},
	}
}

// CheckFiles creates the log file and the monitor files of a configuration. It returns config.Errors if it can't.
func CheckFiles(cfg *config.Config) error {
	return tryFiles(cfg, func(f file) error { return f.write(nil) })
}

// Review is like CheckFiles, but creates nothing and needs no rights. It also warns about an unknown facility.
func Review(cfg *config.Config, otherMachine bool) (warnings []config.Warning, err error) {
	cf := cfg.Ldirectord
	if f, ok := destinationOf(cf.LogFile).(facility); ok && !cf.Supervised {
		if _, known := f.priority(); !known {
			warnings = append(warnings, config.Warning{File: cfg.File, Line: cf.LogLine, Text: fmt.Sprintf(
				`logfile: "%s" is neither an absolute path nor a syslog facility, so the log goes to syslog as user; `+
					`write one such as "%s" or "local0"`, escape.Excerpt(cf.LogFile), defaultFile)})
		}
	}
	if otherMachine {
		return warnings, nil
	}
	return warnings, tryFiles(cfg, file.findPlace)
}

// findPlace returns an error if no user can create the file.
func (f file) findPlace() error {
	if info, err := os.Stat(string(f)); err == nil && info.IsDir() {
		return errors.New("it is a directory; name a file in it")
	}
	dir := filepath.Dir(string(f))
	if _, err := os.Stat(dir + "/."); err != nil && !errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("there is no directory %s; create it", escape.Excerpt(dir))
	}
	return nil
}

// tryFiles returns the first error of try for the log file and the monitor files, as config.Errors.
func tryFiles(cfg *config.Config, try func(file) error) error {
	problem := func(line int, what, name string, err error) error {
		if cause := errors.Unwrap(err); cause != nil {
			err = cause
		}
		return config.Errors{{File: cfg.File, Line: line, Text: fmt.Sprintf("unable to open %s %s: %v", what, escape.Excerpt(name), err)}}
	}
	cf := cfg.Ldirectord
	if strings.HasPrefix(cf.LogFile, "/") && !cf.Supervised {
		if err := try(file(cf.LogFile)); err != nil {
			return problem(cf.LogLine, "logfile:", cf.LogFile, err)
		}
	}
	checked := map[string]bool{}
	for _, m := range cf.Monitors {
		if checked[m.File] {
			continue
		}
		checked[m.File] = true
		if err := try(file(m.File)); err != nil {
			return problem(m.Line, "monitorfile", m.File, err)
		}
	}
	return nil
}

// Use chooses where the following lines go.
func (l *Log) Use(cf *config.Ldirectord) {
	filesDuty.Forget() // cf may name other files
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.Debug != nil:
		l.to = stream{l.Debug}
	case cf.Supervised:
		l.to = stream{l.supervised}
	default:
		l.to = destinationOf(cf.LogFile)
	}
}

// Printf adds a line to the log.
func (l *Log) Printf(format string, args ...any) {
	text, now := oneLine(fmt.Sprintf(format, args...)), time.Now().Format(time.ANSIC)
	l.mu.Lock()
	to := l.to
	l.mu.Unlock()
	switch to.(type) {
	case nil:
		return
	case file:
		text = fmt.Sprintf("[%s|%s|%d] %s", now, oneLine(l.name), os.Getpid(), text)
	case stream:
		if l.Debug == nil {
			text = "[" + now + "] " + text
		}
	}
	l.add(to, text)
}

func oneLine(s string) string { return escape.Printable(strings.TrimSuffix(s, "\n"), ' ') }

func (l *Log) add(to destination, line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.queue[to]) < maxQueued {
		l.queue[to] = append(l.queue[to], line)
	}
	l.wake.Set()
}

// Run writes the queued lines until ctx ends.
func (l *Log) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
			l.Flush()
		}
	}
}

// Flush writes the queued lines now. Of several failures of a destination in a row, only the first goes to Failed.
func (l *Log) Flush() {
	l.writing.Lock()
	defer l.writing.Unlock()
	l.mu.Lock()
	queue := l.queue
	l.queue = map[destination][]string{}
	l.mu.Unlock()
	for to, lines := range queue {
		err := to.write(lines)
		if path, ok := to.(file); ok {
			filesDuty.ReportFor(string(path), err)
		}
		if err != nil && !l.failing[to] {
			l.Failed(err)
		}
		l.failing[to] = err != nil
	}
}

// Logger returns a logger for ipvsd's own messages. Their lines begin with "ipvsd: ".
func (l *Log) Logger(level slog.Level) *slog.Logger {
	withoutTime := func(groups []string, a slog.Attr) slog.Attr {
		if len(groups) == 0 && a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	return slog.New(slog.NewTextHandler(ownLines{l}, &slog.HandlerOptions{Level: level, ReplaceAttr: withoutTime}))
}

type ownLines struct{ *Log }

func (l ownLines) Write(line []byte) (int, error) {
	l.Printf("ipvsd: %s", line)
	return len(line), nil
}

// Problems returns the errors of a configuration file as ldirectord prints them.
func Problems(path string, err error) (lines []string) {
	list, ok := errors.AsType[config.Errors](err)
	if !ok {
		list = config.Errors{{Text: err.Error()}}
	}
	for _, p := range list {
		where := ""
		if p.Line > 0 {
			where = fmt.Sprintf(" reading file %s at line %d", path, p.Line)
		}
		lines = append(lines, fmt.Sprintf("Error [%d]%s: %s", os.Getpid(), where, p.Text))
	}
	return lines
}

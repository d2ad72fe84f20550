package ldcommand

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/instance"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/ldlog"
	"github.com/ipvsd/ipvsd/director/daemon"
)

// detachedVar tells a process that it is the daemon. Its value is the action of the command that waits for it.
const detachedVar = "IPVSD_LDIRECTORD_DETACHED"

// startLimit is how long the command waits for a daemon that neither fails nor programs the table.
const startLimit = 10 * time.Second

// IsProgramName reports whether the name of this program is that of ldirectord.
func IsProgramName() bool { return strings.Contains(filepath.Base(os.Args[0]), instance.Program) }

// ldirectordCommand returns a command that runs this program as ldirectord. Its command line begins with the path
// by which this process was called, because Pacemaker's agent searches for that.
func ldirectordCommand(args ...string) *exec.Cmd {
	name := os.Args[0]
	if path, err := exec.LookPath(name); err == nil {
		name = path
	}
	if !IsProgramName() {
		args = append([]string{instance.Program}, args...)
	}
	self, err := os.Executable()
	return &exec.Cmd{Path: self, Args: append([]string{name}, args...), Err: err}
}

// ldirectordEnv returns the environment for another ldirectord. systemd's socket is only for this process.
func ldirectordEnv(executedBy []string) []string {
	return append(os.Environ(), executedByVar+"="+strings.Join(executedBy, "\n"), "NOTIFY_SOCKET=")
}

// actionArgs returns the arguments for an action on a file, which may be "".
func actionArgs(file, action string) []string {
	switch {
	case file == "":
		return []string{action}
	case file[0] == '-':
		return []string{"--", file, action}
	}
	return []string{file, action}
}

// detach starts the daemon as a new process and waits for its answer: a byte with the exit status, and the text for
// standard error.
func (c *ldirectordCall) detach() int {
	answers, answer, err := os.Pipe()
	if err != nil {
		return c.exit(err)
	}
	defer answers.Close()
	// The caller may wait for the end of a pipe that it has passed on. Kernels before 5.11 lack this call.
	_ = unix.CloseRange(3, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC)
	cmd := ldirectordCommand(actionArgs(c.file, "start")...)
	cmd.Env = append(ldirectordEnv(executedBy()), detachedVar+"="+c.action)
	cmd.ExtraFiles = []*os.File{answer}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	err = cmd.Start()
	_ = answer.Close()
	if err != nil {
		return c.exit(err)
	}
	_ = answers.SetReadDeadline(time.Now().Add(startLimit)) // pipes have deadlines
	text, err := io.ReadAll(answers)
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		fmt.Fprintf(c.Stderr, "ldirectord %s: the daemon runs, but has not programmed the IPVS table within %v\n", c.action, startLimit)
		return 0
	case err != nil:
		return c.exit(err)
	case len(text) == 0:
		defer reportCrashToSystemd()
		return c.exit(fmt.Errorf("the daemon exited during its start: %v", cmd.Wait()))
	case text[0] != 0:
		_ = cmd.Wait() // so that a status that follows says "stopped"
	}
	_, _ = c.Stderr.Write(text[1:])
	return int(text[0])
}

// reportCrashToSystemd kills this process if it is the command of a unit. systemd doesn't know the daemon until the start
// has ended, and Restart=on-abnormal repeats a start only after a signal.
func reportCrashToSystemd() {
	if os.Getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(os.Getpid()) {
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
	}
}

// starter is the command that waits for this daemon.
type starter struct {
	action string
	pipe   *os.File
}

// takeStarter returns nil unless detach has started this process.
func takeStarter() *starter {
	action := os.Getenv(detachedVar)
	if action == "" {
		return nil
	}
	_ = os.Unsetenv(detachedVar) // programs of the file may call ldirectord
	syscall.CloseOnExec(3)
	return &starter{action, os.NewFile(3, "answer")}
}

// answer lets the command return. Only the first call has an effect.
func (s *starter) answer(status int, text []byte) {
	_, _ = s.pipe.Write(append([]byte{byte(status)}, text...)) // the command may have given up
	_ = s.pipe.Close()
}

func (c *ldirectordCall) runDetached(ctx context.Context, s *starter) int {
	var text bytes.Buffer
	c.Stdout, c.Stderr, c.action = io.Discard, &text, s.action
	status := c.runDaemon(ctx, s)
	s.answer(status, text.Bytes())
	return status
}

// runDaemon runs the director of the instance until a signal ends it. s is nil in the foreground.
func (c *ldirectordCall) runDaemon(ctx context.Context, s *starter) int {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP, syscall.SIGPIPE) // they must never end the process
	_ = os.WriteFile("/proc/self/comm", []byte(instance.Program), 0)        // only for monitoring
	lock, err := c.Lock()
	if errors.Is(err, instance.ErrRunning) {
		return 0
	} else if errors.Is(err, os.ErrPermission) {
		return c.exit(fmt.Errorf("%w; run it as root", err))
	} else if err != nil {
		return c.exit(err)
	}
	defer lock.Close()
	defer instance.RemovePIDFiles(os.Getpid())
	greeting := foregroundGreeting()
	if s != nil {
		greeting = "as daemon"
		if err := errors.Join(c.WritePIDFiles(os.Getpid()), os.Chdir("/")); err != nil {
			return c.exit(err)
		}
		recordCrashes(c.StateDir())
	}
	log := c.newLog()
	own := log.Logger(slog.LevelWarn)
	if c.debug {
		own = log.Logger(slog.LevelInfo)
	}
	daemon.TuneProcess()
	cf := &cfDirector{
		file: c.Abs, stateDir: c.StateDir(), log: log, own: own, needsFiles: !c.debug,
		greeting: greeting, action: c.action, version: c.Version,
	}
	cfg, warnings, unusable := cf.LoadAtStart(c.Abs)
	if cfg == nil {
		return c.exit(unusable)
	}
	log.Use(cfg.Ldirectord)
	for _, w := range warnings {
		own.Warn("configuration", "warning", w.String())
	}
	p := &daemon.Process{Log: own, File: c.Abs, Socket: c.Socket(), Config: cfg, Format: cf, Version: c.Version}
	var said string
	if unusable != nil {
		const despite = "starting in spite of these errors; a reload is refused until they are fixed"
		own.Error(despite, "err", unusable)
		p.FileError = unusable.Error()
		said = strings.Join(append(ldlog.Problems(c.Path, unusable), despite), "\n") + "\n"
	}
	if s != nil {
		cf.started = func() { s.answer(0, []byte(said)) }
	}
	return c.exit(p.Run(ctx))
}

// recordCrashes sends the report of a crash to a file, because a daemon has no standard error.
func recordCrashes(dir string) {
	_ = os.MkdirAll(dir, 0o700) // the journal reports an error
	if f, err := os.OpenFile(filepath.Join(dir, "crashes"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600); err == nil {
		_ = debug.SetCrashOutput(f, debug.CrashOptions{})
		_ = f.Close()
	}
}

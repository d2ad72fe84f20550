// Package command starts the programs of an operator, both checks and hooks, and kills them when their time is over.
// It decides in which folder they run, with which environment and rights, and how much of their output is kept. The
// caller interprets the exit status.
package command

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Limits for the output of a program.
const (
	maxOutput = 4 << 10                // only the last part of the output is kept
	pipeGrace = 100 * time.Millisecond // how long to wait for output after the program has exited
)

// termGrace is how long a program has between SIGTERM and SIGKILL.
const termGrace = time.Second

// End describes how a program ended.
type End struct {
	State  *os.ProcessState
	Output string // last 4 KiB of standard output and standard error

	Stopped bool // its time was over
}

// Status returns the wait status of the program.
func (e End) Status() syscall.WaitStatus {
	status, _ := e.State.Sys().(syscall.WaitStatus)
	return status
}

// Command describes a program to run.
type Command struct {
	Argv         []string
	Env          []string // added to the environment of this process
	Capabilities bool     // keep the ambient capabilities of this process, which are dropped otherwise
	Input        string   // standard input

	// Gentle is for programs that were written for ldirectord. They get SIGTERM before SIGKILL, so that they can remove
	// a lock, and what they start in the background continues.
	Gentle bool
}

// Run runs a program in the root directory and in its own session and process group. When ctx ends,
// Run kills the whole process group. It returns an error only if the program could not be
// started.
func Run(ctx context.Context, c Command) (End, error) {
	var out tail
	cmd := exec.CommandContext(ctx, c.Argv[0], c.Argv[1:]...)
	cmd.Dir = "/"
	cmd.Env = append(environ(), c.Env...)
	cmd.Stdout, cmd.Stderr = &out, &out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without a terminal, it can't type into the shell of root
	cmd.Cancel = func() error { return signalGroup(cmd, syscall.SIGKILL) }
	cmd.WaitDelay = pipeGrace
	if c.Input != "" {
		cmd.Stdin = strings.NewReader(c.Input)
	}
	awaitOutput := func() {}
	if c.Gentle {
		w, wait, err := lastingPipe(&out)
		if err != nil {
			return End{}, err
		}
		defer w.Close()
		cmd.Stdout, cmd.Stderr, awaitOutput = w, w, wait
		cmd.Cancel = func() error { return signalGroup(cmd, syscall.SIGTERM) }
		cmd.WaitDelay = termGrace
	}
	start := cmd.Start
	if !c.Capabilities {
		start = func() error { return startWithoutCapabilities(cmd) }
	}
	if err := start(); err != nil {
		return End{}, err
	}
	err := cmd.Wait()
	end := End{State: cmd.ProcessState}
	end.Stopped = ctx.Err() != nil && (c.Gentle || end.Status().Signaled())
	awaitOutput()
	// With ErrWaitDelay, a remaining child process holds the output open; kill it, so that such processes do not accumulate.
	if errors.Is(err, exec.ErrWaitDelay) || c.Gentle && end.Stopped {
		_ = signalGroup(cmd, syscall.SIGKILL)
	}
	end.Output = out.text()
	return end, nil
}

// lastingPipe returns a pipe that is copied to out for as long as any process writes to it. wait closes w, and waits
// a short time for the rest of the output.
func lastingPipe(out io.Writer) (w *os.File, wait func(), _ error) {
	r, w, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		defer r.Close()
		_, _ = io.Copy(out, r)
	}()
	return w, func() {
		_ = w.Close()
		select {
		case <-copied:
		case <-time.After(pipeGrace):
		}
	}, nil
}

// startWithoutCapabilities starts a program without ambient capabilities. A program
// inherits them from the thread that starts it, and syscall.SysProcAttr can only add
// capabilities. The function therefore clears them in a separate thread. The goroutine
// never unlocks this thread, so the thread ends with the goroutine.
func startWithoutCapabilities(cmd *exec.Cmd) error {
	started := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_CLEAR_ALL, 0, 0, 0)
		if err != nil {
			err = fmt.Errorf("clear the ambient capabilities: %w", err)
		} else {
			err = cmd.Start()
		}
		started <- err
	}()
	return <-started
}

func signalGroup(cmd *exec.Cmd, sig syscall.Signal) error {
	err := syscall.Kill(-cmd.Process.Pid, sig)
	if errors.Is(err, syscall.ESRCH) {
		return os.ErrProcessDone
	}
	return err
}

// environ returns the environment of this process without the variables that systemd sets
// for it.
func environ() []string {
	var out []string
	for _, v := range os.Environ() {
		switch name, _, _ := strings.Cut(v, "="); name {
		case "NOTIFY_SOCKET", "WATCHDOG_PID", "WATCHDOG_USEC", "LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES":
		default:
			out = append(out, v)
		}
	}
	return out
}

// tail is a writer that keeps the last maxOutput bytes. It needs a lock because a write
// may still be in progress after WaitDelay.
type tail struct {
	mu sync.Mutex
	b  []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b = append(t.b, p[max(0, len(p)-maxOutput):]...)
	if over := len(t.b) - maxOutput; over > 0 {
		t.b = append(t.b[:0], t.b[over:]...)
	}
	return len(p), nil
}

func (t *tail) text() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.b)
}

// Package demo plays `ipvsd demo`: a cluster in the lab that loses web servers and directors, while a client measures it.
//   - scenario.go, scale.go: the steps of `ipvsd demo` and `ipvsd demo --scale`; player.go: runs them; output.go:
//     prints
//   - network.go, director.go: the hosts and their settings; expectations.go: what must be true after each step
//   - packages.go: what must be installed
package demo

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/lab"
)

// Options are the options of the demo.
type Options struct {
	Stdout, Stderr io.Writer

	Scale bool // several active directors behind a router
	Live  bool // redraw the line with the client's statistics
	Color bool
	Width int // columns

	// Status prints a status as an operator sees it, and Table only its virtual services and real servers. The writer
	// never returns an error.
	Status, Table func(w io.Writer, st status.Status, width int, color bool)
}

// The demo's output has at most maxWidth columns, and at least minWidth even if the terminal is narrower.
const (
	maxWidth = 100
	minWidth = 80
)

// timeLimit is the time limit of the demo; after it, the demo is killed.
const timeLimit = 2 * time.Minute

// interrupted is the exit status after SIGINT.
const interrupted = 130

// Run runs the demo and returns its exit status. Outside of a lab it starts one, which runs this command again.
func Run(ctx context.Context, o Options) (status int, err error) {
	if lab.Inside() {
		return play(ctx, o), nil
	}
	if err := checkPackages(o.Scale, isInstalled); err != nil {
		return 1, err
	}
	exe, err := os.Executable()
	if err != nil {
		return 1, err
	}
	fmt.Fprintln(o.Stdout, "Starting the lab: a kernel with IPVS and a network of its own. The files and")
	fmt.Fprintln(o.Stdout, "the network of this machine stay as they are. Ctrl-C ends it.")
	job := lab.Job{
		Argv: []string{
			exe, "demo", fmt.Sprintf("--scale=%t", o.Scale), fmt.Sprintf("--live=%t", o.Live), fmt.Sprintf("--color=%t", o.Color),
			fmt.Sprintf("--width=%d", max(minWidth, min(o.Width, maxWidth))),
		},
		Dir:    "/",
		Mem:    "1G",
		Limit:  timeLimit,
		Stdout: o.Stdout,
		Stderr: o.Stderr,

		Contained: true,
	}
	lab.PreferThisKernel(ctx)
	if err = lab.CheckKernel(ctx, o.Stdout); err == nil {
		status, err = lab.Exec(ctx, job)
	}
	switch {
	case ctx.Err() != nil:
		fmt.Fprintln(o.Stdout, "\nStopped. No process or file is left behind.")
		return interrupted, nil
	case err != nil:
		return 1, fmt.Errorf("demo: lab: %v", err)
	}
	return min(status, 1), nil
}

// play builds the cluster, runs the demo, inside the lab, and returns its exit status.
func play(ctx context.Context, o Options) (status int) {
	s := &stage{}
	defer s.cleanup()
	out := newPrinter(o)
	f := &network{stage: s}
	defer func() {
		switch r := recover().(type) {
		case nil:
		case stageFailure:
			out.problems([]string{string(r)})
			f.logTo(o.Stderr)
			status = 1
		default:
			panic(r)
		}
	}()
	f.build(o.Scale)
	p := newPlayer(f, out)
	problems := p.run(ctx)
	if ctx.Err() != nil {
		return interrupted
	}
	out.problems(problems)
	if len(problems) > 0 {
		f.logTo(o.Stderr)
		return 1
	}
	return 0
}

// stage implements the test interface of the lab for a program. It runs the cleanups at the end.
type stage struct {
	cleanups []func()
}

// stageFailure is the panic value of Fatalf; play recovers it.
type stageFailure string

func (s *stage) Helper() {}

func (s *stage) Logf(string, ...any) {}

func (s *stage) Cleanup(f func()) { s.cleanups = append(s.cleanups, f) }

func (s *stage) Fatalf(format string, args ...any) { panic(stageFailure(fmt.Sprintf(format, args...))) }

// cleanup runs the cleanups in reverse order.
func (s *stage) cleanup() {
	for i := len(s.cleanups) - 1; i >= 0; i-- {
		s.cleanups[i]()
	}
	s.cleanups = nil
}

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"runtime"
	"slices"

	"github.com/ipvsd/ipvsd/test/lab"
)

// outside runs one measurement of this program in a lab, which may write to dir: by a
// virtual clock, or in real time.
func outside(ctx context.Context, dir string, m measurement) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	flags := os.Args[1 : len(os.Args)-flag.NArg()]
	job := lab.Job{
		Argv: slices.Concat([]string{exe}, flags, []string{m.name}), Env: os.Environ(), Writable: []string{dir},
		Stdout: os.Stdout, Stderr: os.Stderr, Limit: math.MaxInt64, // ctx has the deadline
	}
	if m.clocked {
		if job.Clock, err = lab.BuildClock(dir); err != nil {
			return err
		}
	}
	status, err := lab.Exec(ctx, job)
	if load, most := busy(); load > most && !m.clocked {
		fmt.Printf("NOTE: this machine has other work, too (load %.1f, the lab's part is 1): times are too long\n", load)
	}
	if err == nil && status != 0 {
		err = errors.New("not measured")
	}
	return err
}

// busy is the machine's load over the last minutes, and what it may be.
func busy() (load, most float64) {
	text, _ := os.ReadFile("/proc/loadavg")
	_, _ = fmt.Sscan(string(text), new(float64), &load) // unknown counts as none
	return load, max(1.5, 0.75*float64(runtime.NumCPU()))
}

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/test/lab"
)

// meterVar names, to those inside, the link that tells what the lab's processes
// have used.
const meterVar = "BENCH_METER"

// user-mode-linux samples whose time it is 100 times a second, and what wakes
// up with the clock's tick is hit always or never: the same daemon was seen with
// 0.2 and with 0.6 ms for a check. The host measures. So the outer process tells
// the inner one what the lab, which is a family of processes there, has used.
// The text of a symbolic link is the one thing that the lab never takes from a
// cache.
func meter(ctx context.Context, link string) {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for {
		next := link + ".next"
		if err := os.Symlink(fmt.Sprintf("%d %d", time.Now().UnixNano(), cpu(os.Getpid())), next); err == nil {
			_ = os.Rename(next, link)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// outside runs one measurement of this program in a lab, which may write to dir: by a
// virtual clock, or in real time with the meter beside it.
func outside(ctx context.Context, dir string, m measurement) error {
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	flags := os.Args[1 : len(os.Args)-flag.NArg()]
	job := lab.Job{
		Argv: slices.Concat([]string{exe}, flags, []string{m.name}), Env: os.Environ(), Writable: []string{dir},
		Stdout: os.Stdout, Stderr: os.Stderr, Limit: 3 * time.Hour, // the flags can make a measurement long
	}
	var meters sync.WaitGroup
	defer meters.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	if !m.clocked {
		link := filepath.Join(dir, "meter")
		meters.Go(func() { meter(ctx, link) })
		job.Env = append(job.Env, meterVar+"="+link)
	} else if job.Clock, err = lab.BuildClock(dir); err != nil {
		return err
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

// labCPU is what the whole lab has used, and when it was measured: just now.
func (b *bench) labCPU() (used time.Duration, at time.Time) {
	read := func() (at, used int64) {
		text, err := os.Readlink(os.Getenv(meterVar))
		b.stage.must(err)
		_, err = fmt.Sscan(text, &at, &used)
		b.stage.must(err)
		return at, used
	}
	for last, _ := read(); ; time.Sleep(5 * time.Millisecond) {
		if at, used := read(); at != last {
			return time.Duration(used), time.Unix(0, at)
		}
	}
}

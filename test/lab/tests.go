package lab

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A Suite says how the tests of a package run in labs.
type Suite struct {
	Prepare  func(dir string) error // makes what the lab is too slow to build; the folder is removed at the end
	Separate bool                   // each test gets a lab of its own; several run side by side
	Mem      map[string]string      // with Separate: Job.Mem for single tests, by their names
	Long     []string               // with Separate: these start first, so that no processor waits for one at the end
	Subtests []string               // each runs in a lab of its own: with Separate in place of its parent, otherwise only these
	Nftables []string               // these tests or Subtests get [Job].Nftables
	Failing  []string               // these Subtests show a known fault: they must fail, and the suite passes if they do

	// A long suite has Rest, the command that runs all of it. Without -run, it runs only the tests in Sample.
	Rest   string
	Sample []string

	// Contained is [Job].Contained for all tests, or in a long suite for its sample. Without user-mode-linux, the others
	// are named and left out, and the package fails if none remains.
	Contained bool
}

// Main runs the tests of a package in one lab and exits with their status. Call it from TestMain; m is the *testing.M.
// Outside of a lab it boots one and runs this same test binary there with the same arguments.
func Main(m interface{ Run() int }) { Suite{}.Main(m) }

// Main is the function Main for a package with needs of its own.
func (s Suite) Main(m interface{ Run() int }) {
	MaybeInit()
	flag.Parse()
	if Inside() || testFlag("list") != "" {
		os.Exit(m.Run())
	}
	if testFlag("short") == "true" {
		LeaveOut(m, "-short leaves out the tests that need a kernel")
	}
	status, err := s.selectAndRun(m)
	if err != nil {
		fmt.Fprintf(os.Stderr, "lab: %v\n", err)
		status = max(status, 2)
	}
	os.Exit(status)
}

func testFlag(name string) string { return flag.Lookup("test." + name).Value.String() }

func (s Suite) selectAndRun(m interface{ Run() int }) (int, error) {
	way, err := chooseWay()
	if err != nil {
		return 2, err
	}
	tests, err := s.selectTests(way)
	switch {
	case err != nil:
		return 2, err
	case tests.note == "":
	case len(tests.run) > 0:
		fmt.Println("lab:", tests.note)
	case tests.needsUML:
		return 2, errors.New(tests.note + "\ngo test -short runs only the tests that need no kernel")
	default:
		// Without this file, go test caches no result. It would repeat this one when it is asked for the whole package.
		_ = flag.Set("test.testlogfile", "")
		LeaveOut(m, tests.note)
	}
	return s.run(way, tests)
}

func (s Suite) run(way way, tests selection) (int, error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := CheckKernel(ctx, os.Stdout); err != nil {
		return 2, err
	}
	dir, err := os.MkdirTemp("", "ipvsd-tests-")
	if err != nil {
		return 2, err
	}
	defer os.RemoveAll(dir)
	if s.Prepare != nil {
		if err := s.Prepare(dir); err != nil {
			return 2, err
		}
	}
	job := Job{Limit: time.Hour, Stdout: os.Stdout, Stderr: os.Stderr}
	job.Contained = true // on this machine's kernel, the other tests are skipped
	if way == uml {
		if job.Clock, err = BuildClock(dir); err != nil {
			return 2, err
		}
	}
	exe, err := os.Executable()
	if err != nil {
		return 2, err
	}
	args := slices.Concat([]string{exe}, os.Args[1:], []string{tests.skipFlag()})
	args = append(args, "-test.testlogfile=") // the lab can't write it, and go test caches no result without it
	if d, err := time.ParseDuration(testFlag("timeout")); err == nil && d > 0 {
		job.Limit = d
		// The lab's clock is faster than the real one while the lab waits.
		args = append(args, "-test.timeout="+(10*d).String())
	}
	names := s.Subtests
	if s.Separate {
		names = s.withSubtests(separateTests(tests.run))
	}
	job.Nftables = slices.ContainsFunc(tests.run, s.needsNftables)
	if len(names) == 1 {
		job.Mem, job.Nftables = s.Mem[names[0]], s.needsNftables(names[0])
	}
	if len(names) == 0 || len(names) == 1 && !slices.Contains(s.Failing, names[0]) {
		job.Argv = args
		job.Writable = outputFolders()
		return Exec(ctx, job)
	}
	atOnce := runtime.NumCPU()
	if way == direct {
		atOnce = 1 // in real time, labs would delay each other
	}
	return s.runEach(ctx, job, args, names, atOnce)
}

func (s Suite) needsNftables(name string) bool {
	test, _, _ := strings.Cut(name, "/")
	return slices.Contains(s.Nftables, name) || slices.Contains(s.Nftables, test)
}

// withSubtests replaces each test that has Subtests by them.
func (s Suite) withSubtests(tests []string) (names []string) {
	for _, test := range tests {
		parts := slices.DeleteFunc(slices.Clone(s.Subtests), func(name string) bool { return !strings.HasPrefix(name, test+"/") })
		if len(parts) == 0 {
			parts = []string{test}
		}
		names = append(names, parts...)
	}
	return names
}

// separateTests lists the tests that can run in a lab each: none where they write a profile together, or where only
// subtests are asked for.
func separateTests(names []string) []string {
	if len(outputFolders()) > 0 || strings.Contains(testFlag("run"), "/") || testFlag("bench") != "" {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return strings.HasPrefix(name, "Benchmark") })
}

// outputFolders are the folders that the tests write profiles to.
func outputFolders() (dirs []string) {
	for _, dir := range []string{os.Getenv("GOCOVERDIR"), testFlag("gocoverdir")} {
		if dir != "" {
			dirs = append(dirs, dir)
		}
	}
	for _, name := range []string{"coverprofile", "cpuprofile", "memprofile", "blockprofile", "mutexprofile", "trace"} {
		if testFlag(name) != "" {
			return append(dirs, testFlag("outputdir"))
		}
	}
	return dirs
}

// runEach runs each test in a lab of its own, and prints what it wrote when it has ended.
func (s Suite) runEach(ctx context.Context, job Job, args, names []string, atOnce int) (status int, err error) {
	var mu sync.Mutex // guards what follows, and the output
	var wg sync.WaitGroup
	free := make(chan struct{}, atOnce)
	long := slices.DeleteFunc(slices.Clone(s.Long), func(name string) bool { return !slices.Contains(names, name) })
	names = append(long, slices.DeleteFunc(names, func(name string) bool { return slices.Contains(long, name) })...)
	for _, name := range names {
		free <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		wg.Go(func() {
			defer func() { <-free }()
			var out, problems bytes.Buffer
			job := job
			job.Argv = append(slices.Clone(args), "-test.run=^"+strings.ReplaceAll(name, "/", "$/^")+"$")
			job.Mem, job.Nftables = s.Mem[name], s.needsNftables(name)
			job.Stdout, job.Stderr = &out, &problems
			began := time.Now()
			exit, failed := Exec(ctx, job)
			mu.Lock()
			defer mu.Unlock()
			if failed == nil && slices.Contains(s.Failing, name) {
				exit = judgeKnownFailure(name, exit, &out)
			}
			status = max(status, exit)
			os.Stdout.Write(withoutVerdict(out.Bytes()))
			os.Stderr.Write(problems.Bytes())
			if failed != nil {
				fmt.Printf("--- FAIL: %s\n    lab: %v\n", name, failed)
			}
			fmt.Printf("lab: %s took %.0f s of real time\n", name, time.Since(began).Seconds())
		})
	}
	wg.Wait()
	if status == 0 {
		fmt.Println("PASS")
	} else {
		fmt.Println("FAIL")
	}
	return status, context.Cause(ctx)
}

// judgeKnownFailure replaces the output of a test that must fail, and returns the exit status for the suite.
func judgeKnownFailure(name string, exit int, out *bytes.Buffer) int {
	const testFailed = 1 // a panic has another status
	switch exit {
	case testFailed:
		out.Reset()
		fmt.Fprintf(out, "lab: %s is a known failure\n", name)
		return 0
	case 0:
		out.Reset()
		fmt.Fprintf(out, "--- FAIL: %s\n    lab: it passes, so remove it from the known failures\n", name)
		return testFailed
	}
	return exit
}

// withoutVerdict takes the last line from a test binary's output: it is about one test, where go test wants one for all.
func withoutVerdict(out []byte) []byte {
	for _, verdict := range []string{"PASS\n", "FAIL\n"} {
		if rest, ok := bytes.CutSuffix(out, []byte(verdict)); ok {
			return rest
		}
	}
	return out
}

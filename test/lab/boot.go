package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	envInside = "IPVSD_LAB_INSIDE" // set for the job: its way
	envWay    = "IPVSD_LAB_WAY"    // set by the user: forces a way
)

const (
	bootLimit    = 60 * time.Second
	defaultLimit = 10 * time.Minute
	defaultMem   = "2G"
)

// A Job is one command to run inside the lab.
type Job struct {
	Argv     []string      // Argv[0] is looked up in PATH on the host
	Dir      string        // working directory; empty means the caller's
	Env      []string      // empty means the caller's
	Mem      string        // memory of the lab kernel, "2G" if empty
	Limit    time.Duration // the lab is killed after this time; 10 minutes if zero
	Writable []string      // host folders whose changes shall outlive the lab
	Clock    string        // library with a virtual clock for the lab kernel; empty means real time
	Stdout   io.Writer     `json:"-"` // nil discards
	Stderr   io.Writer     `json:"-"` // nil discards

	// Contained says that the job stays within its namespaces and temporary folders. It unloads no module, and changes
	// no setting of the whole kernel. Only such a job may use this machine's kernel.
	Contained bool

	// Nftables says that the job needs nftables for IPv4 and IPv6, which user-mode-linux gets by other modules.
	// Where these can't be built, the job runs in qemu, without this machine's files and variables, and without Writable.
	Nftables bool
}

// result is what PID 1 of the lab leaves in the folder before it ends.
type result struct {
	Exit int
	Err  string // the lab could not run the job
}

// Inside reports whether this process runs inside a lab.
func Inside() bool { return os.Getenv(envInside) != "" }

// Command is the first argument of the lab's own processes. [Exec] starts the calling program again as the lab's
// supervisor and as its PID 1, and the lab kernel starts it as modprobe. So every program that calls Exec needs this
// command, which passes the arguments after it to [RunProcess].
const Command = "lab-process"

// RunProcess runs one of the lab's own processes and never returns.
func RunProcess(args []string) {
	switch {
	case len(args) == 2 && args[0] == "supervisor":
		supervisorMain(args[1])
	case len(args) == 2 && args[0] == "init" && os.Getpid() == 1:
		initMain(args[1])
	case len(args) == 1 && args[0] == "root":
		os.Exit(rootMain())
	case len(args) > 0 && filepath.Base(args[0]) == "modprobe":
		os.Exit(modprobeMain(args[1:]))
	}
	fmt.Fprintf(os.Stderr, "lab: only the lab itself starts %s\n", Command)
	os.Exit(2)
}

// MaybeInit implements [Command] for programs that have no other commands, such as tests: they call it first. It returns
// at once in all other processes.
func MaybeInit() {
	if isLabProcess() {
		RunProcess(os.Args[2:])
	}
}

func isLabProcess() bool { return len(os.Args) > 1 && os.Args[1] == Command }

// Run is [Exec] for a whole program: it runs argv in the lab on this process's stdout and stderr, ends it on SIGINT and
// SIGTERM, writes to stderr what went wrong and returns the status to exit with.
func Run(argv []string) int {
	return runInForeground(context.Background(), Job{Argv: argv, Limit: time.Hour})
}

func runInForeground(ctx context.Context, job Job) int {
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	job.Stdout, job.Stderr = os.Stdout, os.Stderr
	status, err := Exec(ctx, job)
	if err != nil && ctx.Err() == nil {
		fmt.Fprintf(os.Stderr, "lab: %v\n", err)
	}
	return status
}

// Exec runs a job in the lab and returns its exit status (128+n if signal n killed it). An error means that the lab did
// not boot, or did not live until the job's end: ctx ended, the limit was reached, the kernel died.
// Inside a lab it runs the job right there.
func Exec(ctx context.Context, job Job) (status int, err error) {
	if isLabProcess() && !slices.Equal(os.Args[2:], []string{"root"}) { // going on would start supervisors without end
		panic("lab: this program neither calls lab.MaybeInit first nor has the command " + Command)
	}
	if err := job.complete(); err != nil {
		return 2, err
	}
	if Inside() {
		return job.runHere(ctx)
	}
	modules := umlModules
	way, err := chooseWay()
	switch {
	case err != nil:
		return 2, err
	case way == direct && !job.Contained:
		return 2, errNotContained
	case way == direct && os.Geteuid() != 0:
		return execWithSudo(ctx, job)
	case way != uml:
		if err := loadIPVS(ctx); err != nil {
			return 2, err
		}
	case job.Nftables:
		if modules, err = nftablesModules(); err != nil {
			return 2, err
		}
		if modules == "" {
			return execInQEMU(ctx, job)
		}
	}
	dir, err := os.MkdirTemp("", "ipvsd-lab-")
	if err != nil {
		return 2, err
	}
	// The supervisor removes the folder as well; this is for the case that it could not be started.
	defer os.RemoveAll(dir)
	if err := prepare(dir, way, modules, &job); err != nil {
		return 2, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, job.Limit, fmt.Errorf("killed after its time limit of %v", job.Limit))
	defer cancel()
	return keep(ctx, dir, way, job)
}

func (job *Job) complete() error {
	if len(job.Argv) == 0 {
		return errors.New("no command given")
	}
	if job.Dir == "" {
		wd, err := os.Getwd()
		if err != nil {
			return err
		}
		job.Dir = wd
	}
	if len(job.Env) == 0 {
		job.Env = os.Environ()
	}
	if job.Mem == "" {
		job.Mem = defaultMem
	}
	if job.Limit == 0 {
		job.Limit = defaultLimit
	}
	if job.Stdout == nil {
		job.Stdout = io.Discard
	}
	if job.Stderr == nil {
		job.Stderr = io.Discard
	}
	var w []string
	for _, d := range job.Writable {
		if !filepath.IsAbs(d) {
			d = filepath.Join(job.Dir, d)
		}
		if fileExists(d) {
			w = append(w, d)
		}
	}
	job.Writable = w
	return nil
}

func (job Job) runHere(ctx context.Context) (int, error) {
	cmd := exec.CommandContext(ctx, job.Argv[0], job.Argv[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = job.Dir, job.Env, job.Stdout, job.Stderr
	return exitStatus(cmd.Run())
}

// exitStatus converts the error of a command that has ended.
func exitStatus(err error) (int, error) {
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return waitStatus(exit.Sys().(syscall.WaitStatus)), nil
	}
	if err != nil {
		return 2, err
	}
	return 0, nil
}

func waitStatus(ws syscall.WaitStatus) int {
	if ws.Signaled() {
		return 128 + int(ws.Signal())
	}
	return ws.ExitStatus()
}

// keep starts the supervisor, relays what the job prints, and waits for the end of the lab.
func keep(ctx context.Context, dir string, way way, job Job) (int, error) {
	exe, err := os.Executable()
	if err != nil {
		return 2, err
	}
	var files []*os.File // the supervisor's ends
	var relays sync.WaitGroup
	console := &tail{max: 64 << 10}
	for _, w := range []io.Writer{job.Stdout, job.Stderr, console} {
		r, pw, err := os.Pipe()
		if err != nil {
			return 2, err
		}
		// While a process of the lab waits for room in the pipe, a virtual clock goes on. 64 KB are not enough for a long log.
		_, _ = unix.FcntlInt(pw.Fd(), unix.F_SETPIPE_SZ, 1<<20)
		files = append(files, pw)
		relays.Go(func() {
			defer r.Close()
			if _, err := io.Copy(w, r); err != nil {
				_, _ = io.Copy(io.Discard, r) // nobody listens any more; the lab shall not block on that
			}
		})
	}
	var out bytes.Buffer
	cmd := exec.Command(exe, Command, "supervisor", dir)
	cmd.ExtraFiles = files
	cmd.Stdout = &out
	cmd.Stderr = console
	// Ctrl-C is for us alone. With a session of its own, the lab would get no more CPU time than our niced neighbors (autogroup).
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	leash, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	for _, f := range files {
		f.Close()
	}
	if err != nil {
		relays.Wait()
		return 2, fmt.Errorf("start the supervisor of the lab: %v", err)
	}

	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	boot := time.NewTimer(bootLimit)
	defer boot.Stop()
	var cause error
	select {
	case err = <-ended:
	case <-ctx.Done():
		cause = context.Cause(ctx)
	case <-boot.C:
		if !fileExists(filepath.Join(dir, "started")) {
			cause = fmt.Errorf("did not boot within %v", bootLimit)
			break
		}
		select {
		case err = <-ended:
		case <-ctx.Done():
			cause = context.Cause(ctx)
		}
	}
	if cause != nil {
		leash.Close() // the supervisor kills the lab
		err = <-ended
	}
	relays.Wait()

	var res result
	switch {
	case cause != nil:
		return 2, fmt.Errorf("%s: %w%s", way, cause, console.quote(!errors.Is(cause, context.Canceled)))
	case err != nil:
		return 2, fmt.Errorf("%s: supervisor: %v%s", way, err, console.quote(true))
	case json.Unmarshal(out.Bytes(), &res) != nil:
		return 2, fmt.Errorf("%s: the lab ended without a result; is the package %s whole?%s",
			way, umlPackage, console.quote(true))
	case res.Err != "":
		return 2, fmt.Errorf("%s: %s%s", way, res.Err, console.quote(true))
	}
	return res.Exit, nil
}

// tail keeps the last max bytes of the kernel's console.
type tail struct {
	mu  sync.Mutex
	max int
	b   []byte
}

func (t *tail) Write(p []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.b = append(t.b, p...)
	if n := len(t.b) - t.max; n > 0 {
		t.b = append(t.b[:0], t.b[n:]...)
	}
	return len(p), nil
}

func (t *tail) quote(want bool) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := strings.TrimSpace(strings.ReplaceAll(string(t.b), "\r", ""))
	if !want || s == "" {
		return ""
	}
	return "\n--- console of the lab kernel\n" + s + "\n---"
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

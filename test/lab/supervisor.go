package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// order is the file job.json: what supervisor and PID 1 need to know.
type order struct {
	Way      way
	UML      string // path of the lab kernel
	Modules  string // the folder with its modules
	Nftables bool
	Argv     []string
	Dir      string
	Env      []string
	Mem      string
	Writable []string
	Preload  string // libraries for the lab kernel
}

// prepare fills the folder of the lab.
func prepare(dir string, way way, modules string, job *Job) error {
	o := order{Way: way, Argv: job.Argv, Dir: job.Dir, Mem: job.Mem, Writable: job.Writable}
	o.Modules, o.Nftables = modules, job.Nftables
	path, err := exec.LookPath(job.Argv[0])
	if err != nil {
		return err
	}
	if path, err = filepath.Abs(path); err != nil {
		return err
	}
	o.Argv = append([]string{path}, job.Argv[1:]...)
	if way == uml && raceDetector {
		return errors.New("a binary with the race detector cannot run in user-mode-linux: its shadow memory lies beyond " +
			"the 39 bits of an address there; run these tests without -race")
	}
	if way == uml {
		if o.UML = umlBinary(); o.UML == "" {
			return fmt.Errorf("%s=uml needs Debian's package %s", envWay, umlPackage)
		}
		if o.Preload, err = kernelLibraries(dir, job.Clock); err != nil {
			return err
		}
	}
	o.Env = jobEnv(job.Env, way)
	exe, err := os.Executable()
	if err != nil {
		return err
	}
	// A link, because the kernel's command line has no good quoting and the way to a test binary may have any name.
	if err := os.Symlink(exe, filepath.Join(dir, "init")); err != nil {
		return err
	}
	if err := os.Mkdir(filepath.Join(dir, "root"), 0o755); err != nil {
		return err
	}
	b, err := json.Marshal(o)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "job.json"), b, 0o600)
}

// jobEnv is the caller's environment with what must differ inside.
func jobEnv(env []string, way way) []string {
	var out []string
	path := os.Getenv("PATH")
	for _, kv := range env {
		k, v, _ := strings.Cut(kv, "=")
		switch {
		case k == "PATH":
			path = v
			continue
		case k == "GOMAXPROCS" && way == uml: // it counts the host's processors; the lab kernel has one
			continue
		case k == "GOGC": // make sets it for the compiler; programs in the lab run as they do for users
			continue
		case k == "TMPDIR" && way == direct:
			continue
		case k == envInside:
			continue
		}
		out = append(out, kv)
	}
	for _, d := range []string{"/usr/local/bin", "/usr/bin", "/bin", "/usr/local/sbin", "/usr/sbin", "/sbin"} {
		if !strings.Contains(":"+path+":", ":"+d+":") {
			path += ":" + d
		}
	}
	if way == uml {
		out = append(out, "GODEBUG=multipathtcp=0") // Go tries MPTCP, and the lab kernel would look for its module each time
	}
	if way == direct {
		out = append(out, "TMPDIR="+directTemp)
	}
	return append(out, "PATH="+strings.TrimPrefix(path, ":"), envInside+"="+string(way))
}

// supervisorMain is a process between the caller and the lab. It has its own process group, and holds the lab on a leash:
// its standard input ends when the caller closes it or dies, however it dies. Then, as after the lab's own end, it kills
// all that is left of the lab and removes the folder. Its standard output is the result that PID 1 wrote.
func supervisorMain(dir string) {
	// Who kills all processes of this name kills the caller too: then the lab still has to be cleaned up.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	os.Exit(func() int {
		o, err := readOrder(dir)
		if err != nil { // not a folder of the lab, so it is not removed
			_ = json.NewEncoder(os.Stdout).Encode(result{Err: err.Error()})
			return 0
		}
		defer os.RemoveAll(dir)
		if err := keepLab(dir, o); err != nil {
			_ = json.NewEncoder(os.Stdout).Encode(result{Err: err.Error()})
			return 0
		}
		b, err := os.ReadFile(filepath.Join(dir, "result.json"))
		if err == nil {
			_, _ = os.Stdout.Write(b)
		}
		return 0
	}())
}

func keepLab(dir string, o order) error {
	// The lab kernel's helpers are ptraced children; when it is killed they become ours to reap, not the host's.
	if err := unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("become subreaper: %v", err)
	}
	stdout, stderr, console := os.NewFile(3, "stdout"), os.NewFile(4, "stderr"), os.NewFile(5, "console")
	var cmd *exec.Cmd
	if o.Way == uml {
		defer useOneProcessor()()
		cmd = umlCommand(dir, o)
		cmd.Stdout, cmd.Stderr = console, console
		cmd.ExtraFiles = []*os.File{stdout, stderr}
	} else {
		cmd = exec.Command(filepath.Join(dir, "init"), Command, "init", dir)
		cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
		cmd.Stdout, cmd.Stderr = stdout, stderr
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Setpgid:    true,
			Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWPID | unix.CLONE_NEWUTS,
		}
	}
	cmd.Dir = "/"
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start the lab: %v", err)
	}
	stdout.Close()
	stderr.Close()
	console.Close()
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait()
		close(ended)
	}()
	leash := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(leash)
	}()
	select {
	case <-ended:
	case <-leash:
	}
	killGroup(cmd.Process.Pid)
	<-ended
	reap()
	return nil
}

// useOneProcessor keeps what this goroutine starts on one processor, until the returned function is called: one that no other
// lab uses, if there is one. The lab kernel and its processes take turns at each system call. On two processors each turn
// would wake up the other one, which makes the lab six times slower in a virtual machine.
func useOneProcessor() (release func()) {
	runtime.LockOSThread()
	release = runtime.UnlockOSThread
	var all, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return release
	}
	for cpu := range len(all) * 64 {
		if !all.IsSet(cpu) {
			continue
		}
		if one.Count() == 0 || os.Getpid()%all.Count() == cpu {
			one.Zero()
			one.Set(cpu)
		}
		// An abstract socket is a lock that ends with its process.
		if lock, err := net.Listen("unix", fmt.Sprintf("@ipvsd-lab-cpu%d", cpu)); err == nil {
			one.Zero()
			one.Set(cpu)
			release = func() { lock.Close(); runtime.UnlockOSThread() }
			break
		}
	}
	_ = unix.SchedSetaffinity(0, &one) // without it the lab is slow
	return release
}

func killGroup(pid int) { _ = syscall.Kill(-pid, syscall.SIGKILL) }

// reap waits for what was orphaned to us, for a second at most.
func reap() {
	for end := time.Now().Add(time.Second); time.Now().Before(end); {
		pid, err := syscall.Wait4(-1, nil, syscall.WNOHANG, nil)
		switch {
		case err == syscall.ECHILD:
			return
		case pid <= 0:
			time.Sleep(5 * time.Millisecond)
		}
	}
}

func umlCommand(dir string, o order) *exec.Cmd {
	cmd := exec.Command(o.UML,
		"mem="+o.Mem, "umid=lab", "uml_dir="+dir,
		"root=/dev/root", "rootfstype=hostfs", "rootflags=/", "rw", "quiet",
		"lpj=36000000",                                               // only for short delays of drivers; measuring it takes 0.2 s
		"pty.legacy_count=0", "initcall_blacklist=raid6_select_algo", // unused, and most of the boot's time
		"console=tty0", // user-mode-linux would add it at the end, where it would be an argument of init
		"con=null", "con0=null,fd:1", "ssl=null", "ssl0=null,fd:3", "ssl1=null,fd:4",
		"init="+filepath.Join(dir, "init"), "--", Command, "init", dir)
	home := "/tmp"
	if u, err := user.LookupId(strconv.Itoa(os.Getuid())); err == nil {
		home = u.HomeDir
	}
	cmd.Env = []string{"HOME=" + home, "TMPDIR=" + memDir(dir, o.Mem), "PATH=/usr/sbin:/usr/bin:/sbin:/bin"}
	if o.Preload != "" {
		cmd.Env = append(cmd.Env, "LD_PRELOAD="+o.Preload)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// memDir is where the lab kernel keeps its memory: a file that is gone from the folder at once. In a container /dev/shm
// is often 64 MB; the kernel would die of SIGBUS there.
func memDir(dir, mem string) string {
	var st unix.Statfs_t
	const shm = "/dev/shm"
	if unix.Statfs(shm, &st) == nil && unix.Access(shm, unix.W_OK) == nil &&
		st.Flags&unix.ST_NOEXEC == 0 && st.Bavail*uint64(st.Bsize) > memBytes(mem) {
		return shm
	}
	return dir
}

func memBytes(s string) uint64 {
	unit := map[byte]uint64{'K': 1 << 10, 'M': 1 << 20, 'G': 1 << 30}[strings.ToUpper(s)[len(s)-1]]
	if unit == 0 {
		unit = 1
	}
	n, _ := strconv.ParseUint(strings.TrimRight(strings.ToUpper(s), "KMGB"), 10, 64)
	return n * unit
}

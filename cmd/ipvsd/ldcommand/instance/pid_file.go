package instance

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// ErrRunning means that another process has the lock of the instance.
var ErrRunning = errors.New("it is already running")

func pidFile(name string) string { return "/var/run/ldirectord." + name + ".pid" }

// PIDFile returns the path of the pid file.
func (i Instance) PIDFile() string { return pidFile(i.Name) }

// readPID returns the number in a pid file, or 0. An empty file counts as a missing one.
func readPID(path string) (pid int, exists bool) {
	f, _ := safefile.ReadFile(path, safefile.ReadOptions{Limit: 4096}) // an unreadable file names no process
	return parsePID(string(f.Data)), len(f.Data) > 0
}

// parsePID returns no negative number, which kill(2) takes for many processes.
func parsePID(text string) int {
	line, _, _ := strings.Cut(text, "\n")
	pid, err := strconv.ParseUint(strings.TrimSpace(line), 10, 31)
	if err != nil {
		return 0
	}
	return int(pid)
}

func pidFiles() []string {
	paths, _ := filepath.Glob(pidFile("*")) // the pattern is valid
	return paths
}

func isStale(path string) bool {
	pid, exists := readPID(path)
	return exists && !readProcess(pid).isVerified()
}

// RemoveStalePIDFiles removes the pid files of the instance that name no daemon.
func (i Instance) RemoveStalePIDFiles() {
	for _, name := range i.names() {
		if isStale(pidFile(name)) {
			_ = os.Remove(pidFile(name)) // if it stays, it is still a stale one
		}
	}
}

// WritePIDFiles writes the pid file under each name of the instance, except where it names another running daemon.
func (i Instance) WritePIDFiles(pid int) error {
	for _, name := range i.names() {
		other, _ := readPID(pidFile(name))
		if other == pid || name != i.Name && readProcess(other).isDaemon() {
			continue
		}
		if err := safefile.WriteFile(pidFile(name), fmt.Appendf(nil, "%d\n", pid), 0o644); err != nil {
			return fmt.Errorf("can't write %s: %w", pidFile(name), err)
		}
	}
	return nil
}

// RemovePIDFiles removes all pid files that name the process.
func RemovePIDFiles(pid int) {
	for _, path := range pidFiles() {
		if p, _ := readPID(path); p == pid {
			_ = os.Remove(path) // if it stays, it is a stale one
		}
	}
}

// lockFile is the same for all symbolic links to the configuration file.
func (i Instance) lockFile() string {
	path, err := filepath.EvalSymlinks(i.Abs)
	if err != nil {
		path = i.Abs
	}
	return filepath.Join(runDir, id(path)+".lock")
}

// Lock makes this process the daemon of the instance, until it closes the file or ends. It is a record lock of
// fcntl(2), because others can ask the kernel which process has it.
func (i Instance) Lock() (*os.File, error) {
	if err := os.Mkdir(runDir, 0o755); err == nil {
		_ = os.Chmod(runDir, 0o755) // whatever the caller's umask is; root needs no rights
	} else if !errors.Is(err, os.ErrExist) {
		return nil, err
	}
	f, err := os.OpenFile(i.lockFile(), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err = syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}); err == nil {
		return f, nil
	}
	_ = f.Close()
	if errors.Is(err, syscall.EAGAIN) {
		return nil, ErrRunning
	}
	return nil, fmt.Errorf("lock %s: %w", f.Name(), err)
}

// holdsLock reports whether the process has the lock of any instance. Only root can open these files.
func (p Process) holdsLock() bool {
	paths, _ := filepath.Glob(runDir + "/*.lock") // the pattern is valid
	return slices.ContainsFunc(paths, func(path string) bool { return lockHolder(path) == p.PID })
}

// lockHolder returns the process that has a lock, or 0. That process itself must not call it, because closing the
// file releases the lock.
func lockHolder(path string) int {
	f, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer f.Close()
	lock := syscall.Flock_t{Type: syscall.F_WRLCK}
	if syscall.FcntlFlock(f.Fd(), syscall.F_GETLK, &lock) != nil || lock.Type == syscall.F_UNLCK {
		return 0
	}
	return max(int(lock.Pid), 0)
}

package rights

import (
	"os"
	"os/user"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// identity is the rights of a process.
type identity struct {
	Account
	caps       uint32 // capabilities; no check needs one above 31
	ambient    uint32 // those that programs get with inherit_capabilities
	noNewPrivs bool   // set-user-ID programs gain nothing
}

// become gives up root's rights for good.
func (id identity) become() error {
	header, caps := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, new([2]unix.CapUserData)
	if err := unix.Capget(&header, &caps[0]); err != nil {
		return err
	}
	keep := id.caps & caps[0].Permitted
	ambient := id.ambient & keep
	*caps = [2]unix.CapUserData{{Effective: keep, Permitted: keep, Inheritable: ambient}}
	var steps []func() error
	prctl := func(option, a1, a2 uintptr) {
		steps = append(steps, func() error { return onAllThreads(unix.SYS_PRCTL, option, a1, a2) })
	}
	if keep != 0 {
		prctl(unix.PR_SET_KEEPCAPS, 1, 0)
	}
	if id.noNewPrivs {
		prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0)
	}
	steps = append(steps,
		func() error { return syscall.Setgroups(id.groups) },
		func() error { return syscall.Setresgid(id.GID, id.GID, id.GID) },
		func() error { return syscall.Setresuid(id.UID, id.UID, id.UID) },
		func() error {
			return onAllThreads(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(caps)), 0)
		})
	prctl(unix.PR_SET_DUMPABLE, 0, 0) // the user can't look into this process
	for c := range uintptr(32) {
		if ambient&(1<<c) != 0 {
			prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, c)
		}
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	forgetCaller()
	if u, err := user.LookupId(strconv.Itoa(id.UID)); err == nil { // as systemd does
		_ = os.Setenv("HOME", u.HomeDir)
		_ = os.Setenv("USER", u.Username)
	}
	return nil
}

// onAllThreads makes a system call that changes one thread, in all of them. A program that was built with cgo can't
// do that. There, it changes the thread of this goroutine, and the others lose all capabilities with root's ID.
//
//go:uintptrescapes
func onAllThreads(call, a1, a2, a3 uintptr) error {
	_, _, errno := syscall.AllThreadsSyscall6(call, a1, a2, a3, 0, 0, 0)
	if errno == syscall.ENOTSUP {
		runtime.LockOSThread()
		_, _, errno = syscall.RawSyscall6(call, a1, a2, a3, 0, 0, 0)
	}
	if errno != 0 {
		return errno
	}
	return nil
}

func builtWithCgo() bool {
	_, _, errno := syscall.AllThreadsSyscall(unix.SYS_GETPID, 0, 0, 0)
	return errno == syscall.ENOTSUP
}

// forgetCaller keeps root's environment and open files from the programs that this process starts.
func forgetCaller() {
	for _, v := range os.Environ() {
		switch name, _, _ := strings.Cut(v, "="); name {
		case "PATH", "LANG", "TZ", "TERM", "COLUMNS", "NO_COLOR", "SSL_CERT_FILE", "SSL_CERT_DIR":
		case "NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID": // for a shadow in a unit; no program gets them
		default:
			_ = os.Unsetenv(name) // never fails on Linux
		}
	}
	open, _ := os.ReadDir("/proc/self/fd")
	for _, file := range open {
		if fd, _ := strconv.Atoi(file.Name()); fd > 2 {
			unix.CloseOnExec(fd)
		}
	}
}

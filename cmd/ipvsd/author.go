package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host"
)

const (
	directorUser = "ipvsd" // as in ipvsd.service
	nobody       = 65534   // the ID of that user and its group
)

// account is an identity with which files are opened.
type account struct {
	name     string
	uid, gid int
	groups   []int
}

func accountOf(u *user.User) account {
	a := account{name: u.Username}
	a.uid, _ = strconv.Atoi(u.Uid)
	a.gid, _ = strconv.Atoi(u.Gid)
	a.groups = []int{a.gid}
	ids, _ := u.GroupIds() // on an error, only the user's own group counts
	for _, id := range ids {
		if n, err := strconv.Atoi(id); err == nil && n != a.gid {
			a.groups = append(a.groups, n)
		}
	}
	return a
}

// author has the rights that all who can change a file have in common.
type author struct {
	account
	writers host.Writers
	network bool // the process needs the director's capabilities, whoever the author is
}

// authorOf returns the only writer, or else nobody with the groups that all writers are in.
func authorOf(writers host.Writers) *author {
	var common account
	for i, w := range writers {
		a := account{name: "nobody", uid: nobody, gid: nobody}
		switch w.Kind {
		case host.User:
			a.name, a.uid = strconv.Itoa(w.ID), w.ID
			if u, err := user.LookupId(a.name); err == nil {
				a = accountOf(u)
			}
		case host.Group:
			a.groups = []int{w.ID}
			if u := onlyMember(w.ID); u != nil {
				a = accountOf(u)
			}
		}
		if i == 0 {
			common = a
		} else if a.uid != common.uid || a.uid == nobody {
			shared := slices.DeleteFunc(common.groups, func(g int) bool { return !slices.Contains(a.groups, g) })
			common = account{"nobody", nobody, nobody, shared}
		}
	}
	return &author{account: common, writers: writers}
}

// onlyMember returns the user of a private group, or nil. Many systems give each person one, and the umask 002.
func onlyMember(gid int) *user.User {
	id := strconv.Itoa(gid)
	entries := func(file string, matches func(fields []string) bool) (found [][]string) {
		text, _ := os.ReadFile(file) // os/user can't list the members of a group
		for line := range strings.Lines(string(text)) {
			if fields := strings.Split(strings.TrimSpace(line), ":"); len(fields) >= 4 && matches(fields) {
				found = append(found, fields)
			}
		}
		return found
	}
	groups := entries("/etc/group", func(f []string) bool { return f[2] == id })
	users := entries("/etc/passwd", func(f []string) bool { return f[3] == id })
	if len(groups) != 1 || len(users) != 1 {
		return nil
	}
	if name, members := users[0][0], groups[0][3]; groups[0][0] != name || members != "" && members != name {
		return nil
	}
	u, _ := user.Lookup(users[0][0])
	return u
}

// isDirector reports whether the author is the user whose daemon has CAP_NET_ADMIN and CAP_NET_RAW.
func (a *author) isDirector() bool { return a != nil && a.name == directorUser }

// limited reports whether the author has fewer rights than the director.
func (a *author) limited() bool { return a != nil && !a.isDirector() }

// String says why the command has the author's rights, and how it keeps root's.
func (a *author) String() string {
	w := a.writers[len(a.writers)-1]
	return fmt.Sprintf("%s, so this command has only the rights of the user %s; "+
		"for root's rights, read the file, and name a copy that only root can change", w, a.name)
}

// readAsAuthor reads a file. If root reads one that others can change, it does so with their rights, so that a link
// of theirs leads to none of root's secrets, and returns them as the author. namedBy are those who chose the path.
func readAsAuthor(path string, o host.ReadOptions, namedBy ...host.Writer) ([]byte, *author, error) {
	writers := slices.Concat(namedBy, host.WritersOf(path))
	if os.Geteuid() == 0 {
		o.Trusted = &writers
	}
	if os.Geteuid() != 0 || len(writers) == 0 {
		f, err := host.ReadFile(path, o)
		return f.Data, nil, err
	}
	a := authorOf(writers)
	var f host.File
	var err error
	if failed := runAs(a.account, func() { f, err = host.ReadFile(path, o) }); failed != nil {
		return nil, a, failed
	}
	if info, missing := os.Stat(path); errors.Is(err, fs.ErrPermission) && missing == nil && a.mayKnow(info) {
		if own, failed := host.ReadFile(path, o); failed == nil && a.mayKnow(own.Info) { // in a closed directory, such as /root
			f, err = own, nil
		}
	}
	return f.Data, a, err
}

// mayKnow reports whether a file is the author's own, or readable for all and not root's alone.
func (a *author) mayKnow(info fs.FileInfo) bool {
	uid, _ := host.Owner(info)
	return uid == a.uid || info.Mode()&0o004 != 0 && (uid != 0 || info.Mode()&0o022 != 0)
}

// runAs calls f in a thread that opens files with the rights of another user. The goroutine
// never unlocks the thread, so the thread ends with it.
func runAs(a account, f func()) error {
	groups := []uint32{uint32(a.gid)}
	for _, id := range a.groups {
		groups = append(groups, uint32(id))
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		// The functions of package syscall would change all threads.
		_, _, errno := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(groups)), uintptr(unsafe.Pointer(&groups[0])), 0)
		_, _ = unix.SetfsgidRetGid(a.gid)
		_, _ = unix.SetfsuidRetUid(a.uid) // also takes away root's capabilities for files
		if now, _ := unix.SetfsuidRetUid(-1); errno != 0 || now != a.uid {
			done <- fmt.Errorf("this process may not take the rights of the user %s; run it as that user", a.name)
			return
		}
		f()
		done <- nil
	}()
	return <-done
}

// become gives up root's rights for good, and takes those of the author, if there is one. With the director's
// user or with network, the process keeps the director's capabilities, but no program inherits them.
func (a *author) become() error {
	if a == nil {
		return nil
	}
	header, caps := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, new([2]unix.CapUserData)
	var keep uint32
	steps := []func() error{func() error { return unix.Capget(&header, &caps[0]) }}
	if a.isDirector() || a.network {
		keep = 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW
		steps = append(steps,
			func() error { return onAllThreads(unix.SYS_PRCTL, unix.PR_SET_KEEPCAPS, 1) },
			func() error { return onAllThreads(unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1) })
	}
	steps = append(steps,
		func() error { return syscall.Setgroups(a.groups) },
		func() error { return syscall.Setresgid(a.gid, a.gid, a.gid) },
		func() error { return syscall.Setresuid(a.uid, a.uid, a.uid) },
		func() error {
			keep &= caps[0].Permitted
			*caps = [2]unix.CapUserData{{Effective: keep, Permitted: keep}}
			return onAllThreads(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(caps)))
		},
		func() error { return unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) }) // the author can't look into this process
	for _, step := range steps {
		if err := step(); err != nil {
			return fmt.Errorf("take the rights of the user %s, because %s: %v", a.name, a.writers[0], err)
		}
	}
	forgetCaller()
	return nil
}

// onAllThreads makes a system call that changes one thread, in all of them. A program that was built with cgo can't
// do that. There, it changes the thread of this goroutine, and the others lose all capabilities with root's ID.
//
//go:uintptrescapes
func onAllThreads(call, a1, a2 uintptr) error {
	_, _, errno := syscall.AllThreadsSyscall6(call, a1, a2, 0, 0, 0, 0)
	if errno == syscall.ENOTSUP {
		runtime.LockOSThread()
		_, _, errno = syscall.RawSyscall6(call, a1, a2, 0, 0, 0, 0)
	}
	if errno != 0 {
		return errno
	}
	return nil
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

// Package rights decides with whose rights a command reads a file and runs its checks, and gives up root's for them.
// A command has no more rights than the author of its file, and a check has no more than the director.
package rights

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
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// DirectorUser is the user in ipvsd.service.
const DirectorUser = "ipvsd"

const (
	nobody      = 65534 // the ID of that user and its group
	networkCaps = 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_NET_RAW
)

// Account is an identity with which files are opened.
type Account struct {
	Name     string
	UID, GID int
	groups   []int
}

// AccountOf returns the identity that a user has after a login.
func AccountOf(u *user.User) Account {
	a := Account{Name: u.Username}
	a.UID, _ = strconv.Atoi(u.Uid)
	a.GID, _ = strconv.Atoi(u.Gid)
	a.groups = []int{a.GID}
	ids, _ := u.GroupIds() // on an error, only the user's own group counts
	for _, id := range ids {
		if n, err := strconv.Atoi(id); err == nil && n != a.GID {
			a.groups = append(a.groups, n)
		}
	}
	return a
}

// Author has the rights that all who can change a file have in common.
type Author struct {
	Account
	Writers safefile.Writers
	Network bool // the process needs the director's capabilities, whoever the author is

	running *identity // of the director, if it runs as this user
}

// authorOf returns the only writer, or else nobody with the groups that all writers are in.
func authorOf(writers safefile.Writers) *Author {
	var common Account
	for i, w := range writers {
		a := Account{Name: "nobody", UID: nobody, GID: nobody}
		switch w.Kind {
		case safefile.User:
			a.Name, a.UID = strconv.Itoa(w.ID), w.ID
			if u, err := user.LookupId(a.Name); err == nil {
				a = AccountOf(u)
			}
		case safefile.Group:
			a.groups = []int{w.ID}
			if u := onlyMember(w.ID); u != nil {
				a = AccountOf(u)
			}
		}
		if i == 0 {
			common = a
		} else if a.UID != common.UID || a.UID == nobody {
			shared := slices.DeleteFunc(common.groups, func(g int) bool { return !slices.Contains(a.groups, g) })
			common = Account{"nobody", nobody, nobody, shared}
		}
	}
	return &Author{Account: common, Writers: writers}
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

// IsDirector reports whether the author is the user whose daemon has CAP_NET_ADMIN and CAP_NET_RAW.
func (a *Author) IsDirector() bool { return a != nil && a.Name == DirectorUser }

// Limited reports whether the author has fewer rights than the director.
func (a *Author) Limited() bool { return a != nil && !a.IsDirector() && a.running == nil }

// String says why the command has the author's rights, and how it keeps root's.
func (a *Author) String() string {
	w := a.Writers[len(a.Writers)-1]
	return fmt.Sprintf("%s, so this command has only the rights of the user %s; "+
		"for root's rights, review the file, and use a copy that only root can change", w, a.Name)
}

// ReadAsAuthor reads a file. If root reads one that others can change, it does so with their rights, so that a link
// of theirs leads to none of root's secrets, and returns them as the author. namedBy are those who chose the path.
func ReadAsAuthor(path string, o safefile.ReadOptions, namedBy ...safefile.Writer) ([]byte, *Author, error) {
	writers := slices.Concat(namedBy, safefile.WritersOf(path))
	if os.Geteuid() == 0 {
		o.Trusted = &writers
	}
	if os.Geteuid() != 0 || len(writers) == 0 {
		f, err := safefile.ReadFile(path, o)
		return f.Data, nil, err
	}
	a := authorOf(writers)
	var f safefile.File
	var err error
	if failed := RunAs(a.Account, func() { f, err = safefile.ReadFile(path, o) }); failed != nil {
		return nil, a, failed
	}
	if info, missing := os.Stat(path); errors.Is(err, fs.ErrPermission) && missing == nil && a.mayKnow(info) {
		if own, failed := safefile.ReadFile(path, o); failed == nil && a.mayKnow(own.Info) { // in a closed directory, such as /root
			f, err = own, nil
		}
	}
	return f.Data, a, err
}

// mayKnow reports whether a file is the author's own, or readable for all and not root's alone.
func (a *Author) mayKnow(info fs.FileInfo) bool {
	uid, _ := safefile.Owner(info)
	return uid == a.UID || info.Mode()&0o004 != 0 && (uid != 0 || info.Mode()&0o022 != 0)
}

// RunAs calls f in a thread that opens files with the rights of another user. The goroutine
// never unlocks the thread, so the thread ends with it.
func RunAs(a Account, f func()) error {
	groups := []uint32{uint32(a.GID)}
	for _, id := range a.groups {
		groups = append(groups, uint32(id))
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		// The functions of package syscall would change all threads.
		_, _, errno := unix.RawSyscall(unix.SYS_SETGROUPS, uintptr(len(groups)), uintptr(unsafe.Pointer(&groups[0])), 0)
		_, _ = unix.SetfsgidRetGid(a.GID)
		_, _ = unix.SetfsuidRetUid(a.UID) // also takes away root's capabilities for files
		if now, _ := unix.SetfsuidRetUid(-1); errno != 0 || now != a.UID {
			done <- fmt.Errorf("this process may not take the rights of the user %s; run it as that user", a.Name)
			return
		}
		f()
		done <- nil
	}()
	return <-done
}

// Become gives up root's rights for good, and takes those of the author, if there is one. With the director's
// user or with Network, the process keeps the director's capabilities. Programs inherit only those of a running director.
func (a *Author) Become() error {
	if a == nil {
		return nil
	}
	id := identity{Account: a.Account}
	switch {
	case a.running != nil:
		id = *a.running
	case a.IsDirector() || a.Network:
		id.caps, id.noNewPrivs = networkCaps, true
	}
	if err := id.become(); err != nil {
		return fmt.Errorf("take the rights of the user %s, because %s: %v", a.Name, a.Writers[0], err)
	}
	return nil
}

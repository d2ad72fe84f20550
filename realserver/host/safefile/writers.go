package safefile

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxLinks is how many symbolic links Linux follows in one path.
const maxLinks = 40

// WriterKind says why somebody can change a file or a directory.
type WriterKind int

// The kinds of writers.
const (
	User   WriterKind = iota // the owner
	Group                    // the members of a group with write permission
	Anyone                   // write permission for others, or by an access control list
)

// Writer is somebody other than root who can change a file.
type Writer struct {
	Kind WriterKind
	ID   int    // of the user or the group
	Path string // the file, or the directory or symbolic link on the way to it
}

// String says who can change what.
func (w Writer) String() string {
	name := strconv.Itoa(w.ID)
	switch w.Kind {
	case User:
		if u, err := user.LookupId(name); err == nil {
			name = u.Username
		}
		return fmt.Sprintf("%s belongs to the user %s", w.Path, name)
	case Group:
		if g, err := user.LookupGroupId(name); err == nil {
			name = g.Name
		}
		return fmt.Sprintf("the group %s can write %s", name, w.Path)
	}
	return "other users can write " + w.Path
}

// Cure returns the command that takes this right from the writer.
func (w Writer) Cure() string {
	if w.Kind == User {
		return "chown -h root " + w.Path
	}
	return "chmod go-w " + w.Path
}

// Writers are all who can change a file, apart from root. None: only root can.
type Writers []Writer

// Except returns the writers whose user or group is not among others.
func (ws Writers) Except(others Writers) Writers {
	return slices.DeleteFunc(slices.Clone(ws), func(w Writer) bool {
		return slices.ContainsFunc(others, func(o Writer) bool { return o.Kind == w.Kind && o.ID == w.ID })
	})
}

// WritersOf returns who can change what is at a path, or create it if it is missing. For a file that
// is read, use those that [ReadFile] returns.
func WritersOf(path string) Writers {
	file, _ := walk(path, false)
	return file.Writers
}

func (ws *Writers) add(path string, info fs.FileInfo) {
	ws.addOwner(path, info)
	ws.addPermitted(path, info)
}

func (ws *Writers) put(w Writer) {
	if !slices.Contains(*ws, w) {
		*ws = append(*ws, w)
	}
}

func (ws *Writers) addOwner(path string, info fs.FileInfo) {
	uid, _ := Owner(info)
	if uid == 0 {
		return
	}
	if top, err := os.Stat("/"); err == nil {
		if root, _ := Owner(top); uid == root { // in a user namespace, root's files have another ID
			return
		}
	}
	ws.put(Writer{User, uid, path})
}

// addPermitted adds those whom the mode lets write. The group of root counts as root.
func (ws *Writers) addPermitted(path string, info fs.FileInfo) {
	_, gid := Owner(info)
	switch mode := info.Mode(); {
	case mode&0o022 == 0:
	case mode&0o002 != 0 || hasACL(path):
		ws.put(Writer{Anyone, 0, path})
	case gid != 0:
		ws.put(Writer{Group, gid, path})
	}
}

// hasACL reports whether the mode's bits for the group may stand for other users and groups, too.
func hasACL(path string) bool {
	_, err := unix.Getxattr(path, "system.posix_acl_access", nil)
	return err == nil
}

// walk follows a path as the kernel does, and collects the writers of each element. It goes from the
// top down, so an element without writers is still the same when the path is opened afterwards.
func walk(path string, noLink bool) (file File, err error) {
	at, rest := ".", strings.Split(path, "/")
	if filepath.IsAbs(path) {
		at = "/"
	} else if path == "" {
		at = "" // which does not exist
	}
	info, err := os.Lstat(at)
	for links := 0; err == nil && len(rest) > 0; {
		next := filepath.Join(at, rest[0])
		if rest = rest[1:]; next == at {
			continue
		}
		var entry fs.FileInfo
		entry, err = os.Lstat(next)
		file.Writers.addOwner(at, info)
		// With the sticky bit, as in /tmp, others can't replace an entry, but they can create one or a hard link.
		if info.Mode()&fs.ModeSticky == 0 || err != nil || !entry.IsDir() && entry.Sys().(*syscall.Stat_t).Nlink > 1 {
			file.Writers.addPermitted(at, info)
		}
		switch {
		case err != nil:
		case entry.Mode()&fs.ModeSymlink == 0 || noLink && len(rest) == 0:
			at, info = next, entry
		case len(rest) == 0 && strings.HasPrefix(at, "/proc/"): // an open file, as for /dev/stdin
			if info, err = os.Stat(next); err == nil && !info.Mode().IsRegular() {
				file.Info = info
				return file, nil // who passes a pipe to a command vouches for it
			}
			at = next
		case links == maxLinks:
			err = unix.ELOOP
		default:
			links++
			file.Writers.addOwner(next, entry)
			var target string
			if target, err = os.Readlink(next); filepath.IsAbs(target) {
				at = "/"
				info, err = os.Lstat(at)
			}
			rest = append(strings.Split(target, "/"), rest...)
		}
	}
	if err != nil {
		return file, &fs.PathError{Op: "open", Path: path, Err: cmp.Or(errors.Unwrap(err), err)}
	}
	file.Info = info
	file.Writers.addOwner(at, info)
	if info.Mode()&(fs.ModeSymlink|fs.ModeSocket|fs.ModeDevice) == 0 { // writing to these doesn't change them
		file.Writers.addPermitted(at, info)
	}
	return file, nil
}

// Package safefile reads and writes files with care. file.go replaces files so that a crash leaves the old or the new one, and
// rewrite.go changes those that can't be replaced. read_file.go reads files that others name or can replace, and writers.go
// finds out who those are.
package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// Owner returns the user ID and the group ID of a file.
func Owner(info fs.FileInfo) (uid, gid int) {
	s := info.Sys().(*syscall.Stat_t)
	return int(s.Uid), int(s.Gid)
}

// IsOwner reports whether a user is root or owns the file.
func IsOwner(path string, user int) bool {
	info, err := os.Stat(path)
	if err != nil {
		return user == 0
	}
	uid, _ := Owner(info)
	return user == 0 || user == uid
}

// WriteFile replaces a file atomically, even if the power fails, and creates
// missing folders. The file gets exactly this mode. Other users may be able to
// write in the folder: WriteFile follows no symbolic link there, and replaces one
// at path.
func WriteFile(path string, data []byte, mode fs.FileMode) error {
	return WriteFileAs(path, data, mode, -1, -1)
}

// WriteFileAs is like [WriteFile], but gives the file to this user and group. As
// for [os.Chown], -1 changes nothing.
func WriteFileAs(path string, data []byte, mode fs.FileMode, uid, gid int) error {
	return writeFile(path, data, mode, uid, gid, os.Rename)
}

// CreateFileAs is like [WriteFileAs], but fails with [fs.ErrExist] if anything has that name, even a symbolic link
// that leads nowhere.
func CreateFileAs(path string, data []byte, mode fs.FileMode, uid, gid int) error {
	return writeFile(path, data, mode, uid, gid, func(from, to string) error {
		err := unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE)
		if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOSYS) { // as on NFS
			if err = unix.Link(from, to); err == nil {
				return os.Remove(from)
			}
		}
		if err != nil {
			return &fs.PathError{Op: "create", Path: to, Err: err}
		}
		return nil
	})
}

func writeFile(path string, data []byte, mode fs.FileMode, uid, gid int, rename func(from, to string) error) (err error) {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	tmp, err := os.CreateTemp(dir, "."+filepath.Base(path)+"-*") // only its owner can read it
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_ = os.Remove(tmp.Name())
		}
	}()
	_, err = tmp.Write(data)
	if err = errors.Join(err, chown(tmp, uid, gid), tmp.Chmod(mode), tmp.Sync(), tmp.Close()); err != nil {
		return err
	}
	if err := rename(tmp.Name(), path); err != nil {
		return err
	}
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// chown changes the owner only if it differs: ipvsd.service forbids the system
// call, even if it would change nothing.
func chown(f *os.File, uid, gid int) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	u, g := Owner(info)
	if (uid == -1 || uid == u) && (gid == -1 || gid == g) {
		return nil
	}
	return f.Chown(uid, gid)
}

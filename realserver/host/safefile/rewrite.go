package safefile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// The director can't create files in /etc/ipvsd, so it can't replace its own ones there by a rename. It overwrites
// them instead, and keeps a rewrite in its state directory until the new content is on the disk.
type rewrite struct {
	Path     string
	Old, New []byte
	Mode     fs.FileMode
}

const rewriteSuffix = ".rewrite"

// stateDirectory is that of the systemd unit. It can't be state_dir, which is written in a file that may need repair.
func stateDirectory() string {
	first, _, _ := strings.Cut(os.Getenv("STATE_DIRECTORY"), ":")
	return cmp.Or(first, "/var/lib/ipvsd")
}

// SidePath returns how the names of files begin that this process keeps about the file at path. That is path itself,
// unless the process may not create files beside it: then /etc/ipvsd/a.toml gives /var/lib/ipvsd/etc-ipvsd-a.toml.
func SidePath(path string) string {
	abs, err := filepath.Abs(path)
	if err != nil || !errors.Is(unix.Access(filepath.Dir(abs), unix.W_OK), unix.EACCES) {
		return path
	}
	return filepath.Join(stateDirectory(), strings.ReplaceAll(abs[1:], "/", "-"))
}

// Rewrite gives an existing file of this process's user a new content and mode. Where it may create files, it is
// [WriteFileAs] with the present owner. Elsewhere a power loss can leave a mixture, which [FinishRewrites] repairs.
func Rewrite(path string, data []byte, mode fs.FileMode) error {
	old, err := ReadFile(path, ReadOptions{Limit: maxOwned, NoLink: true})
	if err != nil {
		return err
	}
	side := SidePath(path)
	if side == path {
		uid, gid := Owner(old.Info)
		if os.Geteuid() != 0 && mode&0o070 == 0 {
			gid = -1 // only root can set any group, and this one has no rights
		}
		return WriteFileAs(path, data, mode, uid, gid)
	}
	r := rewrite{Old: old.Data, New: data, Mode: mode}
	if r.Path, err = filepath.Abs(path); err != nil {
		return err
	}
	note, err := json.Marshal(r)
	if err != nil {
		return err
	}
	out, err := openOwn(path, mode)
	if err != nil {
		return err
	}
	defer out.Close()
	if err := WriteFile(side+rewriteSuffix, note, 0o600); err != nil {
		return err
	}
	if err = overwrite(out, r.New); err != nil && overwrite(out, r.Old) != nil { // Old needs no more space on a full disk
		return fmt.Errorf("%w; the next start of the director repairs the file", err)
	}
	return errors.Join(err, os.Remove(side+rewriteSuffix))
}

// openOwn opens a file of this user for writing, even if it is read-only, and gives it this mode.
func openOwn(path string, mode fs.FileMode) (*os.File, error) {
	if err := os.Chmod(path, mode|0o200); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	if err := f.Chmod(mode); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// overwrite never empties the file, and covers the old end with line breaks in the same write: a program that reads
// the file before it is cut finds nothing of the old content.
func overwrite(f *os.File, data []byte) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	padded := bytes.Repeat([]byte("\n"), max(len(data), int(info.Size())))
	copy(padded, data)
	if _, err := f.WriteAt(padded, 0); err != nil {
		return err
	}
	return errors.Join(f.Truncate(int64(len(data))), f.Sync())
}

// FinishRewrites completes each [Rewrite] of this user that was interrupted, and returns the files that it repaired.
// A file that somebody has written since then stays as it is.
func FinishRewrites() (repaired []string, err error) {
	notes, err := filepath.Glob(filepath.Join(stateDirectory(), "*"+rewriteSuffix))
	for _, note := range notes {
		path, failed := finishRewrite(note)
		if failed == nil {
			failed = os.Remove(note)
		}
		if err = errors.Join(err, failed); path != "" {
			repaired = append(repaired, path)
		}
	}
	return repaired, err
}

func finishRewrite(note string) (repaired string, err error) {
	text, err := ReadOwned(note, os.Geteuid())
	if err != nil {
		return "", err
	}
	var r rewrite
	if err := json.Unmarshal(text, &r); err != nil {
		return "", fmt.Errorf("%s: %v", note, err)
	}
	now, err := ReadFile(r.Path, ReadOptions{Limit: maxOwned})
	if errors.Is(err, fs.ErrNotExist) || err == nil && !r.interruptedAt(now.Data) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	f, err := openOwn(r.Path, r.Mode)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if err := overwrite(f, r.New); err != nil {
		return "", err
	}
	return r.Path, nil
}

// interruptedAt reports whether an interruption can leave this content, and it is neither the old nor the new one.
// Blocks reach the disk in any order, and those that did not can read as zeros.
func (r rewrite) interruptedAt(now []byte) bool {
	if bytes.Equal(now, r.Old) || bytes.Equal(now, r.New) ||
		len(now) < min(len(r.Old), len(r.New)) || len(now) > max(len(r.Old), len(r.New)) {
		return false
	}
	for i, b := range now {
		possible := b == 0 || i < len(r.Old) && b == r.Old[i] || i < len(r.New) && b == r.New[i] ||
			b == '\n' && i >= min(len(r.Old), len(r.New))
		if !possible {
			return false
		}
	}
	return true
}

package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestReadOwned(t *testing.T) {
	self := os.Geteuid()
	for _, c := range []struct {
		name   string
		create func(path string) error
		owners []int
		want   string // in the error; "": the file is read
	}{
		{"own file", func(path string) error { return os.WriteFile(path, []byte("text"), 0o600) }, []int{self}, ""},
		{"file of another user", func(path string) error { return os.WriteFile(path, []byte("text"), 0o600) }, []int{self + 1}, "belongs to user ID"},
		{"writable for the group", func(path string) error { return WriteFile(path, nil, 0o664) }, []int{self}, "chmod go-w"},
		{"writable for others", func(path string) error { return WriteFile(path, nil, 0o646) }, []int{self}, "chmod go-w"},
		{"symbolic link", func(path string) error { return os.Symlink("/etc/passwd", path) }, []int{0, self}, "symbolic link"},
		{"named pipe", func(path string) error { return syscall.Mkfifo(path, 0o600) }, []int{self}, "not a regular file"},
		{"directory", func(path string) error { return os.Mkdir(path, 0o700) }, []int{self}, "not a regular file"},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "file")
			if err := c.create(path); err != nil {
				t.Fatal(err)
			}
			text, err := ReadOwned(path, c.owners...)
			switch {
			case c.want == "" && (err != nil || string(text) != "text"):
				t.Errorf("%q, %v", text, err)
			case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
				t.Errorf("%q, %v, want an error with %q", text, err, c.want)
			}
		})
	}
	if _, err := ReadOwned(filepath.Join(t.TempDir(), "missing"), self); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file: %v", err)
	}
}

func TestWriteFile(t *testing.T) {
	dir := t.TempDir()
	other := filepath.Join(dir, "other")
	if err := os.WriteFile(other, []byte("other"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name   string
		create func(path string) error
	}{
		{"new file in a new folder", func(string) error { return nil }},
		{"existing file", func(path string) error { return WriteFile(path, []byte("longer than the new text"), 0o600) }},
		{"symbolic link", func(path string) error {
			return errors.Join(os.Mkdir(filepath.Dir(path), 0o700), os.Symlink(other, path))
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			path := filepath.Join(dir, c.name, "file")
			if err := c.create(path); err != nil {
				t.Fatal(err)
			}
			if err := WriteFile(path, []byte("text"), 0o666); err != nil { // no umask leaves all of these bits
				t.Fatal(err)
			}
			text, err := os.ReadFile(path)
			if err != nil || string(text) != "text" {
				t.Errorf("%q, %v", text, err)
			}
			if info, err := os.Lstat(path); err != nil || info.Mode() != 0o666 {
				t.Errorf("mode %v, %v", info.Mode(), err)
			}
			if list, err := os.ReadDir(filepath.Dir(path)); err != nil || len(list) != 1 {
				t.Errorf("files: %v, %v", list, err)
			}
		})
	}
	if text, err := os.ReadFile(other); err != nil || string(text) != "other" {
		t.Errorf("the target of the link: %q, %v", text, err)
	}
	if err := WriteFile(dir, nil, 0o600); err == nil {
		t.Error("replaced a folder")
	}
	if left, _ := filepath.Glob(filepath.Join(filepath.Dir(dir), ".*")); len(left) > 0 {
		t.Errorf("a temporary file is left: %q", left)
	}
}

func TestWriteFileAs(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to other users")
	}
	path := filepath.Join(t.TempDir(), "file")
	if err := WriteFileAs(path, nil, 0o640, 12, 34); err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if uid, gid := Owner(info); uid != 12 || gid != 34 || info.Mode() != 0o640 {
		t.Errorf("owner %d:%d, mode %v", uid, gid, info.Mode())
	}
}

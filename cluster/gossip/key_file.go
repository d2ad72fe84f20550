package gossip

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// keyFile is the content of a key file. It also records an unfinished rotation,
// so that the rotation can continue after any director restarts.
type keyFile struct {
	keys     []Key    // the first one encrypts
	next     string   // fingerprint of the new key during a rotation; "": no rotation
	comments []string // the operator's comments
}

// maxKeyFile limits how much is read, in case the path names some other file.
const maxKeyFile = 64 << 10

// rotating is the start of the line that stores keyFile.next.
const rotating = "# ipvsd cluster rotate, not finished: the new key is "

// ReadKeyFile reads a key file: one key per line, the first one encrypts. It
// skips empty lines and lines that begin with #. The warnings are about
// conditions that are allowed but unwise.
func ReadKeyFile(path string) (keys []Key, warnings []string, err error) {
	f, warnings, err := readKeyFile(path)
	return f.keys, warnings, err
}

func readKeyFile(path string) (kf keyFile, warnings []string, err error) {
	const cure = "copy the key from another director, or create the first one with `ipvsd cluster keygen -o FILE`"
	data, mode, err := readSmall(path, cure)
	if err != nil {
		return keyFile{}, nil, err
	}
	if m := mode.Perm(); m&0o077 != 0 {
		warnings = append(warnings, fmt.Sprintf("%s: other users can access it (mode %04o); chown ipvsd: %[1]s; chmod 600 %[1]s", path, m))
	}
	var errs []error
	n := 0
	for line := range strings.Lines(data) {
		n++
		line = strings.TrimSpace(line)
		next, unfinished := strings.CutPrefix(line, rotating)
		switch k, err := ParseKey(line); {
		case line == "":
		case unfinished:
			kf.next = next
		case strings.HasPrefix(line, "#"):
			kf.comments = append(kf.comments, line)
		case err != nil:
			errs = append(errs, fmt.Errorf("%s:%d: %v; a key is 32 random bytes in base64: %s", path, n, err, cure))
		case slices.Contains(kf.keys, k):
			warnings = append(warnings, fmt.Sprintf("%s:%d: duplicate key", path, n))
		case len(kf.keys) == maxKeys:
			errs = append(errs, fmt.Errorf("%s:%d: more than %d keys; remove those that no director uses", path, n, maxKeys))
		default:
			kf.keys = append(kf.keys, k)
		}
	}
	if len(kf.keys) == 0 && len(errs) == 0 {
		errs = append(errs, fmt.Errorf("%s: contains no key; %s", path, cure))
	}
	if len(errs) > 0 {
		return keyFile{}, warnings, errors.Join(errs...)
	}
	return kf, warnings, nil
}

func readSmall(path, cure string) (string, os.FileMode, error) {
	f, err := safefile.ReadFile(path, safefile.ReadOptions{Limit: maxKeyFile})
	switch {
	case errors.Is(err, safefile.ErrNotRegular), errors.Is(err, safefile.ErrTooLarge):
		return "", 0, fmt.Errorf("%s: not a file, or too long for a key file; %s", path, cure)
	case errors.Is(err, os.ErrNotExist):
		return "", 0, fmt.Errorf("%s: no such key file; %s", path, cure)
	case errors.Is(err, os.ErrPermission):
		return "", 0, fmt.Errorf("key file: %v; its owner must be the user that the director runs as: chown ipvsd %s", err, path)
	case err != nil:
		return "", 0, fmt.Errorf("key file: %v", err)
	}
	text, err := escape.Text(f.Data)
	if err != nil {
		return "", 0, fmt.Errorf("%s: %w", path, err)
	}
	return string(text), f.Info.Mode(), nil
}

func (f keyFile) find(fingerprint string) (Key, bool) {
	i := slices.IndexFunc(f.keys, func(k Key) bool { return k.String() == fingerprint })
	if i < 0 {
		return Key{}, false
	}
	return f.keys[i], true
}

// write replaces the file, readable by its owner only: after a crash, the
// director starts with the old or the new file. If path is a symbolic link, its
// target is replaced.
func (f keyFile) write(path string) (err error) {
	defer func() {
		if err != nil {
			cure := ""
			if errors.Is(err, syscall.EROFS) {
				cure = "; systemd makes its directory read-only: add it to ReadWritePaths of ipvsd.service"
			} else if errors.Is(err, syscall.EPERM) {
				cure = "; its owner must be the user that the director runs as: chown ipvsd " + path
			}
			err = fmt.Errorf("write key file: %v%s", err, cure)
		}
	}()
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return err
	}
	lines := slices.Clone(f.comments)
	if f.next != "" {
		lines = append(lines, rotating+f.next)
	}
	for _, k := range f.keys {
		lines = append(lines, k.line())
	}
	return safefile.Rewrite(path, []byte(strings.Join(lines, "\n")+"\n"), 0o600)
}

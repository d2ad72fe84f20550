package safefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"
)

// Reasons why ReadFile refuses a file, for [errors.Is]. They follow the path in a message.
var (
	ErrNotRegular = errors.New("is not a regular file")
	ErrTooLarge   = errors.New("is too large")
	ErrUntrusted  = errors.New("is not accepted")
)

// maxOwned is more than the largest file that ipvsd writes, a copy of its configuration.
const maxOwned = 64 << 20

// ReadOptions say which files ReadFile accepts.
type ReadOptions struct {
	Limit   int64    // the largest size in bytes
	Head    bool     // of a larger file, read the first Limit bytes
	NoLink  bool     // refuse a symbolic link as the last element of the path
	Pipe    bool     // also read a pipe or a device, and wait for it, unless another user can change it
	Trusted *Writers // refuse a file that anyone but root and these can change; nil: accept anybody's
}

// File is a file that was read.
type File struct {
	Data    []byte
	Info    fs.FileInfo // of the descriptor that was read
	Writers Writers     // who can change Data, or what the path leads to
}

// ReadFile reads a regular file. It never waits for the writer of a named pipe, and opens no device.
// With an error, the result has no Data, but Info and Writers as far as they are known.
func ReadFile(path string, o ReadOptions) (File, error) {
	f, file, err := open(path, o)
	if err != nil {
		return file, err
	}
	defer f.Close()
	if o.Head || file.Info.Size() <= o.Limit {
		data, err := io.ReadAll(io.LimitReader(f, o.Limit+1)) // the file may grow, and those in /proc have no size
		if err != nil {
			return file, err
		}
		if size := int64(len(data)); o.Head || size <= o.Limit {
			file.Data = data[:min(size, o.Limit)]
			return file, nil
		}
	}
	return file, fmt.Errorf("%s %w: more than %d bytes", path, ErrTooLarge, o.Limit)
}

// OpenRegular opens a regular file for a caller that needs the descriptor. It refuses everything else
// that can be at that path, such as a symbolic link or a named pipe.
func OpenRegular(path string) (*os.File, error) {
	f, _, err := open(path, ReadOptions{NoLink: true})
	return f, err
}

// ReadOwned reads a regular file that belongs to one of the given user IDs, and that neither its group
// nor others can write.
func ReadOwned(path string, owners ...int) ([]byte, error) {
	f, err := ReadFile(path, ReadOptions{Limit: maxOwned, NoLink: true})
	if err != nil {
		return nil, err
	}
	if uid, _ := Owner(f.Info); !slices.Contains(owners, uid) {
		return nil, fmt.Errorf("%s belongs to user ID %d, whose files are not accepted here", path, uid)
	}
	if mode := f.Info.Mode().Perm(); mode&0o022 != 0 {
		return nil, fmt.Errorf("%s has mode %04o, so other users can write it; look at its content, then: chmod go-w %[1]s", path, mode)
	}
	return f.Data, nil
}

// open judges the file twice: by its path, so that it opens no device, and by its descriptor, because a
// writer of the path may have replaced it meanwhile.
func open(path string, o ReadOptions) (f *os.File, file File, err error) {
	if file, err = walk(path, o.NoLink); file.Info == nil {
		if refusal := o.untrusted(path, file.Writers); refusal != nil {
			err = refusal // whatever is wrong with the path may be that writer's doing
		}
		return nil, file, err
	}
	if err := o.refuse(path, file); err != nil {
		return nil, file, err
	}
	flags := os.O_RDONLY | syscall.O_NOCTTY
	if o.NoLink {
		flags |= syscall.O_NOFOLLOW
	}
	if file.Info.Mode().IsRegular() {
		flags |= syscall.O_NONBLOCK
		o.Pipe = false
	}
	if f, err = os.OpenFile(path, flags, 0); err != nil {
		return nil, file, err
	}
	if file.Info, err = f.Stat(); err == nil {
		if file.Info.Mode().IsRegular() {
			file.Writers.add(path, file.Info)
		}
		err = o.refuse(path, file)
	}
	if err != nil {
		_ = f.Close()
		return nil, file, err
	}
	return f, file, nil
}

func (o ReadOptions) refuse(path string, file File) error {
	mode := file.Info.Mode()
	stream := mode&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0
	switch {
	case mode&fs.ModeSymlink != 0:
		return fmt.Errorf("%s %w, but a symbolic link", path, ErrNotRegular)
	case !mode.IsRegular() && (!o.Pipe || !stream || len(file.Writers.Except(Writers{{Kind: User, ID: os.Geteuid()}})) > 0):
		return fmt.Errorf("%s %w", path, ErrNotRegular)
	}
	return o.untrusted(path, file.Writers)
}

func (o ReadOptions) untrusted(path string, writers Writers) error {
	if o.Trusted != nil {
		if others := writers.Except(*o.Trusted); len(others) > 0 {
			return fmt.Errorf("%s %w, because %s", path, ErrUntrusted, others[0])
		}
	}
	return nil
}

// Package state reads and writes the files in [director] state_dir. Each owner keeps its own format, and decides what to do
// with a damaged file. A directory of "" means that nothing is stored.
//
// The parts of a director share nothing but the directory's name. So this package remembers the last Save of each file for
// the whole process, and the director's loop repeats and reports those that have failed.
package state

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"time"

	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// File is the name of a state file.
type File string

// The state files.
const (
	Overrides   File = "intents.json"
	Services    File = "services.json"
	Writers     File = "writers.json"
	Addresses   File = "addresses.json"
	Discovered  File = "discovered.json"
	Sysctls     File = "sysctls.json"
	FailedMoves File = "failed-moves.json"
	Timeouts    File = "timeouts.json"
	DrainStatus File = "drain-status.json"
)

var files = []File{Overrides, Services, Writers, Addresses, Discovered, Sysctls, FailedMoves, Timeouts, DrainStatus}

// readOptions has the size limit of each file, and whether it must not be a symbolic link.
var readOptions = map[File]safefile.ReadOptions{
	Overrides:   {Limit: 256 << 20},
	Services:    {Limit: 256 << 20, NoLink: true},
	Writers:     {Limit: config.MaxFile},
	Addresses:   {Limit: 16 << 20},
	Discovered:  {Limit: 256 << 20, NoLink: true},
	Sysctls:     {Limit: 4096, NoLink: true},
	FailedMoves: {Limit: 1 << 20},
	Timeouts:    {Limit: 4096, NoLink: true},
	DrainStatus: {Limit: 16 << 20, NoLink: true},
}

// Content returns the text of a file. It may run later and in another goroutine, so its value must not change any more.
type Content func() ([]byte, error)

// JSON encodes a value. With an indent of "", it takes one line.
func JSON(value any, indent string) Content {
	return func() ([]byte, error) {
		var text bytes.Buffer
		encoder := json.NewEncoder(&text)
		encoder.SetIndent("", indent)
		err := encoder.Encode(value)
		return text.Bytes(), err
	}
}

// Path returns the file's path.
func (f File) Path(dir string) string { return filepath.Join(dir, string(f)) }

// Read returns nil if there is no such file. It refuses a named pipe, because root reads these files, too.
func (f File) Read(dir string) ([]byte, error) {
	if dir == "" {
		return nil, nil
	}
	file, err := safefile.ReadFile(f.Path(dir), readOptions[f])
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return file.Data, err
}

// Load decodes a file. If there is none, or after an error, it returns the zero value.
func Load[T any](f File, dir string) (zero T, _ error) {
	text, err := f.Read(dir)
	if text == nil {
		return zero, err
	}
	var value T
	if err := json.NewDecoder(bytes.NewReader(text)).Decode(&value); err != nil {
		return zero, fmt.Errorf("read %s: %v", f.Path(dir), err)
	}
	return value, nil
}

// Write replaces the file if it differs, atomically even if the power fails. Only its owner can read it, because it may
// have operators' names or the secret of a URL.
func (f File) Write(dir string, content Content) error {
	text, err := content()
	if dir == "" || err != nil {
		return err
	}
	if old, _ := f.Read(dir); bytes.Equal(old, text) { // a file that can't be read is replaced
		return nil
	}
	return safefile.WriteFile(f.Path(dir), text, 0o600)
}

// save is a call of Save.
type save struct {
	disk    *worker.Task
	content Content
}

var lastSaves sync.Map // path -> save

func (f File) lastSave(dir string) save {
	stored, _ := lastSaves.Load(f.Path(dir))
	last, _ := stored.(save)
	return last
}

// Save is like Write for a caller that must not wait for a slow disk. Each file needs its own task.
// Most callers can ignore the error, because Retry and Err see it.
func (f File) Save(disk *worker.Task, dir string, content Content) error {
	if dir == "" {
		return nil
	}
	lastSaves.Store(f.Path(dir), save{disk, content})
	return f.writeLast(dir)
}

// writeLast takes the content only when the task runs, so a Retry can't bring back an older one.
func (f File) writeLast(dir string) error {
	return f.lastSave(dir).disk.Do(worker.DiskWait, func() error { return f.Write(dir, f.lastSave(dir).content) })
}

// Retry repeats each Save that has failed.
func Retry(dir string) {
	for _, f := range files {
		if f.lastSave(dir).disk.Err() != nil {
			_ = f.writeLast(dir) // Err returns it
		}
	}
}

// Err returns why the directory is out of date, or nil.
func Err(dir string) (err error) {
	for _, f := range files {
		err = cmp.Or(err, f.lastSave(dir).disk.Err())
	}
	return err
}

// Wait lets the last writes end before the process does.
func Wait(dir string, limit time.Duration) {
	deadline := time.Now().Add(limit)
	for _, f := range files {
		if disk := f.lastSave(dir).disk; disk != nil {
			_ = disk.Wait(time.Until(deadline)) // nothing more can be done
		}
	}
}

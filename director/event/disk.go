package event

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// The files of the ring, in the state directory.
const (
	newerFile = "journal.jsonl"
	olderFile = "journal.old.jsonl"
)

// DefaultSize is the size of both files together.
const DefaultSize = 4 << 20

// maxBacklog is the maximum number of bytes that are queued while the disk
// accepts no data.
const maxBacklog = 1 << 20

// disk is the part of the ring on disk. Only the goroutine of Run uses it.
type disk struct {
	dir  string
	size int64 // of both files together

	written int64  // bytes of complete lines in the newer file
	backlog []byte // complete lines that are not in the file yet
	dirty   bool   // the file contains data that may not be on disk yet
}

func (d *disk) append(list []Event) error {
	if d.dir == "" {
		return nil
	}
	for _, e := range list {
		b, err := json.Marshal(e)
		if err != nil {
			return fmt.Errorf("entry %d: %v", e.Seq, err) // for example, a clock beyond the year 9999
		}
		d.backlog = append(append(d.backlog, b...), '\n')
	}
	err := d.save()
	for err != nil && len(d.backlog) > maxBacklog {
		d.backlog = d.backlog[bytes.IndexByte(d.backlog, '\n')+1:]
	}
	return err
}

// save writes the backlog after the last complete line of the newer file. It opens the
// file each time, because somebody may have removed or replaced it. If the file is full,
// it replaces the older one.
func (d *disk) save() error {
	if len(d.backlog) == 0 {
		return nil
	}
	path := filepath.Join(d.dir, newerFile)
	if info, err := os.Stat(path); err != nil || info.Size() != d.written {
		b, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		d.written = int64(bytes.LastIndexByte(b, '\n') + 1)
	}
	if d.written > 0 && d.written+int64(len(d.backlog)) > d.size/2 {
		if err := os.Rename(path, filepath.Join(d.dir, olderFile)); err != nil {
			return err
		}
		d.written = 0
	}
	if err := os.MkdirAll(d.dir, 0o755); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return err
	}
	defer f.Close()
	err = f.Truncate(d.written) // an incomplete line that a crash or a full disk left
	if err == nil {
		_, err = f.Write(d.backlog)
	}
	if err != nil {
		_ = f.Truncate(d.written) // if that fails, the next try does it
		return err
	}
	d.written += int64(len(d.backlog))
	d.backlog, d.dirty = nil, true
	return nil
}

func (d *disk) flush() error {
	if err := d.save(); err != nil || !d.dirty {
		return err
	}
	d.dirty = false
	f, err := os.Open(filepath.Join(d.dir, newerFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // somebody has removed it
	}
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}

// Read reads the ring in a state directory, oldest event first. It may be used
// while a director writes there. It skips and counts incomplete and invalid
// lines. If there are no files, the ring is empty.
func Read(dir string) (list []Event, skipped int, err error) {
	for _, name := range []string{olderFile, newerFile} {
		// Root reads it, too, and must not wait at a named pipe of the director's user.
		f, readErr := safefile.ReadFile(filepath.Join(dir, name), safefile.ReadOptions{Limit: 1 << 30})
		if readErr != nil {
			if !errors.Is(readErr, fs.ErrNotExist) {
				err = errors.Join(err, fmt.Errorf("read the event journal: %w", readErr))
			}
			continue
		}
		n := 0
		list, n = decode(list, f.Data)
		skipped += n
	}
	return list, skipped, err
}

// maxSeq is higher than any number that a director reaches. A damaged line with
// a higher number would leave no numbers for later events.
const maxSeq = 1 << 53

// decode appends the events in b to list. A line without a newline is
// incomplete. An event whose number isn't higher than the one before doesn't
// belong to this ring and is skipped.
func decode(list []Event, b []byte) ([]Event, int) {
	skipped := 0
	for line := range bytes.Lines(b) {
		var e Event
		err := json.Unmarshal(line, &e)
		if err != nil || line[len(line)-1] != '\n' || e.Seq == 0 || e.Seq > maxSeq || e.Text == "" || len(list) > 0 && e.Seq <= list[len(list)-1].Seq {
			skipped++
			continue
		}
		list = append(list, e.truncate())
	}
	return list, skipped
}

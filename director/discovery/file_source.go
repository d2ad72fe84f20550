package discovery

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// fileInterval is the time between two looks at a file. Polling also works for
// replaced links and on network file systems, where inotify misses changes.
const fileInterval = 500 * time.Millisecond

// fileSource reads a file that another program writes.
type fileSource struct {
	details
	path    string
	most    int         // real servers
	info    fs.FileInfo // of the file when it was last read; nil: never
	data    []byte      // its content, if it may be only half written
	servers []Server
	err     error
}

// Find returns the list in the file. It waits while the file may be only half
// written: JSON that lacks its end, and YAML, which may lack it unnoticed, count
// once the file has not changed for fileInterval.
func (s *fileSource) Find(ctx context.Context) ([]Server, time.Duration, error) {
	for {
		info, data, err := s.read()
		if err != nil {
			s.info = nil
			return nil, fileInterval, err
		}
		if data != nil {
			s.info, s.data = info, data
		}
		if data == nil || !isYAML(s.path) && isJSON(data) {
			if s.data != nil {
				s.servers, s.details, s.err = s.parse()
				s.data = nil
			}
			return s.servers, fileInterval, s.err
		}
		select {
		case <-time.After(fileInterval):
		case <-ctx.Done():
			return nil, fileInterval, ctx.Err()
		}
	}
}

func (s *fileSource) parse() ([]Server, details, error) {
	data, err := listText(s.data)
	switch {
	case err != nil:
		return nil, details{}, err
	case isYAML(s.path):
		return parseYAML(data, s.most)
	}
	return parseJSON(data, s.most)
}

func isJSON(data []byte) bool {
	data, err := listText(data)
	return err == nil && json.Valid(data)
}

func isYAML(path string) bool { return filepath.Ext(path) != ".json" }

// read returns the content of the file, or nil if it has not changed since it was last read.
func (s *fileSource) read() (fs.FileInfo, []byte, error) {
	if now, err := os.Stat(s.path); err == nil && s.info != nil && unchanged(s.info, now) {
		return now, nil, nil
	}
	limit := jsonBytes(s.most)
	if isYAML(s.path) {
		limit = yamlBytes(s.most)
	}
	f, err := safefile.ReadFile(s.path, safefile.ReadOptions{Limit: int64(limit)})
	switch {
	case errors.Is(err, safefile.ErrTooLarge):
		err = tooLarge(limit, s.most)
	case errors.Is(err, safefile.ErrNotRegular):
		err = errors.New("not a regular file")
	}
	return f.Info, f.Data, plain(err)
}

func unchanged(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime()) && a.Mode() == b.Mode()
}

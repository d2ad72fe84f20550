package rights

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
	"github.com/ipvsd/ipvsd/realserver/host/safefile"
)

// ImportReader reads the files of an import. Root reads each with the rights of those who can change it or an
// earlier configuration file, which may have named it.
type ImportReader struct {
	Named []string // the files on the command line

	writers safefile.Writers
}

// Config reads one of the named files, or a file that they include.
func (r *ImportReader) Config(path string) ([]byte, error) {
	o, namedBy := safefile.ReadOptions{Limit: config.MaxFile}, r.writers
	if slices.Contains(r.Named, path) {
		o.Pipe, namedBy = true, nil
	}
	text, author, err := ReadAsAuthor(path, o, namedBy...)
	if author != nil && err == nil {
		r.writers = append(r.writers, author.Writers.Except(r.writers)...)
	} else if author != nil && errors.Is(err, fs.ErrPermission) {
		err = fmt.Errorf("permission denied; %s", author)
	}
	if err != nil {
		return nil, err
	}
	if text, err = escape.Text(text); err != nil {
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return text, nil
}

// Program reads a script that the files run.
func (r *ImportReader) Program(path string, o safefile.ReadOptions) ([]byte, error) {
	text, _, err := ReadAsAuthor(path, o, r.writers...)
	return text, err
}

package checker

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// fileKind reads the state and the weight of the real server from a file on the
// director. The file has one line in the format of agentKind.
var fileKind = kind{
	typ: File, keys: keysOf("file"), target: portless,
	valid: func(v *problems, s Spec) {
		if s.File == "" {
			v.add("file", `check type "file" needs a file, such as file = "/etc/ipvsd/weight/"`)
			return
		}
		v.absolute("file", s.File)
	},
	build: func(s *Spec, _ buildContext) (probe, error) { return fileProbe{s}, nil },
}

type fileProbe struct{ spec *Spec }

// check succeeds with the full weight if the file is missing or empty.
func (p fileProbe) check(_ context.Context, t *transcript) Result {
	line, err := readFirstLine(p.spec.File)
	t.note("read %s", p.spec.File)
	t.received(line)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		r := good(p.spec.File + " does not exist: full weight")
		r.HasWeight, r.Percent = true, fullWeight
		return r
	case err != nil:
		return void(err.Error())
	case line == "":
		line = "up"
	}
	return parseWeights(p.spec.File+" has ", line, true) // a person wrote it, so an unknown word is a typo
}

// maxWeightFile is the maximum size of the file in bytes.
const maxWeightFile = 64 << 10

// readFirstLine returns the first line of a regular file that is neither blank nor a comment.
func readFirstLine(path string) (string, error) {
	text, err := readText(path, maxWeightFile)
	if info, _ := os.Stat(path); err != nil && info != nil && info.IsDir() {
		err = &fs.PathError{Op: "read", Path: path, Err: syscall.EISDIR}
	}
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			return line, nil
		}
	}
	return "", err
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
)

// module runs go and git in the root of a module.
type module struct{ dir string }

// goPackage has the fields that `go list -json` is asked for.
type goPackage struct {
	ImportPath, Dir                    string
	GoFiles                            []string
	Imports, TestImports, XTestImports []string
}

func (m module) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = m.dir
	return cmd
}

func (m module) output(ctx context.Context, program string, args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := m.command(ctx, program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %v: %s", program, args[0], err, strings.TrimSpace(stderr.String()))
	}
	return out, nil
}

func (m module) packages(ctx context.Context, patterns ...string) ([]goPackage, error) {
	args := []string{"list", "-json=ImportPath,Dir,GoFiles,Imports,TestImports,XTestImports"}
	out, err := m.output(ctx, "go", append(args, patterns...)...)
	if err != nil {
		return nil, err
	}
	var list []goPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p goPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	return list, nil
}

// oldLine matches a line that `git blame -s -b -l` ascribes to a commit before the range. Its group is the line's number.
var oldLine = regexp.MustCompile(`(?m)^ {40}[^)]* (\d+)\)`)

// oldLines returns the lines of a file that a commit had already. A file that git doesn't know has none.
func (m module) oldLines(ctx context.Context, file, commit string) (map[int]bool, error) {
	known, err := m.output(ctx, "git", "ls-files", "--", file)
	if len(known) == 0 {
		return nil, err
	}
	out, err := m.output(ctx, "git", "blame", "-s", "-b", "-l", "^"+commit, "--", file)
	if err != nil {
		return nil, err
	}
	old := map[int]bool{}
	for _, match := range oldLine.FindAllSubmatch(out, -1) {
		line, err := strconv.Atoi(string(match[1]))
		if err != nil {
			return nil, err
		}
		old[line] = true
	}
	return old, nil
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// unitTests runs the tests of an operand's package, and of the packages that import it directly.
type unitTests struct {
	module
	timeout   time.Duration // for each package
	importers map[string][]string
	passing   map[string]bool // these packages pass with all operands
}

func (m module) newTests(ctx context.Context, timeout time.Duration) (*unitTests, error) {
	packages, err := m.packages(ctx, "./...")
	if err != nil {
		return nil, err
	}
	t := &unitTests{module: m, timeout: timeout, importers: map[string][]string{}, passing: map[string]bool{}}
	for _, p := range packages {
		if strings.Contains(p.ImportPath, "/test/") { // the lab's suites are no unit tests
			continue
		}
		imports := slices.Concat(p.Imports, p.TestImports, p.XTestImports)
		slices.Sort(imports)
		for _, imported := range slices.Compact(imports) {
			if imported != p.ImportPath {
				t.importers[imported] = append(t.importers[imported], p.ImportPath)
			}
		}
	}
	return t, nil
}

// result is what the tests say without an operand.
type result int

const (
	missed     result = iota // all pass
	held                     // one fails
	unfinished               // none fails, but some have timed out or were killed, as on a busy machine
)

// failure matches what a failed test prints, or a panic.
var failure = regexp.MustCompile(`(?m)^(\s*--- FAIL|panic: |fatal error: )`)

// noticed reports whether the output of go test shows a failure other than its timeout.
func noticed(out []byte) bool {
	beforeTimeout, _, _ := bytes.Cut(out, []byte("panic: test timed out"))
	return failure.Match(beforeTimeout)
}

// without runs the tests without the operand.
func (t *unitTests) without(ctx context.Context, o operand) (result, error) {
	dir, err := os.MkdirTemp("", "conditions")
	if err != nil {
		return missed, err
	}
	defer os.RemoveAll(dir)
	overlay, err := writeOverlay(dir, o)
	if err != nil {
		return missed, err
	}
	verdict := missed
	for _, pkg := range append([]string{o.pkg}, t.importers[o.pkg]...) {
		out, err := t.run(ctx, "-overlay", overlay, pkg)
		switch {
		case ctx.Err() != nil:
			return missed, ctx.Err()
		case bytes.Contains(out, []byte("[build failed]")):
			return missed, fmt.Errorf("%s doesn't build without %s\n%s", pkg, o, out)
		case err == nil:
		case noticed(out):
			return held, t.requirePassing(ctx, pkg)
		default:
			verdict = unfinished
		}
	}
	return verdict, nil
}

// requirePassing returns an error for a package whose tests fail anyway, because they would seem to hold every operand.
func (t *unitTests) requirePassing(ctx context.Context, pkg string) error {
	if t.passing[pkg] {
		return nil
	}
	if out, err := t.run(ctx, pkg); err != nil {
		return fmt.Errorf("the tests of %s fail with all operands\n%s", pkg, out)
	}
	t.passing[pkg] = true
	return nil
}

func (t *unitTests) run(ctx context.Context, args ...string) ([]byte, error) {
	test := []string{"test", "-vet=off", "-short", "-failfast", "-timeout", t.timeout.String()}
	return t.command(ctx, "go", append(test, args...)...).CombinedOutput()
}

// writeOverlay writes the file without the operand to dir, and returns the file for the flag -overlay of go.
func writeOverlay(dir string, o operand) (string, error) {
	changed, overlay := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(changed, []byte(o.removed()), 0o600); err != nil {
		return "", err
	}
	content, err := json.Marshal(map[string]any{"Replace": map[string]string{o.from.Filename: changed}})
	if err != nil {
		return "", err
	}
	return overlay, os.WriteFile(overlay, content, 0o600)
}

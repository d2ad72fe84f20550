package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// newModule commits a module in which package a holds one operand, its importer b another, and nobody the third.
func newModule(t *testing.T) string {
	dir := t.TempDir()
	write(t, dir, "go.mod", "module example.com/m\n\ngo 1.27\n")
	write(t, dir, "a/a.go", "package a\n\nfunc All(x, y, z bool) bool { return x && y && z }\n")
	write(t, dir, "a/a_test.go", testOf("a", "", "All(false, true, true)"))
	write(t, dir, "b/b_test.go", testOf("b", `import "example.com/m/a"`, "a.All(true, false, true)"))
	for _, args := range []string{"init", "add .", "-c user.name=t -c user.email=t@example.com commit -m first"} {
		if _, err := (module{dir}).output(t.Context(), "git", strings.Fields(args)...); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func testOf(pkg, imports, failure string) string {
	return "package " + pkg + "\nimport \"testing\"\n" + imports +
		"\nfunc Test(t *testing.T) { if " + failure + " { t.Fail() } }\n"
}

func write(t *testing.T, dir, name, content string) {
	t.Helper()
	file := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

func TestListsTheMissedOperand(t *testing.T) {
	dir := newModule(t)
	var out strings.Builder
	if err := run(t.Context(), &out, options{dir: dir, patterns: []string{"./a"}, sample: 30}); err != nil {
		t.Fatal(err)
	}
	want := dir + "/a/a.go:3:48: z\nthe unit tests miss 1 of 3, sampled from 3 operands with seed 0\n"
	if got := out.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSinceTakesChangedLinesAndNewFiles(t *testing.T) {
	dir := newModule(t)
	write(t, dir, "a/a.go", "package a\n\nvar p, q bool\nvar _ = p || q\n\n"+
		"func All(x, y, z bool) bool { return x && y && z }\n")
	write(t, dir, "a/new.go", "package a\n\nvar _ = !p && !q\n")
	operands, err := module{dir}.operands(t.Context(), []string{"./a"}, "HEAD")
	if err != nil {
		t.Fatal(err)
	}
	var texts []string
	for _, o := range operands {
		texts = append(texts, o.text())
	}
	if got, want := strings.Join(texts, " "), "p q !p !q"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestFailingTestsHoldNothing(t *testing.T) {
	dir := newModule(t)
	write(t, dir, "a/a_test.go", testOf("a", "", "true"))
	err := run(t.Context(), new(strings.Builder), options{dir: dir, patterns: []string{"./a"}, sample: 1})
	if want := "the tests of example.com/m/a fail with all operands"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestTimeoutHoldsNothing(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, "go.mod", "module example.com/m\n\ngo 1.27\n")
	write(t, dir, "a.go", "package a\n\nfunc Both(x, y bool) bool { return x && y }\n")
	write(t, dir, "a_test.go", testOf("a", `import "time"`, "time.Sleep(time.Hour); false"))
	var out strings.Builder
	o := options{dir: dir, patterns: []string{"."}, sample: 1, timeout: time.Millisecond}
	if err := run(t.Context(), &out, o); err != nil {
		t.Fatal(err)
	}
	const want = "(the tests didn't finish)\nthe unit tests miss 1 of 1,"
	if got := out.String(); !strings.Contains(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestNoticed(t *testing.T) {
	for out, want := range map[string]bool{
		"--- FAIL: TestA (0.00s)\nFAIL\n":                             true,
		"panic: runtime error: index out of range\n":                  true,
		"fatal error: stack overflow\n":                               true,
		"--- FAIL: TestA (0.00s)\npanic: test timed out after 3m0s\n": true,
		"panic: test timed out after 3m0s\nFAIL\tm/a\t180s\n":         false,
		"signal: killed\nFAIL\tm/a\t9s\n":                             false,
	} {
		if got := noticed([]byte(out)); got != want {
			t.Errorf("%q: got %t, want %t", out, got, want)
		}
	}
}

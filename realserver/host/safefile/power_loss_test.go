package safefile

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// writeVar makes the test binary write the file that it names, and end.
const writeVar = "IPVSD_TEST_WRITE"

func TestMain(m *testing.M) {
	if path := os.Getenv(writeVar); path != "" {
		if err := WriteFile(path, []byte("new"), 0o600); err != nil {
			os.Exit(3)
		}
		os.Exit(0)
	}
	if path := os.Getenv(rewriteVar); path != "" {
		os.Exit(rewriteAsNobody(path))
	}
	os.Exit(m.Run())
}

// TestWriteFilePowerLoss ends WriteFile at each of its steps, by kill and by an
// error of the disk: the file has the old or the new content, never a part.
func TestWriteFilePowerLoss(t *testing.T) {
	write := func(t *testing.T, inject string) (content, trace string, left int) {
		dir := t.TempDir()
		path, log := filepath.Join(dir, "state"), filepath.Join(t.TempDir(), "strace")
		if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("strace", "-f", "-o", log, "-e", "trace=write,fsync,renameat", "-e", "signal=none", "-e", inject, os.Args[0])
		cmd.Env = append(os.Environ(), writeVar+"="+path)
		out, err := cmd.CombinedOutput()
		if errors.Is(err, exec.ErrNotFound) {
			t.Fatal("strace is missing: apt-get install strace")
		}
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		calls, err := os.ReadFile(log)
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		files, err := os.ReadDir(dir)
		if err != nil {
			t.Fatal(err)
		}
		return string(b), string(calls), len(files) - 1
	}

	// The content must be on the disk before its name is, and the name before WriteFile returns.
	content, trace, _ := write(t, "inject=mount:error=EPERM")
	calls := regexp.MustCompile(`\b(write|fsync|renameat)\(`).FindAllString(trace, -1)
	if want := []string{"write(", "fsync(", "renameat(", "fsync("}; content != "new" || !slices.Equal(calls, want) {
		t.Errorf("content %q after %q, want new after %q", content, calls, want)
	}
	for _, step := range []struct{ call, content string }{
		{"write:when=1", "old"}, {"fsync:when=1", "old"}, {"renameat:when=1", "old"}, {"fsync:when=2", "new"},
	} {
		if got, trace, _ := write(t, "inject="+step.call+":signal=KILL"); got != step.content {
			t.Errorf("killed at %s: content %q, want %q\n%s", step.call, got, step.content, trace)
		}
		if got, trace, left := write(t, "inject="+step.call+":error=EIO"); got != step.content || left != 0 {
			t.Errorf("disk error at %s: content %q, want %q; %d files left behind\n%s", step.call, got, step.content, left, trace)
		}
	}
}

package safefile

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// rewriteVar makes the test binary rewrite the file that it names as the user nobody, and end. If it is "finish", the
// binary calls FinishRewrites.
const rewriteVar = "IPVSD_TEST_REWRITE"

func rewriteAsNobody(path string) int {
	runtime.LockOSThread() // strace counts the calls of each thread
	err := syscall.Setuid(65534)
	switch {
	case err != nil:
	case path == "finish":
		_, err = FinishRewrites()
	default:
		err = Rewrite(path, []byte("new key"), 0o600)
	}
	if err != nil {
		return 3
	}
	return 0
}

// TestRewritePowerLoss ends Rewrite in a directory of root at each of its steps. After FinishRewrites, the file has the
// old or the new content, or what root has written meanwhile.
func TestRewritePowerLoss(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to run as another user")
	}
	const before, after = "the old key", "new key"
	for _, c := range []struct{ inject, disk, want string }{
		{"mount:error=EPERM", "", after},
		{"fsync:when=1:signal=KILL", "", before},
		{"fsync:when=1:error=ENOSPC", "", before},
		{"pwrite64:when=1:signal=KILL", "", before},
		{"pwrite64:when=1:error=ENOSPC", "", before},
		{"ftruncate:when=1:signal=KILL", "", after},
		{"fsync:when=3:error=EIO", "", before},
		{"fsync:when=3:signal=KILL", "", after},
		{"fsync:when=3:signal=KILL", "new old key", after},
		{"fsync:when=3:signal=KILL", "the old", after},
		{"fsync:when=3:signal=KILL", strings.Repeat("\x00", len(before)), after},
		{"fsync:when=3:signal=KILL", "root's key", "root's key"},
	} {
		dir, state := t.TempDir(), t.TempDir()
		path := filepath.Join(dir, "key")
		if err := errors.Join(os.WriteFile(path, []byte(before), 0o400), os.Chown(path, 65534, 0), os.Chown(state, 65534, 0),
			os.Chmod(dir, 0o755), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
			t.Fatal(err)
		}
		run := func(what string, argv ...string) ([]byte, error) {
			cmd := exec.Command(argv[0], argv[1:]...)
			cmd.Env = append(os.Environ(), rewriteVar+"="+what, "STATE_DIRECTORY="+state)
			return cmd.CombinedOutput()
		}
		trace, err := run(path, "strace", "-f", "-e", "trace=pwrite64,ftruncate,fsync,renameat,unlinkat", "-e", "inject="+c.inject, os.Args[0])
		if errors.Is(err, exec.ErrNotFound) {
			t.Fatal("strace is missing: apt-get install strace")
		}
		// The copy must be on the disk before the file is touched, and stay until the file is.
		const order = "fsync( renameat( fsync( pwrite64( ftruncate( fsync( unlinkat("
		if calls := strings.Join(regexp.MustCompile(`\w+\(`).FindAllString(string(trace), -1), " "); err == nil && calls != order {
			t.Errorf("%s: calls %s, want %s", c.inject, calls, order)
		}
		if c.disk != "" {
			if err := os.WriteFile(path, []byte(c.disk), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if out, err := run("finish", os.Args[0]); err != nil {
			t.Errorf("%+v: FinishRewrites: %v\n%s", c, err, out)
		}
		notes, _ := filepath.Glob(state + "/*" + rewriteSuffix)
		if got, err := os.ReadFile(path); err != nil || string(got) != c.want || len(notes) > 0 {
			t.Errorf("%+v: content %q, %v; left: %q\n%s", c, got, err, notes, trace)
		}
	}
}

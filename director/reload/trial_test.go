package reload

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"
)

func newFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "ipvsd.toml")
	if err := os.WriteFile(file, []byte(text), 0o640); err != nil {
		t.Fatal(err)
	}
	return file
}

func begin(t *testing.T, file string) trial {
	t.Helper()
	want := trial{Deadline: time.Now().Add(5 * time.Minute).UTC().Truncate(time.Second), By: "ann"}
	if err := startTrial(file, []byte("old"), want); err != nil {
		t.Fatal(err)
	}
	return want
}

func running(t *testing.T, file string) *trial {
	t.Helper()
	got, err := currentTrial(file)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// files are the contents of the directory by name.
func files(t *testing.T, file string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(filepath.Dir(file))
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, e := range entries {
		b, err := os.ReadFile(filepath.Join(filepath.Dir(file), e.Name()))
		if err != nil {
			t.Fatal(err)
		}
		out[e.Name()] = string(b)
	}
	return out
}

func TestConfirm(t *testing.T) {
	file := newFile(t, "new")
	if got := running(t, file); got != nil {
		t.Errorf("on trial before: %+v", got)
	}
	want := begin(t, file)
	if diff := cmp.Diff(&want, running(t, file)); diff != "" {
		t.Error(diff)
	}
	if err := endTrial(file); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{"ipvsd.toml": "new"}, files(t, file)); diff != "" {
		t.Error(diff)
	}
	if got := running(t, file); got != nil {
		t.Errorf("still on trial: %+v", got)
	}
}

func TestBack(t *testing.T) {
	file := newFile(t, "new")
	begin(t, file)
	kept, err := restoreConfirmed(file)
	if err != nil || kept != file+".rejected" {
		t.Fatalf("%q, %v", kept, err)
	}
	if diff := cmp.Diff(map[string]string{"ipvsd.toml": "old", "ipvsd.toml.rejected": "new"}, files(t, file)); diff != "" {
		t.Error(diff)
	}
	info, err := os.Stat(file)
	if err != nil || info.Mode().Perm() != 0o640 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
}

// The copies of a file that its group may write have that mode, too.
func TestGroupWritable(t *testing.T) {
	file := newFile(t, "new")
	if err := os.Chmod(file, 0o664); err != nil {
		t.Fatal(err)
	}
	begin(t, file)
	if running(t, file) == nil {
		t.Error("not on trial")
	}
	if err := os.Chmod(file+".confirmed", 0o666); err != nil {
		t.Fatal(err)
	}
	if _, err := restoreConfirmed(file); err == nil {
		t.Error("a file that everybody can write was restored")
	}
}

// A link that points to the file goes on pointing to it.
func TestLink(t *testing.T) {
	file := newFile(t, "new")
	link := filepath.Join(t.TempDir(), "link.toml")
	if err := os.Symlink(file, link); err != nil {
		t.Fatal(err)
	}
	begin(t, link)
	if running(t, file) == nil {
		t.Error("the trial isn't the file's")
	}
	if _, err := restoreConfirmed(link); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(file); err != nil || string(b) != "old" {
		t.Errorf("%q, %v", b, err)
	}
	if info, err := os.Lstat(link); err != nil || info.Mode()&fs.ModeSymlink == 0 {
		t.Errorf("%v, %v", info, err)
	}
}

// A crash in Back after the old file is in its place leaves no trial.
func TestBackCutShort(t *testing.T) {
	file := newFile(t, "new")
	begin(t, file)
	if err := os.Rename(file+".confirmed", file); err != nil {
		t.Fatal(err)
	}
	if got := running(t, file); got != nil {
		t.Errorf("on trial: %+v", got)
	}
	if _, err := os.Stat(file + ".trial"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the note stays: %v", err)
	}
}

func TestUnreadableNote(t *testing.T) {
	file := newFile(t, "new")
	begin(t, file)
	if err := os.WriteFile(file+".trial", []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := currentTrial(file); err == nil || got != nil {
		t.Errorf("%+v, %v", got, err)
	}
}

// Other users may be able to create files beside the file. A named pipe there
// must not stop the director at its start.
func TestNamedPipe(t *testing.T) {
	for _, suffix := range []string{".trial", ".confirmed"} {
		file := newFile(t, "new")
		begin(t, file)
		if err := errors.Join(os.Remove(file+suffix), unix.Mkfifo(file+suffix, 0o666)); err != nil {
			t.Fatal(err)
		}
		if got, err := currentTrial(file); err == nil || got != nil {
			t.Errorf("%s: on trial: %+v, %v", suffix, got, err)
		}
	}
}

// A trial that another user made up does not put that user's file in the place
// of the director's.
func TestFilesOfAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to give files to another user")
	}
	const nobody = 65534
	for _, suffix := range []string{".trial", ".confirmed"} {
		file := newFile(t, "new")
		begin(t, file)
		if err := os.Chown(file+suffix, nobody, nobody); err != nil {
			t.Fatal(err)
		}
		if got, err := currentTrial(file); err == nil || got != nil {
			t.Errorf("%s: on trial: %+v, %v", suffix, got, err)
		}
		if suffix == ".confirmed" {
			if _, err := restoreConfirmed(file); err == nil {
				t.Error("another user's file is in the place of the director's")
			}
		}
		if b, err := os.ReadFile(file); err != nil || string(b) != "new" {
			t.Errorf("%s: the file holds %q, %v", suffix, b, err)
		}
		if err := os.Chown(file, nobody, nobody); err != nil {
			t.Fatal(err)
		}
		if running(t, file) == nil {
			t.Errorf("%s: a trial by the file's owner doesn't count", suffix)
		}
	}
}

// A director owns neither a sticky directory nor a file that root
// wrote there, and may write beside it. A trial that couldn't be taken back
// doesn't begin; once the file is the director's, it can be.
func TestOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const nobody = 65534
	file := newFile(t, "new")
	dir := filepath.Dir(file)
	for parent := dir; parent != os.TempDir() && parent != "/"; parent = filepath.Dir(parent) {
		if err := os.Chmod(parent, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	begin := func() error { return startTrial(file, []byte("old"), trial{}) }
	t.Setenv("STATE_DIRECTORY", dir)
	as(t, nobody, begin, "needs write access to its directory")
	if err := errors.Join(os.Chmod(dir, 0o775|fs.ModeSticky), os.Chown(dir, 0, nobody)); err != nil {
		t.Fatal(err)
	}
	as(t, nobody, begin, "chown ipvsd:ipvsd "+file)
	as(t, nobody, begin, "the director can't replace the file")
	if diff := cmp.Diff(map[string]string{"ipvsd.toml": "new"}, files(t, file)); diff != "" {
		t.Error(diff)
	}
	if err := os.Chown(file, nobody, nobody); err != nil {
		t.Fatal(err)
	}
	as(t, nobody, func() error {
		if err := begin(); err != nil {
			return err
		}
		_, err := restoreConfirmed(file)
		return err
	}, "")
	if diff := cmp.Diff(map[string]string{"ipvsd.toml": "old", "ipvsd.toml.rejected": "new"}, files(t, file)); diff != "" {
		t.Error(diff)
	}
}

// In a directory of root, as with the package, the trial is kept in the state directory and the file is overwritten.
func TestDirectoryOfRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const nobody = 65534
	file, state := newFile(t, "new and longer"), t.TempDir()
	t.Setenv("STATE_DIRECTORY", state)
	dir := filepath.Dir(file)
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755), os.Chown(state, nobody, nobody)); err != nil {
		t.Fatal(err)
	}
	begin := func() error { return startTrial(file, []byte("old"), trial{}) }
	as(t, nobody, begin, "chown ipvsd:ipvsd "+file)
	if err := errors.Join(os.Chown(file, nobody, 0), os.Chmod(file, 0o440)); err != nil {
		t.Fatal(err)
	}
	as(t, nobody, begin, "")
	var kept string
	as(t, nobody, func() (err error) { kept, err = restoreConfirmed(file); return err }, "")
	if diff := cmp.Diff(map[string]string{"ipvsd.toml": "old"}, files(t, file)); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff(map[string]string{filepath.Base(kept): "new and longer"}, files(t, state+"/x")); diff != "" {
		t.Error(diff)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o440 {
		t.Errorf("%v, %v", info, err)
	}
}

// as calls do on a thread of its own that is another user's and ends with it.
func as(t *testing.T, id uintptr, do func() error, want string) {
	t.Helper()
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so that the thread isn't used again
		for _, call := range []uintptr{unix.SYS_SETRESGID, unix.SYS_SETRESUID} {
			if _, _, errno := unix.RawSyscall(call, id, id, id); errno != 0 { // package syscall's are for all threads
				done <- errno
				return
			}
		}
		done <- do()
	}()
	err := <-done
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%v, want %q", err, want)
	}
}

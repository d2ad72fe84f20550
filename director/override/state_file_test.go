package override

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/state"
	"github.com/ipvsd/ipvsd/director/table"
)

func fullBook() Set {
	m := NewOverride(Key{Service: web, Real: node}, Version{7, "lb1"}, Drain, time.Unix(2_000_000_000, 0), "root", "kernel update")
	b, _ := Set{}.Merge([]Override{
		m,
		mark(machine(other), 8, "lb2", Disable), mark(Key{Real: other}, 9, "lb1", Enable),
		done(table.Pair{Service: web, Real: node}, 7, "lb1"),
	})
	b, _ = b.SetConfigured(everything)
	b, _ = b.SetConfigured(func(k Key) bool { return !k.AllPorts })
	return b
}

// The file of the first version stays readable, whatever the fields are called in the code.
func TestFileOfFirstVersion(t *testing.T) {
	text, err := os.ReadFile("testdata/intents-0.1.0.json")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, string(state.Overrides)), text, 0o600); err != nil {
		t.Fatal(err)
	}
	want := fullBook()
	want.ended[machine(other)] = ending{Version: Version{8, "lb2"}} // that version didn't store After
	if got, err := Read(dir); err != nil || !got.Equal(want) {
		t.Errorf("read %v\n%+v\nwant\n%+v", err, got, want)
	}
}

func TestFile(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "state")
	if b, err := Read(dir); err != nil || b.Len() != 0 {
		t.Fatalf("no file: %d marks, %v", b.Len(), err)
	}
	want := fullBook()
	for range 2 {
		if err := want.Write(dir); err != nil {
			t.Fatal(err)
		}
	}
	info, err := os.Stat(filepath.Join(dir, string(state.Overrides)))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v; want 0600", info.Mode(), err)
	}
	got, err := Read(dir)
	if err != nil || !got.Equal(want) {
		t.Errorf("read back: %v\n%+v\nwant\n%+v", err, got, want)
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("files: %v", files)
	}
}

// TestBrokenFile: a copy is kept, the start goes on, and a Peek doesn't change
// anything.
func TestBrokenFile(t *testing.T) {
	for _, text := range []string{"", "{", "\x00\x00\x00", `{"version": 0}`, `{"version":1,"records":{}}`} {
		dir := t.TempDir()
		path := filepath.Join(dir, string(state.Overrides))
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadOnly(dir); err == nil {
			t.Errorf("%q: Peek finds nothing wrong", text)
		}
		b, err := Read(dir)
		if err == nil || !strings.Contains(err.Error(), string(state.Overrides)+".broken-") || b.Len() != 0 {
			t.Errorf("%q: %v", text, err)
		}
		aside, _ := filepath.Glob(path + ".broken-*")
		if len(aside) != 1 {
			t.Errorf("%q: copies: %v", text, aside)
		}
		if _, err := Read(dir); err != nil {
			t.Errorf("%q: the second start: %v", text, err)
		}
	}
}

// TestFileOfLaterVersion: after a downgrade the requests that this version
// understands still hold, and the file with the others is kept.
func TestFileOfLaterVersion(t *testing.T) {
	want := fullBook()
	text, err := want.encode()
	if err != nil {
		t.Fatal(err)
	}
	const unknown = `{"real": "192.0.2.9:80", "wish": "pause", "version": {"time": 9, "director": "lb1"}}`
	for name, later := range map[string]string{
		"an unknown request": strings.Replace(string(text), `"records": [`, `"records": [`+unknown+`,`, 1),
		"an unknown key":     strings.Replace(string(text), `"seen": [`, `"seen": ["everything",`, 1),
		"a higher version":   strings.Replace(string(text), `"version": 1,`, `"version": 2, "more": true,`, 1),
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, string(state.Overrides))
		if err := os.WriteFile(path, []byte(later), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := ReadOnly(dir); err != nil || !got.Equal(want) {
			t.Errorf("%s: Peek finds %d records, %v; want %d", name, got.Len(), err, want.Len())
		}
		got, err := Read(dir)
		if err == nil || !got.Equal(want) {
			t.Errorf("%s: %d records, %v; want %d and where the copy is", name, got.Len(), err, want.Len())
		}
		copies, _ := filepath.Glob(path + ".broken-*")
		if len(copies) != 1 {
			t.Fatalf("%s: copies: %v", name, copies)
		}
		if b, err := os.ReadFile(copies[0]); err != nil || string(b) != later {
			t.Errorf("%s: the copy is not the old file: %v", name, err)
		}
		if again, err := Read(dir); err != nil || !again.Equal(want) {
			t.Errorf("%s: the second start: %d records, %v", name, again.Len(), err)
		}
	}
}

func TestUnreadableDir(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(dir); err == nil {
		t.Error("a file for a directory is read")
	}
	if err := fullBook().Write(dir); err == nil {
		t.Error("a file for a directory is written into")
	}
	if err := fullBook().Write(""); err != nil {
		t.Errorf("no directory: %v", err)
	}
}

func FuzzFile(f *testing.F) {
	text, err := fullBook().encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(text)
	f.Add([]byte(`{"version":1,"records":[],"seen":[{"Real":"10.0.0.1:80"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		b, _, err := decode(text)
		if err != nil {
			return
		}
		again, err := b.encode()
		if err != nil {
			t.Fatal(err)
		}
		c, skipped, err := decode(again)
		if err != nil || skipped > 0 || !c.Equal(b) {
			t.Errorf("%v\n%+v\nthen\n%+v", err, b, c)
		}
	})
}

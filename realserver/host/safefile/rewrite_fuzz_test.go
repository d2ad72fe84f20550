package safefile

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

// FuzzRewriteNote: a note leaves a file as it is or gives it the whole new content, and a second start changes nothing.
// The test puts its own path into each note, so that no other file is ever named.
func FuzzRewriteNote(f *testing.F) {
	note, _ := json.Marshal(rewrite{Old: []byte("old text"), New: []byte("new"), Mode: 0o640})
	for _, content := range []string{"new text", "old text", "edited", "new\n\n\n\n\n"} {
		f.Add(note, []byte(content))
	}
	f.Add([]byte(`{"Old": "YQ`), []byte("a"))
	f.Fuzz(func(t *testing.T, note, before []byte) {
		dir := t.TempDir()
		t.Setenv("STATE_DIRECTORY", dir)
		path := filepath.Join(dir, "ipvsd.toml")
		var r rewrite
		if json.Unmarshal(note, &r) == nil {
			r.Path, r.Mode = path, r.Mode|0o400
			note, _ = json.Marshal(r)
		}
		for name, data := range map[string][]byte{path: before, path + rewriteSuffix: note} {
			if err := os.WriteFile(name, data, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		repaired, _ := FinishRewrites()
		want := before
		if len(repaired) > 0 {
			want = r.New
		}
		again, _ := FinishRewrites()
		if after, err := os.ReadFile(path); err != nil || !bytes.Equal(after, want) || len(again) > 0 {
			t.Errorf("%q became %q, want %q; repaired %q, then %q; %v", before, after, want, repaired, again, err)
		}
		if len(repaired) > 0 && bytes.Equal(before, r.Old) {
			t.Error("a file that was never written to is changed")
		}
	})
}

// FuzzInterruptedRewrite: each content that a write leaves if it ends early is whole, or is recognized.
func FuzzInterruptedRewrite(f *testing.F) {
	f.Add([]byte("a longer text"), []byte("short"), uint(7))
	f.Add([]byte("short"), []byte("a longer text"), uint(7))
	f.Fuzz(func(t *testing.T, old, text []byte, written uint) {
		padded := append(bytes.Clone(text), bytes.Repeat([]byte("\n"), max(len(old)-len(text), 0))...)
		n := int(written % uint(len(padded)+1))
		now := append(padded[:n:n], old[min(n, len(old)):]...)
		whole := bytes.Equal(now, old) || bytes.Equal(now, text)
		if (rewrite{Old: old, New: text}).interruptedAt(now) == whole {
			t.Errorf("from %q to %q: %q is whole: %t", old, text, now, whole)
		}
	})
}

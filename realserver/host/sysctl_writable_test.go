package host

import (
	"errors"
	"io/fs"
	"os"
	"testing"
)

func TestCheckWritable(t *testing.T) {
	root, key := t.TempDir(), Sysctl("key")
	if err := key.CheckWritable(root); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("want that a missing sysctl doesn't exist, got %v", err)
	}
	if err := os.WriteFile(key.Path(root), []byte("1\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := key.CheckWritable(root); err != nil {
		t.Errorf("want a writable sysctl, got %v", err)
	}
	if got, _ := key.Get(root); got != "1" {
		t.Errorf("want the value 1 as before, got %q", got)
	}
}

package reload

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestKeepReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ipvsd.toml")
	files := []string{path}
	for n := 1; n <= maxReplaced; n++ {
		files = append(files, fmt.Sprint(path, replacedSuffix, n))
	}
	for _, file := range files {
		if err := os.WriteFile(file, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	kept, err := keepReplaced(path, []byte("secret"))
	if err != nil {
		t.Fatal(err)
	}
	if want := path + ".replaced.101"; kept != want {
		t.Errorf("the copy is %s, want %s", kept, want)
	}
	info, err := os.Stat(kept)
	if err != nil {
		t.Fatal(err)
	}
	if got := info.Mode().Perm(); got != 0o600 {
		t.Errorf("the copy has mode %o, want 600", got)
	}
	numbers, _ := replacedNumbers(path)
	if got := slices.Min(numbers); got != 2 {
		t.Errorf("the oldest copy is number %d, want 2", got)
	}
}

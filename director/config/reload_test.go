package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// TestReloadReadsFiles: a reload notices files that have changed although the text that
// names them has not, and included files that come and go.
func TestReloadReadsFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	virtual := func(n int, check string) string {
		return fmt.Sprintf("[[virtual]]\naddress = \"192.0.2.%d:80\"\ncheck = { %s }\nreal = [{ address = \"192.0.2.100\" }]\n", n, check)
	}
	main := filepath.Join(dir, "main")
	write("main", "include = [\"*.toml\"]\n"+virtual(1, `type = "http"`))
	write("b.toml", virtual(2, fmt.Sprintf("type = \"external\", command = %q", filepath.Join(dir, "check"))))
	write("check", "#!/bin/sh\n")
	before, _, err := Load(main)
	if err != nil {
		t.Fatal(err)
	}
	same := func() {
		t.Helper()
		want, _, wantErr := Load(main)
		got, _, err := Reload(main, before)
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(err, wantErr) {
			t.Errorf("Reload: %+v, %v; Load: %+v, %v", got, err, want, wantErr)
		}
	}
	same()
	write("a.toml", virtual(3, `type = "http"`))
	same()
	write("b.toml", "# comment\n"+virtual(2, `type = "http"`))
	same()
	write("b.toml", virtual(2, fmt.Sprintf("type = \"external\", command = %q", filepath.Join(dir, "check"))))
	if err := os.Remove(filepath.Join(dir, "check")); err != nil {
		t.Fatal(err)
	}
	same()
	if _, _, err := Reload(main, before); err == nil || !strings.Contains(err.Error(), "b.toml:3: command: no file") {
		t.Errorf("error %v, want one for the missing program", err)
	}
	before, _, _ = Load(main) // a director starts without the program
	same()
	write("check", "#!/bin/sh\n")
	same()
}

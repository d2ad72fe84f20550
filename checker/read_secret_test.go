package checker

import (
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
	"unicode/utf16"
)

// saved writes text as several editors do, and returns the files.
func saved(t *testing.T, text string) (files []string) {
	t.Helper()
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeff"+crlf)))
	for name, content := range map[string]string{
		"clean": text, "bom": "\ufeff" + text, "crlf": crlf, "cr": strings.ReplaceAll(text, "\n", "\r"),
		"blank lines": "\n" + text + "\n \n\u00a0\n", "utf-16": string(wide),
	} {
		files = append(files, filepath.Join(t.TempDir(), name))
		if err := os.WriteFile(files[len(files)-1], []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func TestFilesAsSaved(t *testing.T) {
	for _, file := range saved(t, "s3 crät\n") {
		if got, err := ReadSecret(file); got != "s3 crät" {
			t.Errorf("%s: %q, %v", file, got, err)
		}
	}
	for _, line := range []string{"50%\n", "# set by Ansible\n\n50%\n", "up\u00a050 %\n", "“50%”\n"} {
		for _, file := range saved(t, line) {
			if r := Once(t.Context(), Spec{Type: File, File: file}, nil, io.Discard); !r.OK || r.Percent != 50 {
				t.Errorf("%q in %s: %+v", line, file, r)
			}
		}
	}
	for _, line := range []string{"down\n", "drian 50%\n"} {
		for _, file := range saved(t, line) {
			if r := Once(t.Context(), Spec{Type: File, File: file}, nil, io.Discard); r.OK || r.Void {
				t.Errorf("%q in %s: %+v", line, file, r)
			}
		}
	}
	cert, key := pairFiles(t, newAuthority(t).sign(t, time.Now().Add(time.Hour)))
	certText, _ := os.ReadFile(cert)
	keyText, _ := os.ReadFile(key)
	both := string(certText) + string(keyText)
	for _, file := range append(saved(t, both), saved(t, strings.NewReplacer("\n", " \n  ", " ", "\u00a0").Replace(both))...) {
		if got := (Spec{CAFile: file, ClientCert: file, ClientKey: file}).ValidateFiles(); len(got) > 0 {
			t.Errorf("%s: %v", file, got)
		}
	}
}

func TestFilesWithoutEnd(t *testing.T) {
	fifo, huge := filepath.Join(t.TempDir(), "fifo"), saved(t, "")[0]
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(huge, 500<<20); err != nil {
		t.Fatal(err)
	}
	for _, file := range []string{fifo, huge, "/dev/zero"} {
		if got := (Spec{CAFile: file, ClientCert: file, ClientKey: file, PasswordFile: file, SecretFile: file}).ValidateFiles(); len(got) != 4 {
			t.Errorf("%s: %v", file, got)
		}
		if r := Once(t.Context(), Spec{Type: File, File: file}, nil, io.Discard); !r.Void {
			t.Errorf("%s: %+v", file, r)
		}
	}
}

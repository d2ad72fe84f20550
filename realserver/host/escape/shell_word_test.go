package escape

import (
	"os/exec"
	"testing"
)

// The import of keepalived's MISC_CHECK uses ShellWord, so its result is a part of the configuration's fingerprint.
func TestShellWord(t *testing.T) {
	for text, want := range map[string]string{
		"root@lb-1:/a_b.c=5%,+6": "root@lb-1:/a_b.c=5%,+6",
		"":                       "''",
		"it's":                   `'it'\''s'`,
		"a b":                    "'a b'",
		"a\n":                    "'a\n'",
		"~":                      "'~'",
		"$HOME":                  "'$HOME'",
		"{a,b}":                  "'{a,b}'",
		"[fd00::1]:80":           "'[fd00::1]:80'",
	} {
		got := ShellWord(text)
		if got != want {
			t.Errorf("%q: want %s, got %s", text, want, got)
			continue
		}
		if read, err := exec.Command("sh", "-c", "printf %s "+got).Output(); string(read) != text {
			t.Errorf("the shell reads %s as %q, error %v", got, read, err)
		}
	}
}

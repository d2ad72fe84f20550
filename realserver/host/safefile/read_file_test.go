package safefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// inNewFolder runs a shell script in a new working directory that has the file f.
func inNewFolder(t *testing.T, script string) {
	t.Helper()
	t.Chdir(t.TempDir())
	if out, err := exec.Command("sh", "-ec", "umask 022; chmod 755 .; printf text >f; "+script).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func TestReadFile(t *testing.T) {
	for _, c := range []struct {
		script, path string
		options      ReadOptions
		want         string
		err          error
	}{
		{"", "f", ReadOptions{Limit: 4}, "text", nil},
		{"", "f", ReadOptions{Limit: 3}, "", ErrTooLarge},
		{"", "f", ReadOptions{Limit: 3, Head: true}, "tex", nil},
		{"", "/proc/self/status", ReadOptions{Limit: 3}, "", ErrTooLarge},
		{"", "missing", ReadOptions{}, "", fs.ErrNotExist},
		{"", "", ReadOptions{}, "", fs.ErrNotExist},
		{"ln -s f l", "l", ReadOptions{Limit: 4}, "text", nil},
		{"ln -s f l", "l", ReadOptions{Limit: 4, NoLink: true}, "", ErrNotRegular},
		{"mkdir -p a/b; mv f a; ln -s a/b l", "l/../f", ReadOptions{Limit: 4, NoLink: true}, "text", nil},
		{"mkfifo p", "p", ReadOptions{}, "", ErrNotRegular},
		{"mkfifo -m 666 p", "p", ReadOptions{Pipe: true}, "", ErrNotRegular},
		{"mkfifo p; timeout 60 cp f p >/dev/null 2>&1 &", "p", ReadOptions{Limit: 4, Pipe: true}, "text", nil},
		{"", "/dev/zero", ReadOptions{}, "", ErrNotRegular},
		{"", "/dev/null", ReadOptions{Pipe: true}, "", nil},
		{"", ".", ReadOptions{Pipe: true}, "", ErrNotRegular},
		{"chmod 666 f", "f", ReadOptions{Limit: 4, Trusted: &Writers{{Kind: User, ID: os.Geteuid()}}}, "", ErrUntrusted},
	} {
		t.Run(c.script+" "+c.path, func(t *testing.T) {
			inNewFolder(t, c.script)
			if f, err := ReadFile(c.path, c.options); string(f.Data) != c.want || !errors.Is(err, c.err) {
				t.Errorf("%q, %v; want %q, %v", f.Data, err, c.want, c.err)
			}
		})
	}
}

func TestReadFileFromOpenPipe(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	fmt.Fprint(w, "text")
	w.Close()
	path := fmt.Sprint("/dev/fd/", r.Fd())
	if _, err := ReadFile(path, ReadOptions{Limit: 4}); !errors.Is(err, ErrNotRegular) {
		t.Errorf("without Pipe: %v", err)
	}
	if f, err := ReadFile(path, ReadOptions{Limit: 4, Pipe: true}); string(f.Data) != "text" {
		t.Errorf("%q, %v", f.Data, err)
	}
}

func TestWriters(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to other users")
	}
	const inD = "mkdir d; mv f d; "
	for _, c := range []struct{ script, path, want string }{
		{"", "f", ""},
		{"chown 4001 f", "f", "f belongs to the user 4001"},
		{"chgrp 4002 f", "f", ""},
		{"chgrp 4002 f; chmod 664 f", "f", "the group 4002 can write f"},
		{"chmod 664 f", "f", ""},
		{"chmod 646 f", "f", "other users can write f"},
		{inD + "chown 4001 d", "d/f", "d belongs to the user 4001"},
		{inD + "chmod 777 d", "d/f", "other users can write d"},
		{inD + "chmod 1777 d", "d/f", ""},
		{inD + "chmod 1777 d", "d/missing", "other users can write d"},
		{inD + "chmod 1777 d; ln d/f d/hard", "d/hard", "other users can write d"},
		{inD + "chmod 1777 d; ln -s f d/l; chown -h 4001 d/l", "d/l", "d/l belongs to the user 4001"},
		{inD + "chown 4001 d; ln -s d/f l", "l", "d belongs to the user 4001"},
		{"mkdir d; chown 4001 d; ln -s ../f d/l; chown 4003 f", "d/l", "d belongs to the user 4001, f belongs to the user 4003"},
		{"ln -s l l", "l", ""},
	} {
		t.Run(c.script+" "+c.path, func(t *testing.T) {
			inNewFolder(t, c.script)
			var got []string
			for _, w := range WritersOf(c.path) {
				got = append(got, w.String())
			}
			if strings.Join(got, ", ") != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
			if f, _ := ReadFile(c.path, ReadOptions{Limit: 4}); len(f.Writers.Except(WritersOf(c.path))) > 0 || len(f.Writers) < len(got) {
				t.Errorf("ReadFile: %v, want %q", f.Writers, got)
			}
		})
	}
}

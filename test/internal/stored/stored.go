// Package stored keeps the files that a release wrote in a suite's testdata, so that later tests needn't build that release.
// Use it in the lab. The script test/releases/store makes the tests write their archives.
//
// An archive is text, and keeps what git would lose. Its first line has the time and the kernel's boot ID. Each file follows
// as a line "-- MODE PATH --", its content or the target of its link, and a newline. MODE is st_mode in octal.
package stored

import (
	"cmp"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Writing is the flag -store.
var Writing = flag.Bool("store", false, "run the releases and store their files; see test/releases/store")

var fileLine = regexp.MustCompile(`\n-- ([0-7]+) (\S+) --\n`)

// Save writes the archive with this name in testdata. It gets these files and folders below root.
func Save(t *testing.T, name, root string, paths ...string) {
	t.Helper()
	text := time.Now().UTC().Format(time.RFC3339Nano) + " " + bootID(t)
	add := func(file string, _ fs.DirEntry, err error) error {
		var stat unix.Stat_t
		if err := cmp.Or(err, unix.Lstat(file, &stat)); err != nil {
			return err
		}
		content, err := read(file, stat.Mode)
		text += fmt.Sprintf("\n-- %o %s --\n%s", stat.Mode, strings.TrimPrefix(file, root+"/"), content)
		return err
	}
	for _, path := range paths {
		must(t, filepath.WalkDir(filepath.Join(root, path), add))
	}

	// The lab discards what is written to its own view of testdata.
	testdata, err := filepath.Abs("testdata")
	must(t, err)
	outside := t.TempDir()
	must(t, unix.Mount("none", outside, "hostfs", 0, testdata))
	defer func() { must(t, unix.Unmount(outside, 0)) }()
	archive := filepath.Join(outside, name)
	must(t, os.MkdirAll(filepath.Dir(archive), 0o755))
	must(t, os.WriteFile(archive, []byte(text+"\n"), 0o644))
}

func read(file string, mode uint32) (string, error) {
	switch mode & unix.S_IFMT {
	case unix.S_IFDIR:
		return "", nil
	case unix.S_IFLNK:
		return os.Readlink(file)
	}
	content, err := os.ReadFile(file)
	return string(content), err
}

// Restore unpacks an archive below root, and returns the time at which it was saved. The files get this kernel's boot ID in
// place of the stored one, as if the machine had not rebooted since.
func Restore(t *testing.T, name, root string) time.Time {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatalf("%v; run test/releases/store, and commit its files", err)
	}
	text := strings.TrimSuffix(string(data), "\n")
	contents := fileLine.Split(text, -1)
	when, boot, _ := strings.Cut(contents[0], " ")
	saved, err := time.Parse(time.RFC3339Nano, when)
	must(t, err)
	for i, line := range fileLine.FindAllStringSubmatch(text, -1) {
		mode, err := strconv.ParseUint(line[1], 8, 32)
		must(t, err)
		file := filepath.Join(root, line[2])
		must(t, os.MkdirAll(filepath.Dir(file), 0o755))
		must(t, write(file, uint32(mode), strings.ReplaceAll(contents[i+1], boot, bootID(t))))
	}
	return saved
}

func write(file string, mode uint32, content string) error {
	switch mode & unix.S_IFMT {
	case unix.S_IFDIR:
		return cmp.Or(os.MkdirAll(file, 0o700), unix.Chmod(file, mode))
	case unix.S_IFLNK:
		return os.Symlink(content, file)
	}
	return cmp.Or(os.WriteFile(file, []byte(content), 0o600), unix.Chmod(file, mode))
}

func bootID(t *testing.T) string {
	t.Helper()
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	must(t, err)
	return strings.TrimSpace(string(id))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

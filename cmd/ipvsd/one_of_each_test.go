package main

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// singleJobs are jobs whose copies have differed. Each is known by a piece of code that only its file may have.
var singleJobs = []struct{ code, file, use string }{
	{"netlink.NeighList(", "realserver/host/neighbors.go", "host.Neighbors"},
	{"`'\\''`", "realserver/host/escape/shell_word.go", "escape.ShellWord"},
	{"unix.ST_RDONLY", "realserver/host/sysctl.go", "Sysctl.CheckWritable"},
}

func TestOneOfEach(t *testing.T) {
	tree := os.DirFS("../..")
	found := map[string][]string{} // the files, by code
	for _, folder := range []string{"checker", "cluster", "cmd", "director", "realserver"} {
		err := fs.WalkDir(tree, folder, func(name string, _ fs.DirEntry, err error) error {
			if !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(tree, name)
			for _, job := range singleJobs {
				if strings.Contains(string(source), job.code) {
					found[job.code] = append(found[job.code], name)
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, job := range singleJobs {
		if got := found[job.code]; !slices.Equal(got, []string{job.file}) {
			t.Errorf("want %s only in %s, got %v; use %s", job.code, job.file, got, job.use)
		}
	}
}

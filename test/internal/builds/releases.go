package builds

import (
	_ "embed"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// releases has the version and the commit of each release on a line, the oldest first.
// The scripts in test/releases read the file, too.
//
//go:embed releases.txt
var releases string

// Tests build only this many of the last releases, unless the environment has allVar=1.
const (
	recent = 2
	allVar = "IPVSD_ALL_RELEASES"
)

// list returns the versions and the commits of a release, such as "0.3", and of all later ones.
// It panics if releases.txt lacks the release or has a malformed line.
func list(first string) (versions, commits []string) {
	for line := range strings.Lines(strings.TrimSpace(releases)) {
		fields := strings.Fields(line)
		if len(fields) != 2 {
			panic("builds: want a version and a commit in this line of releases.txt: " + line)
		}
		if fields[0] == first || len(commits) > 0 {
			versions = append(versions, fields[0])
			commits = append(commits, fields[1])
		}
	}
	if len(commits) == 0 {
		panic("builds: releases.txt has no release " + first)
	}
	return versions, commits
}

// Versions returns the version of a release and those of all later ones, whether tests may build them or not.
func Versions(first string) []string {
	versions, _ := list(first)
	return versions
}

// Commit returns the commit of a release, such as "0.5".
func Commit(version string) string {
	_, commits := list(version)
	return commits[0]
}

// Since returns the commits of the releases that tests may build, from the release first on.
func Since(first string) []string {
	_, commits := list(first)
	if os.Getenv(allVar) == "1" {
		return commits
	}
	return commits[max(0, len(commits)-recent):]
}

// Need skips a test if tests may not build the release. It says so even without -v.
func Need(t *testing.T, version string) {
	t.Helper()
	if !slices.Contains(Since(version), Commit(version)) {
		why := "it needs release " + version + "; make test-all-releases runs it"
		fmt.Printf("%s is left out: %s\n", t.Name(), why)
		t.Skip(why)
	}
}

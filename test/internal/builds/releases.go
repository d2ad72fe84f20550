package builds

import (
	_ "embed"
	"strings"
)

// releases has the version and the commit of each release on a line, the oldest first.
// The scripts in test/releases read the file, too.
//
//go:embed releases.txt
var releases string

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

// Versions returns the version of a release and those of all later ones.
func Versions(first string) []string {
	versions, _ := list(first)
	return versions
}

// Commit returns the commit of a release, such as "0.5".
func Commit(version string) string {
	_, commits := list(version)
	return commits[0]
}

// Previous returns the commit of the last release, the only one that tests build.
func Previous() string {
	_, commits := list("0.1")
	return commits[len(commits)-1]
}

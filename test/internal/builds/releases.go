package builds

import (
	_ "embed"
	"strings"
)

// releases has the version and the commit of each release on a line, the oldest first.
// The script test/releases/exported-names reads the file, too.
//
//go:embed releases.txt
var releases string

// Since returns the commits of a release, such as "0.3", and of all later ones.
// It panics if releases.txt lacks the release or has a malformed line.
func Since(version string) []string {
	var commits []string
	for line := range strings.Lines(strings.TrimSpace(releases)) {
		fields := strings.Fields(line)
		if len(fields) != 2 {
			panic("builds: want a version and a commit in this line of releases.txt: " + line)
		}
		if fields[0] == version || len(commits) > 0 {
			commits = append(commits, fields[1])
		}
	}
	if len(commits) == 0 {
		panic("builds: releases.txt has no release " + version)
	}
	return commits
}

// Commit returns the commit of a release, such as "0.5".
func Commit(version string) string { return Since(version)[0] }

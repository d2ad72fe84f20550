// Package releases tests the promises to those who upgrade: the exported Go names stay (the script exported-names), and
// what a release stored opens whole. It builds the last two releases from their commits, so it needs the git history.
// For all releases, testdata has the names and the files that they wrote; the script store adds those of a new one.
// make test-all-releases builds all of them.
package releases

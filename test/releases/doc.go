// Package releases tests the promises to those who upgrade: the exported Go names stay (the script exported-names), and
// what a release stored opens whole. It builds the releases from their commits, so it needs the git history.
package releases

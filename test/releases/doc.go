// Package releases tests the promises to those who upgrade: the previous release runs beside this tree, and the files
// of every release still open.
package releases

package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// LosesIncludeOf returns an error if c leaves out a file that running includes, although nobody has deleted that file or
// removed its pattern. A new owner or a missing mount would otherwise remove virtual services.
func (c *Config) LosesIncludeOf(running *Config) error {
	for _, old := range running.includedTexts {
		isIncluded := slices.ContainsFunc(c.includedTexts, func(f fileText) bool { return f.Path == old.Path })
		if !isIncluded && c.stillWants(old.Path) {
			return fmt.Errorf("include: %s is in use, and would be left out as the warning says; "+
				"repair that, or delete the file, or remove its pattern from include", old.Path)
		}
	}
	return nil
}

// stillWants reports whether a pattern matches a file, and the file exists or has vanished with the directory that the pattern names.
func (c *Config) stillWants(file string) bool {
	return slices.ContainsFunc(c.Include, func(pattern string) bool {
		pattern = includePath(c.File, pattern)
		matches, _ := filepath.Match(pattern, file) // loading has refused a wrong pattern
		lostDirectory := filepath.Dir(pattern) == filepath.Dir(file) && isGone(filepath.Dir(file))
		return matches && (!isGone(file) || lostDirectory)
	})
}

func isGone(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

package reload

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The copies of the files that `ipvsd apply --all` has replaced are numbered, so that a second command doesn't
// overwrite what the first one has kept.
const (
	replacedSuffix = ".replaced."
	maxReplaced    = 100
)

// keepReplaced stores a former text of path, and returns the name of the copy.
func keepReplaced(path string, text []byte) (string, error) {
	numbers, err := replacedNumbers(path)
	if err != nil {
		return "", err
	}
	next := 1
	if len(numbers) > 0 {
		next = slices.Max(numbers) + 1
	}
	suffix := func(n int) string { return replacedSuffix + strconv.Itoa(n) }
	if err := write(path, suffix(next), text); err != nil {
		return "", err
	}
	if len(numbers) >= maxReplaced {
		_ = os.Remove(side(path, suffix(slices.Min(numbers)))) // one copy too many does no harm
	}
	return side(path, suffix(next)), nil
}

// replacedNumbers returns the numbers of the copies that exist.
func replacedNumbers(path string) (numbers []int, _ error) {
	prefix := side(path, replacedSuffix)
	entries, err := os.ReadDir(filepath.Dir(prefix))
	for _, entry := range entries {
		rest, isCopy := strings.CutPrefix(entry.Name(), filepath.Base(prefix))
		if n, err := strconv.Atoi(rest); isCopy && err == nil {
			numbers = append(numbers, n)
		}
	}
	return numbers, err
}

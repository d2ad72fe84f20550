package scenario

import (
	"regexp"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// ShellBlock returns the commands of a page whose block has this name.
func ShellBlock(t *testing.T, page, name string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)```[a-z]+ name=" + name + "\n(.*?)```").FindStringSubmatch(farm.ReadFile(t, "../../../"+page))
	if block == nil {
		t.Fatalf("%s has no block %s", page, name)
	}
	return block[1]
}

package gen

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/status"
)

func TestEachProblemIsDescribed(t *testing.T) {
	kinds := slices.Clone(status.ProblemKinds)
	if _, err := Problems(kinds); err != nil {
		t.Fatal(err)
	}
	kinds[0] = status.ProblemKind{Code: "brand_new"}
	kinds[1].Text += " %s"
	_, err := Problems(kinds)
	for _, want := range []string{"describe the problem brand_new", "doesn't fit its text", "there is no problem"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
}

// TestExamplesOfProblems fails if an example has words that the program no longer has.
func TestExamplesOfProblems(t *testing.T) {
	source := programSource(t)
	separator := regexp.MustCompile(`\{[^}]*\}|[:;] `)
	for code, d := range problemDescriptions {
		for _, value := range append([]any{d.reason}, d.args...) {
			text, _ := value.(string)
			for _, words := range separator.Split(text, -1) {
				if words = strings.TrimSpace(words); strings.Contains(words, " ") && !strings.Contains(source, words) {
					t.Errorf("the example of %s has %q, which is not in the code", code, words)
				}
			}
		}
	}
}

// programSource returns the Go files of the program, without their tests.
func programSource(t *testing.T) string {
	t.Helper()
	var b strings.Builder
	for _, dir := range []string{"checker", "cluster", "cmd", "director"} {
		err := filepath.WalkDir(filepath.Join("../..", dir), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			data, err := os.ReadFile(path)
			b.Write(data)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return b.String()
}

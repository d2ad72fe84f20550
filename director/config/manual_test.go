package config

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestManualTOML checks the syntax, the names of the settings and the types of their values in each TOML block of the manual.
func TestManualTOML(t *testing.T) {
	total := 0
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		pages, err := filepath.Glob("../../" + pattern)
		if err != nil {
			t.Fatal(err)
		}
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			problems, blocks := checkTOMLBlocks(page, string(text))
			for _, problem := range problems {
				t.Error(problem)
			}
			total += blocks
		}
	}
	if total < 30 {
		t.Errorf("found %d TOML blocks, want at least 30", total)
	}
}

func TestManualTOMLFindsMistakes(t *testing.T) {
	for _, tc := range []struct {
		name, page string
		wantLines  []int
	}{
		{"incomplete table", "```toml\n[[virtual]]\nmin_up = 2\n```", nil},
		{"part of a virtual service", "```toml\n# comment\n[[virtual.check]]\nfall = 2\n```", nil},
		{"other language", "```sh\nipvsd status\n```", nil},
		{"syntax", "Text\n```toml\n[http] listen = \":9117\"\n```", []int{3}},
		{"unknown setting", "```toml host=lb1\n[virtual.check]\nfalls = 2\n```", []int{3}},
		{"no table", "```toml\nmin_up = 2\n```", []int{2}},
		{"wrong type in an indented block", "1. Text\n   ```toml\n   [check]\n   fall = \"often\"\n   ```", []int{4}},
		{"second block", "```toml\n[check]\n```\n```toml\n[chock]\n```", []int{5}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			problems, _ := checkTOMLBlocks("page.md", tc.page)
			var lines []int
			for _, problem := range problems {
				lines = append(lines, problem.Line)
			}
			if !slices.Equal(lines, tc.wantLines) {
				t.Errorf("got %v, want problems in the lines %v", problems, tc.wantLines)
			}
		})
	}
}

var (
	fencedTOML = regexp.MustCompile("(?ms)^ *```toml\\b[^\n]*\n(.*?)^ *```")
	// leadingSubtable matches a block that begins below a list of tables, as [virtual.check] does.
	leadingSubtable = regexp.MustCompile(`^(?:\s|#.*\n)*\[\[?(virtual|pool|group)\.`)
)

// checkTOMLBlocks returns the mistakes in the TOML blocks of a page, and the number of blocks.
// Most blocks are excerpts, so a missing setting is no mistake.
func checkTOMLBlocks(name, page string) (problems []Problem, blocks int) {
	matches := fencedTOML.FindAllStringSubmatchIndex(page, -1)
	for _, match := range matches {
		before, block := page[:match[2]], page[match[2]:match[3]]
		text := strings.Repeat("\n", strings.Count(before, "\n")) + block // keeps the page's line numbers
		if parent := leadingSubtable.FindStringSubmatch(block); parent != nil {
			text = "[[" + parent[1] + "]]" + text
		}
		r := newDiagnostics(name, nil)
		if tree, lines := r.parse([]byte(text), 0); tree != nil {
			r.decode("", reflect.ValueOf(&rawFile{}).Elem(), tree, lines)
		}
		problems = append(problems, r.allErrors()...)
	}
	return problems, len(matches)
}

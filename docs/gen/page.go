// Package gen writes those parts of the pages in docs that come from the code:
// the keys of the file (from director/config's reference.toml), the commands
// and flags (from cobra's tree), the fields of the status (from the Go types and
// their comments). The rest of a page is written by hand. Tests of cmd/ipvsd and
// of the importers call it, as golden files: "make docs" writes the pages, "make
// check" compares them.
//   - configuration.go, reference.go: the keys, from reference.toml; commands.go; metrics.go
//   - problems.go, problem_descriptions.go: the codes of problems, each with its meaning and an example
//   - status.go, source.go: fields of the JSON, from the comments in the code; roff.go: man pages
package gen

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/convert"
)

// Page compares parts of a page with what they should be, or writes them.
func Page(file string, write bool, parts map[string]string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	page := string(data)
	for part, text := range parts {
		if page, err = fill(page, part, text); err != nil {
			return fmt.Errorf("%s: %v", file, err)
		}
	}
	if write {
		return os.WriteFile(file, []byte(page), 0o644)
	}
	if diff := cmp.Diff(string(data), page); diff != "" {
		return errors.New(file + " is out of date; run \"make docs\" (-page +code):\n" + diff)
	}
	return nil
}

// fill replaces the lines between the marks of a part. A mark is a comment in the
// page's language: "<!-- begin keys -->" and "<!-- end keys -->", or `.\" begin keys`.
func fill(page, part, text string) (string, error) {
	const mark = `^(?:<!--|\.\\") %s %s(?: -->)?$`
	lines := regexp.MustCompile(fmt.Sprintf(`(?ms)`+mark+`\n(.*?)`+mark, "begin", part, "end", part)).FindStringSubmatchIndex(page)
	if lines == nil {
		return "", fmt.Errorf("no lines with the marks \"begin %s\" and \"end %s\"", part, part)
	}
	return page[:lines[2]] + strings.Trim(text, "\n") + "\n" + page[lines[3]:], nil
}

// Imported is what an importer made of a guide's example, and what it said, in
// Markdown.
func Imported(r convert.Result) (output, notes string) {
	var b strings.Builder
	for _, n := range r.Notes {
		fmt.Fprintln(&b, n)
	}
	return "```toml\n" + strings.Trim(string(r.TOML()), "\n") + "\n```", "```\n" + b.String() + "```"
}

// Fate is the row of a guide's table for words that nothing is made of.
func Fate(words []string, why string) string {
	return fmt.Sprintf("| `%s` | %s |\n", strings.Join(words, "` `"), why)
}

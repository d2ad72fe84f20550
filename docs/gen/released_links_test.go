package gen

import (
	"os"
	"strings"
	"testing"
)

// TestLinksOfReleases follows the links in the messages and alert rules of earlier releases.
// Operators keep their logs and their copies of the rules after an upgrade.
func TestLinksOfReleases(t *testing.T) {
	list, err := os.ReadFile("testdata/released-links.txt")
	if err != nil {
		t.Fatal(err)
	}
	links := strings.Fields(string(list))
	if len(links) == 0 {
		t.Fatal("the list of released links is empty")
	}
	tree := installed(t)
	pages := make(map[string]*page)
	eachFile(t, tree, "docs", func(name, text string) { pages[name] = readPage(text) })
	for _, to := range links {
		if problem := follow(tree, pages, "docs/README.md", to); problem != "" {
			t.Errorf(`%s: %s; keep the page, and put <a id="old-anchor"></a> above a renamed heading`, to, problem)
		}
	}
}

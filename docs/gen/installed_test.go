package gen

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// installed returns /usr/share/doc/ipvsd as the package has it.
func installed(t *testing.T) fs.FS {
	t.Helper()
	dir := t.TempDir()
	if out, err := exec.Command("../../deploy/debian/install-pages", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return os.DirFS(dir)
}

// eachFile calls visit with the name and the text of each file below a folder, except for test data and npm's files.
func eachFile(t *testing.T, tree fs.FS, folder string, visit func(name, text string)) {
	t.Helper()
	err := fs.WalkDir(tree, folder, func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.Name() == "testdata" || d.Name() == "node_modules" {
			return fs.SkipDir
		}
		if !d.Type().IsRegular() {
			return nil
		}
		data, err := fs.ReadFile(tree, name)
		visit(name, string(data))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestLinksOfInstalledPages(t *testing.T) {
	list, pages := broken(t, installed(t))
	if pages < 10 {
		t.Errorf("only %d pages found", pages)
	}
	for _, problem := range list {
		t.Error(problem)
	}
}

var (
	aPageName = regexp.MustCompile(`(?:"([A-Z][^"\\]+)\\?" in (?:docs/)?)?\b((?:inside/)?[a-z][a-z0-9-]*\.md)\b(#[a-z0-9_-]+)?`)
	aDocFile  = regexp.MustCompile(`/usr/share/doc/ipvsd/(examples/[a-z0-9.-]*[a-z])`)
)

// TestLinksFromPrograms looks for the pages, sections and examples that messages, alerts, units and scripts name.
func TestLinksFromPrograms(t *testing.T) {
	tree := installed(t)
	pages := make(map[string]*page)
	eachFile(t, tree, "docs", func(name, text string) { pages[name] = readPage(text) })
	found := 0
	for _, folder := range []string{"checker", "cluster", "cmd", "deploy", "director", "realserver"} {
		eachFile(t, os.DirFS("../.."), folder, func(name, text string) {
			if strings.HasSuffix(name, "_test.go") {
				return
			}
			for _, to := range namedPages(text) {
				found++
				if problem := follow(tree, pages, "README.md", to); problem != "" {
					t.Errorf("%s: %s: %s", name, to, problem)
				}
			}
		})
	}
	if found < 50 {
		t.Errorf("only %d links found", found)
	}
}

// namedPages returns the links in a text, relative to /usr/share/doc/ipvsd. A section is named as
// page.md#anchor or as "Heading" in page.md.
func namedPages(text string) (links []string) {
	for _, m := range aPageName.FindAllStringSubmatch(text, -1) {
		heading, file, anchor := m[1], m[2], m[3]
		if heading != "" {
			anchor = "#" + slug(heading)
		}
		links = append(links, "docs/"+file+anchor)
	}
	for _, m := range aDocFile.FindAllStringSubmatch(text, -1) {
		links = append(links, m[1])
	}
	return links
}

func TestLinksFromProgramsAreSeen(t *testing.T) {
	got := namedPages(`docs/a.md, "see \"Two words\" in b-c.md", file:///usr/share/doc/ipvsd/docs/d.md#e, /usr/share/doc/ipvsd/examples/f.toml.`)
	want := []string{"docs/a.md", "docs/b-c.md#two-words", "docs/d.md#e", "examples/f.toml"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestLinksToNoCommit: pages name releases by number. Only the changelog, which is installed compressed, has their commits.
func TestLinksToNoCommit(t *testing.T) {
	hex := regexp.MustCompile(`\b(?:[0-9a-f]{7}|[0-9a-f]{40})\b`)
	eachFile(t, installed(t), ".", func(name, text string) {
		if path.Ext(name) != ".md" {
			return
		}
		for _, word := range hex.FindAllString(text, -1) {
			if strings.ContainsAny(word, "abcdef") && strings.ContainsAny(word, "0123456789") {
				t.Errorf("%s names the commit %s; write the number of its release", name, word)
			}
		}
	})
}

// A pager shows comments, and some have steps of tests that no reader may follow, such as switching a director off.
func TestInstalledPagesLackOnlyComments(t *testing.T) {
	comment := regexp.MustCompile(`(?s)<!--.*?-->\n`)
	eachFile(t, installed(t), ".", func(name, text string) {
		if path.Ext(name) != ".md" {
			return
		}
		source, err := os.ReadFile("../../" + name)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(text, "<!--") {
			t.Errorf("%s has a comment", name)
		}
		got, want := strings.Count(text, "\n"), strings.Count(comment.ReplaceAllString(string(source), ""), "\n")
		if got != want {
			t.Errorf("%s has %d lines, want %d", name, got, want)
		}
	})
}

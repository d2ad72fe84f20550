package manual

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/test/internal/farm"
)

// block is one fenced block of a page that is to be run.
type block struct {
	place  string // the page, and the line of the fence
	table  bool   // TOML for the configuration file, not commands
	last   bool   // after all other blocks of the guide
	hosts  []string
	exit   int
	warns  bool // exit status 2 is fine, too
	again  bool // until the output is as shown
	beside bool // in the background
	text   string
	output []string // the lines shown behind it; nil: it may be anything
}

// readPage takes the blocks out of a page: those of the language sh, each with
// the text block right behind it, those of the language toml, and those in comments
// that stand for a manual step or a fault. The words behind the language are:
//
//	host=NAME,…  on these machines, one after the other
//	exit=N       the exit status of the last command; default: 0
//	warns        exit status 2 is fine, too: the lab's clock is not synchronized
//	again        repeat it until the output matches
//	beside       run it in the background
//	last         run it after all pages
//	untested     leave it out: a picture, or commands for another system
func readPage(t *testing.T, name string) []*block {
	t.Helper()
	data := farm.ReadFile(t, "../../../"+name)
	var blocks []*block
	lines := strings.Split(data, "\n")
	for i := 0; i < len(lines); i++ {
		end, info := "```", ""
		switch {
		case strings.HasPrefix(lines[i], "```"):
			info = strings.TrimPrefix(lines[i], "```")
		case strings.HasPrefix(lines[i], "<!-- sh "):
			end, info = "-->", strings.TrimPrefix(lines[i], "<!-- ")
		default:
			continue
		}
		at := i + 1
		for i++; i < len(lines) && lines[i] != end; i++ {
		}
		if i == len(lines) {
			t.Fatalf("%s:%d: the block has no end", name, at)
		}
		body := lines[at:i]
		switch {
		case strings.HasSuffix(info, " untested"):
			continue
		case info == "text":
			if len(blocks) == 0 || blocks[len(blocks)-1].output != nil {
				t.Fatalf("%s:%d: this output belongs to no command", name, at)
			}
			blocks[len(blocks)-1].output = body
			continue
		}
		b, err := readInfo(info)
		if err != nil {
			t.Fatalf("%s:%d: %v", name, at, err)
		}
		b.place = fmt.Sprintf("%s:%d", name, at)
		b.text = strings.Join(body, "\n") + "\n"
		blocks = append(blocks, b)
	}
	return blocks
}

// readInfo reads what stands behind the fence.
func readInfo(info string) (*block, error) {
	words := strings.Fields(info)
	if len(words) < 2 || (words[0] != "sh" && words[0] != "toml") {
		return nil, fmt.Errorf("a block %q is neither sh or toml with its host nor text: nobody tries it", info)
	}
	b := &block{table: words[0] == "toml"}
	for _, w := range words[1:] {
		key, value, _ := strings.Cut(w, "=")
		var err error
		switch key {
		case "host":
			b.hosts = strings.Split(value, ",")
		case "exit":
			b.exit, err = strconv.Atoi(value)
		case "warns":
			b.warns = true
		case "again":
			b.again = true
		case "beside":
			b.beside = true
		case "last":
			b.last = true
		default:
			err = fmt.Errorf("unknown word %q", w)
		}
		if err != nil {
			return nil, err
		}
	}
	if len(b.hosts) == 0 {
		return nil, fmt.Errorf("no host in %q", info)
	}
	return b, nil
}

// withTable edits a configuration file as a reader of the guide does. The table replaces the one
// with the same header and first key, or else is added at the end.
func withTable(file, table string) string {
	lines := strings.SplitAfterN(table, "\n", 3)
	before, rest, found := strings.Cut(file, lines[0]+lines[1])
	if !found {
		return file + "\n" + table
	}
	if _, after, more := strings.Cut(rest, "\n["); more {
		return before + table + "\n[" + after
	}
	return before + table
}

// differs says where an output isn't what the page shows, or "". Blanks in a row
// are as one, because columns are as wide as what is in them; … is any text in a
// line, or alone in it any lines.
func differs(shown []string, output string) string {
	var pattern strings.Builder
	pattern.WriteString("^")
	for _, line := range shown {
		if line == "…" {
			pattern.WriteString("(?:.*\n)*?")
			continue
		}
		text := regexp.QuoteMeta(strings.Join(strings.Fields(line), " "))
		pattern.WriteString(strings.ReplaceAll(text, "…", ".*") + "\n")
	}
	var got strings.Builder
	for line := range strings.Lines(output) {
		got.WriteString(strings.Join(strings.Fields(line), " ") + "\n")
	}
	if regexp.MustCompile(pattern.String() + "$").MatchString(got.String()) {
		return ""
	}
	return fmt.Sprintf("the page shows\n%s\nand what came is\n%s", strings.Join(shown, "\n"), output)
}

// TestDiffers holds the notation of the page to what it promises.
func TestDiffers(t *testing.T) {
	const output = "NAME   SINCE\nweb1   3s\nweb2  14s\n"
	for _, tt := range []struct {
		shown string
		same  bool
	}{
		{"NAME SINCE\nweb1 3s\nweb2 14s", true},
		{"NAME SINCE\nweb1 …s\nweb2   …", true},
		{"NAME SINCE\n…", true},
		{"…\nweb2 14s", true},
		{"…", true},
		{"NAME SINCE\nweb1 3s", false},
		{"NAME SINCE\nweb1 …\nweb3 …", false},
		{"NAME SINCE\nweb1 …", false},
		{"web1 3s\n…", false},
		{"", false},
	} {
		if got := differs(strings.Split(tt.shown, "\n"), output); (got == "") != tt.same {
			t.Errorf("shown %q: %s", tt.shown, got)
		}
	}
}

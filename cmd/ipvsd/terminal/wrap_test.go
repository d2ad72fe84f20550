package terminal

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
)

func TestFold(t *testing.T) {
	for line, want := range map[string]string{
		"short  line": "short  line",
		"the server doesn't answer; run \"ipvsd realserver status\"": "the server doesn't answer; run\n  \"ipvsd realserver status\"",
		"  --all  change the file of all directors":                  "  --all  change the file of all\n         directors",
		"# a comment that is longer than the line":                   "# a comment that is longer than\n# the line",
		"  ip route replace default via 10.0.0.1  # and at boot":     "  ip route replace default via \\\n    10.0.0.1\n  # and at boot",
		strings.Repeat(" ", 40):                                      strings.Repeat(" ", 40),
	} {
		if got := strings.Join(Fold(line, 32), "\n"); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// A shell must read the same words from a folded command at every width.
func TestFoldedCommandsCanBePasted(t *testing.T) {
	const line = `    echo 'options  ip_vs # a=1' "it's \" so" a\ b 'it'\''s so' a#b && echo one two three four five six # it's a comment, ls`
	var script string
	for width := 20; width <= len(line); width++ {
		script += strings.Join(Fold(line, width), "\n") + "\n"
	}
	once := "options  ip_vs # a=1 it's \" so a b it's so a#b\none two three four five six\n"
	got, err := exec.Command("sh", "-ec", script).CombinedOutput()
	if err != nil || string(got) != strings.Repeat(once, len(line)-19) {
		t.Errorf("%v:\n%s", err, got)
	}
}

func TestFoldingLinesInParts(t *testing.T) {
	var out strings.Builder
	w := Folding(&out, 24)
	for _, part := range []string{"-d -t 192.0.2.1:80", "   # cuts 1", "\n", "\ra progress line that is redrawn\n", "> "} {
		fmt.Fprint(w, part)
	}
	if want := "-d -t 192.0.2.1:80\n   # cuts 1\n\ra progress line that is redrawn\n> "; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

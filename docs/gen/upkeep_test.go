package gen

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func readText(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestManualLength counts the words of README, changelog and manual, except for the generated parts.
func TestManualLength(t *testing.T) {
	const limit = 62_000
	generated := regexp.MustCompile(`(?ms)^<!-- begin .*?^<!-- end .*?$`)
	words := 0
	count := func(_, text string) { words += len(strings.Fields(generated.ReplaceAllString(text, ""))) }
	count("", readText(t, "README.md"))
	count("", readText(t, "CHANGELOG.md"))
	eachFile(t, os.DirFS("../.."), "docs", func(name, text string) {
		if strings.HasSuffix(name, ".md") {
			count(name, text)
		}
	})
	t.Logf("%d hand-written words", words)
	if words > limit {
		t.Errorf("want at most %d: leave out corner cases and repetition, and compress no sentence", limit)
	}
}

// TestSubjects keeps the packages of scenarios small, and CONTRIBUTING.md's table of them whole.
func TestSubjects(t *testing.T) {
	const limit = 40
	subjects, _ := filepath.Glob("../../test/scenario/*/main_test.go")
	if len(subjects) == 0 {
		t.Fatal("test/scenario has no subject")
	}
	contributing := readText(t, "CONTRIBUTING.md")
	for _, main := range subjects {
		folder := filepath.Dir(main)
		if files, _ := filepath.Glob(folder + "/*.go"); len(files) > limit {
			t.Errorf("%s has %d files, want at most %d: split it", folder, len(files), limit)
		}
		if !strings.Contains(contributing, "\n| `"+filepath.Base(folder)+"` |") {
			t.Errorf("CONTRIBUTING.md has no row for %s", folder)
		}
	}
}

// TestMakeHelp wants each target that make help names to exist.
func TestMakeHelp(t *testing.T) {
	output := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "make", append([]string{"-sC", "../.."}, args...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("make %v: %v\n%s", args, err, out)
		}
		return string(out)
	}
	help := strings.ReplaceAll(output("help"), "SUBJECT", "cluster")
	targets := regexp.MustCompile(`(?m)^make (\S+)`).FindAllStringSubmatch(help, -1)
	if len(targets) == 0 {
		t.Fatalf("make help names no target:\n%s", help)
	}
	rules := output("--print-data-base", "help")
	for _, target := range targets {
		if !strings.Contains(rules, "\n"+target[1]+":") {
			t.Errorf("there is no target %s", target[1])
		}
	}
}

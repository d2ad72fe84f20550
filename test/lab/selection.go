package lab

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
)

// LeaveOut prints why a package runs no test, and exits.
func LeaveOut(m interface{ Run() int }, why string) {
	fmt.Println("lab:", why)
	for _, name := range []string{"test.run", "test.bench"} {
		_ = flag.Set(name, "^$") // every test binary has these flags
	}
	os.Exit(m.Run())
}

// Requested reports whether the command line names tests.
func Requested() bool { return testFlag("run")+testFlag("bench")+testFlag("fuzz") != "" }

// Selects reports whether -run matches one of these tests. Without that flag, it matches all.
func Selects(names ...string) bool {
	pattern, err := regexp.Compile(topPattern())
	return err == nil && slices.ContainsFunc(names, pattern.MatchString)
}

// topPattern is the part of -run that isn't about subtests.
func topPattern() string {
	pattern, _, _ := strings.Cut(testFlag("run"), "/")
	return pattern
}

// selection says which tests of a suite run.
type selection struct {
	run  []string
	skip []string // these must not run, whatever the flags match
	note string   // what is left out, and how to run it

	needsUML bool // wanted tests are left out because this machine lacks user-mode-linux
}

// selectTests chooses among the tests that the flags ask for.
func (s Suite) selectTests(way way) (selection, error) {
	all, err := listTests("")
	if err != nil {
		return selection{}, err
	}
	if unknown := without(s.Sample, all); len(unknown) > 0 {
		return selection{}, fmt.Errorf("the sample names %s, which this package doesn't have", unknown[0])
	}
	wanted, err := listTests(topPattern())
	return s.choose(way, all, wanted, Requested()), err
}

// choose leaves out the rest of a long suite unless it is requested, and what must not run on this machine's kernel.
func (s Suite) choose(way way, all, wanted []string, requested bool) selection {
	var beyondSample, skip, notes []string
	if s.Rest != "" {
		beyondSample = without(all, s.Sample)
	}
	if s.Rest != "" && !requested {
		wanted, skip = s.Sample, beyondSample
		notes = append(notes, fmt.Sprintf("the sample has %d of %d tests: %v\n-run selects any test, and this runs all: %s",
			len(wanted), len(all), wanted, s.Rest))
	}
	switch {
	case way == direct && s.Contained:
		skip = beyondSample
	case way == direct:
		skip = all
	}
	run := without(wanted, skip)
	left := without(wanted, run)
	if len(left) > 0 {
		notes = append(notes, fmt.Sprintf("left out %v: %v", left, errNotContained))
	}
	return selection{run, skip, strings.Join(notes, "\n"), len(left) > 0}
}

// skipFlag adds the tests that must not run to the user's -skip.
func (c selection) skipFlag() string {
	pattern := "^(" + strings.Join(c.skip, "|") + ")$"
	if own := testFlag("skip"); own != "" {
		pattern += "|" + own
	}
	return "-test.skip=" + pattern
}

// listTests returns the tests and benchmarks of this binary that match a pattern; all for an empty one.
func listTests(pattern string) ([]string, error) {
	exe, err := os.Executable()
	if err != nil {
		return nil, err
	}
	out, err := exec.Command(exe, "-test.list=("+pattern+")").Output()
	if err != nil {
		return nil, fmt.Errorf("list the tests that match %q: %v", pattern, err)
	}
	return strings.Fields(string(out)), nil
}

func without(names, others []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
}

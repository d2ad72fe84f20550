package lab

import (
	"bytes"
	"strings"
	"testing"
)

func TestChoose(t *testing.T) {
	long := Suite{Sample: []string{"A"}, Rest: "make all"}
	contained := long
	contained.Contained = true
	for _, c := range []struct {
		name            string
		suite           Suite
		way             way
		requested       string
		run, skip, note string
	}{
		{"a short suite", Suite{}, uml, "", "A B C", "", ""},
		{"a sample", long, uml, "", "A", "B C", "this runs all: make all"},
		{"an empty sample", Suite{Rest: "make all"}, uml, "", "", "A B C", "0 of 3"},
		{"a request", long, uml, "B", "B", "", ""},
		{"a request in a guest", long, guest, "B", "B", "", ""},
		{"not contained", Suite{}, direct, "", "", "A B C", "left out [A B C]"},
		{"a sample that isn't contained", long, direct, "", "", "A B C", "left out [A]"},
		{"all contained", Suite{Contained: true}, direct, "", "A B C", "", ""},
		{"a contained sample", contained, direct, "", "A", "B C", "1 of 3"},
		{"a request beyond it", contained, direct, "A B", "A", "B C", "left out [B]"},
	} {
		all := []string{"A", "B", "C"}
		wanted := all
		if c.requested != "" {
			wanted = strings.Fields(c.requested)
		}
		got := c.suite.choose(c.way, all, wanted, c.requested != "")
		if strings.Join(got.run, " ") != c.run {
			t.Errorf("%s: runs %v, want %q", c.name, got.run, c.run)
		}
		if strings.Join(got.skip, " ") != c.skip {
			t.Errorf("%s: skips %v, want %q", c.name, got.skip, c.skip)
		}
		if !strings.Contains(got.note, c.note) {
			t.Errorf("%s: prints %q, want %q", c.name, got.note, c.note)
		}
	}
}

func TestKnownFailures(t *testing.T) {
	for _, tt := range []struct {
		exit, want int
		says       string
	}{
		{exit: 1, want: 0, says: "is a known failure"},
		{exit: 0, want: 1, says: "remove it from the known failures"},
		{exit: 2, want: 2, says: "its own output"},
	} {
		out := bytes.NewBufferString("its own output")
		if got := judgeKnownFailure("TestCell", tt.exit, out); got != tt.want || !strings.Contains(out.String(), tt.says) {
			t.Errorf("exit status %d: got %d and %q, want %d and %q", tt.exit, got, out, tt.want, tt.says)
		}
	}
}

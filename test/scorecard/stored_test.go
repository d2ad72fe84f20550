package scorecard

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

const (
	storedFile = "results.tsv"

	// accepted stands in the place of a release for a trade: a worse score that was accepted for a reason.
	accepted = "accepted"
)

// entry is a line of the stored file.
type entry struct {
	cell   string
	who    string // a release, a rival, or accepted
	score  score
	reason string // of a trade
}

func (e entry) isRelease() bool { return e.who != accepted && !isRival(e.who) }

// stored is the file with the results of releases and rivals.
type stored struct {
	comments string
	entries  []entry
}

func loadStored() (s stored, _ error) {
	text, err := os.ReadFile(storedFile)
	if err != nil {
		return s, err
	}
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(line, "#") {
			s.comments += line
			continue
		}
		e, err := parseEntry(strings.TrimSpace(line))
		if err != nil {
			return s, fmt.Errorf("%s: %q: %v", storedFile, line, err)
		}
		s.entries = append(s.entries, e)
	}
	return s, nil
}

func parseEntry(line string) (entry, error) {
	fields := strings.Split(line, "\t")
	if len(fields) < 8 {
		return entry{}, fmt.Errorf("%d fields, want at least 8", len(fields))
	}
	e := entry{cell: fields[0], who: fields[1], reason: strings.Join(fields[8:], " ")}
	if e.who == accepted && e.reason == "" {
		return e, fmt.Errorf("a trade needs a reason")
	}
	for i, n := range e.score.numbers() {
		if _, err := fmt.Sscan(fields[2+i], n); err != nil {
			return e, err
		}
	}
	return e, nil
}

func (s stored) save() error {
	text := s.comments
	for _, e := range s.entries {
		line := e.cell + "\t" + e.who
		for _, n := range e.score.numbers() {
			line += fmt.Sprintf("\t%.1f", *n)
		}
		text += strings.TrimSpace(line+"\t"+e.reason) + "\n"
	}
	return os.WriteFile(storedFile, []byte(text), 0o644)
}

// of returns the entries of a cell.
func (s stored) of(cell string) []entry {
	return slices.DeleteFunc(slices.Clone(s.entries), func(e entry) bool { return e.cell != cell })
}

// bars returns the entries that a cell is judged by.
// With snat or a mark, it must also be as good as the same farm without.
func (s stored) bars(c cell) []entry {
	entries := s.of(c.name)
	for _, option := range nftablesOptions {
		if !c.setup.has(option) {
			continue
		}
		for _, e := range s.of(strings.Replace(c.name, " "+option, "", 1)) {
			if e.isRelease() {
				e.who += " without " + option
				entries = append(entries, e)
			}
		}
	}
	return entries
}

// set adds an entry, or replaces the one with its cell and name. Entries of a cell stay together.
func (s *stored) set(e entry) {
	s.entries = slices.DeleteFunc(s.entries, func(old entry) bool { return old.cell == e.cell && old.who == e.who })
	s.entries = append(s.entries, e)
	slices.SortFunc(s.entries, func(a, b entry) int { return cmp.Or(cmp.Compare(a.cell, b.cell), cmp.Compare(a.who, b.who)) })
}

func TestStoredFileFitsTheCells(t *testing.T) {
	if *record != "" {
		t.Skip("the file is being written")
	}
	s, err := loadStored()
	must(t, err)
	cells := allCells()
	for _, c := range cells {
		if !slices.ContainsFunc(s.of(c.name), entry.isRelease) {
			t.Errorf("%s has no result of a release; record one", c.name)
		}
		if c.setup.needsNftables() && len(s.bars(c)) == len(s.of(c.name)) {
			t.Errorf("%s has no farm without its option to compare with", c.name)
		}
	}
	for _, e := range s.entries {
		if !slices.ContainsFunc(cells, func(c cell) bool { return c.name == e.cell }) {
			t.Errorf("%s has %q, which is no cell", storedFile, e.cell)
		}
	}
}

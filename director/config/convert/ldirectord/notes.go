package ldirectord

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/config/convert"
	"github.com/ipvsd/ipvsd/realserver/host"
)

// The format of a note has up to three parts, "FACT|IMPORT|LOAD". An import prints the fact and the second part, which
// says what its output has. A director that loads the file prints the fact and the third part, if there is any text.
// If ldirectord stops at the line, the fact has the words "ldirectord rejects"; for a director that is an error.

// remark adds a note about something that works differently in ipvsd, or is probably not meant.
func (p *parsed) remark(line int, format string, args ...any) {
	p.notes.Info(p.at(line), "%s", p.note(line, false, format, args))
}

// noteDropped adds a note about something that is missing in the output.
func (p *parsed) noteDropped(line int, format string, args ...any) {
	p.notes.Dropped(p.at(line), "%s", p.note(line, false, format, args))
}

// cannotRun is like noteDropped, for something that is an error for a director; see Loader.Starting.
func (p *parsed) cannotRun(line int, format string, args ...any) {
	p.notes.Dropped(p.at(line), "%s", p.note(line, true, format, args))
}

// neverUp is like remark, for a check that an import repairs, and that is an error for a director.
func (p *parsed) neverUp(line int, format string, args ...any) {
	p.notes.Info(p.at(line), "%s", p.note(line, true, format, args))
}

// note records the text for a director, and returns the text for an import.
func (p *parsed) note(line int, fatal bool, format string, args []any) string {
	const divider = "\xff" // no text of a file has this byte
	fact, rest, _ := strings.Cut(fmt.Sprintf(strings.ReplaceAll(format, "|", divider), args...), divider)
	imported, loaded, _ := strings.Cut(rest, divider)
	switch problem := (config.Problem{File: p.name, Line: line, Text: host.Message(fact + loaded)}); {
	case strings.Contains(format, "ldirectord rejects"):
		p.rejected = append(p.rejected, problem)
	case fatal:
		p.unrunnable = append(p.unrunnable, problem)
	case problem.Text != "":
		p.warnings = append(p.warnings, problem)
	}
	return fact + imported
}

func (p *parsed) at(line int) convert.Position { return convert.Position{File: p.name, Line: line} }

// byLine sorts problems, and removes those that are there twice.
func byLine(list []config.Problem) []config.Problem {
	slices.SortStableFunc(list, func(a, b config.Problem) int { return cmp.Compare(a.Line, b.Line) })
	seen := make(map[config.Problem]bool)
	return slices.DeleteFunc(list, func(p config.Problem) bool {
		was := seen[p]
		seen[p] = true
		return was
	})
}

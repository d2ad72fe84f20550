package ldirectord

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/convert"
	"github.com/ipvsd/ipvsd/realserver/host/escape"
)

// The format of a note has up to three parts, "FACT|IMPORT|LOAD". An import prints the fact and the second part, which
// says what its output has. A director that loads the file prints the fact and the third part, if there is any text.

// remark adds a note about something that works differently in ipvsd, or is probably not meant.
func (p *parsed) remark(line int, format string, args ...any) {
	p.notes.Info(p.at(line), "%s", p.note(&p.warnings, line, format, args))
}

// noteDropped adds a note about something that is missing in the output.
func (p *parsed) noteDropped(line int, format string, args ...any) {
	p.notes.Dropped(p.at(line), "%s", p.note(&p.warnings, line, format, args))
}

// cannotRun is like noteDropped, for something that is an error for a director; see Loader.Starting.
func (p *parsed) cannotRun(line int, format string, args ...any) {
	p.notes.Dropped(p.at(line), "%s", p.note(&p.unrunnable, line, format, args))
}

// neverUp is like remark, for a check that an import repairs, and that is an error for a director.
func (p *parsed) neverUp(line int, format string, args ...any) {
	p.notes.Info(p.at(line), "%s", p.note(&p.unrunnable, line, format, args))
}

// refuse is like remark, for a line at which ldirectord stops. No director starts with such a file.
func (p *parsed) refuse(line int, format string, args ...any) {
	p.notes.Info(p.at(line), "%s", p.note(&p.rejected, line, format, args))
}

// refuseDropped is like refuse, for a line that an import can't repair.
func (p *parsed) refuseDropped(line int, format string, args ...any) {
	p.notes.Dropped(p.at(line), "%s", p.note(&p.rejected, line, format, args))
}

// note adds the text for a director to list, and returns the text for an import.
func (p *parsed) note(list *[]config.Problem, line int, format string, args []any) string {
	const divider = "\xff" // no text of a file has this byte
	fact, rest, _ := strings.Cut(fmt.Sprintf(strings.ReplaceAll(format, "|", divider), args...), divider)
	imported, loaded, _ := strings.Cut(rest, divider)
	if text := escape.Message(fact + loaded); text != "" {
		*list = append(*list, config.Problem{File: p.name, Line: line, Text: text})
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

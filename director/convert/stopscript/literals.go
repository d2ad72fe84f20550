package stopscript

import (
	"strings"

	"github.com/ipvsd/ipvsd/director/convert"
)

const literalSyntax = `"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|` + "`[^`\n]*`"

var (
	literal = convert.Pattern(literalSyntax)

	// sourceToken matches a comment, a docstring or a message; a list of strings (1); or a call that ends a process (2).
	sourceToken = convert.Pattern(`#.*|(?s:""".*?"""|'''.*?''')|` +
		`(?i:\b\w*(?:print|puts|echo|log|debug|info|warn|error|critical|write|mail|die)\w*)[( ]\s*f?(?:` + literalSyntax + `)|` +
		`((?:(?:` + literalSyntax + `)[\s,+]*)+)|(os\.kill\(.*(?:TERM|KILL|\b9|\b15)\))`)
)

// fragment is a part of a script in Python, Perl or a similar language that concerns keepalived.
type fragment struct {
	line  int // the first is 0
	text  string
	kills bool // a call that ends keepalived; otherwise the text is taken for a command
}

// literals searches a script in such a language.
func (s *search) literals(at scope, text string) {
	first := at.line
	for _, f := range s.fragments(text) {
		at.line = first + f.line
		if f.kills {
			s.add(at, f.text)
		} else {
			s.shell(at, f.text)
		}
	}
}

// findFragments takes each string, or list of strings, for a command.
func findFragments(text string) (list []fragment) {
	if !mayConcernKeepalived(text) {
		return nil
	}
	line, counted := 0, 0
	hasPID := false
	for _, m := range sourceToken().FindAllStringSubmatchIndex(text, maxCommands) {
		line += strings.Count(text[counted:m[0]], "\n")
		counted = m[0]
		isStrings, isKill := m[2] >= 0, m[4] >= 0
		switch found := text[m[0]:m[1]]; {
		case isStrings:
			command := joinLiterals(found)
			hasPID = hasPID || daemonPID().MatchString(command)
			if strings.Contains(command, "keepalive") && !isDataFile(command) {
				list = append(list, fragment{line: line, text: command})
			}
		case isKill && (hasPID || daemonPID().MatchString(found)):
			list = append(list, fragment{line: line, text: found, kills: true})
		}
	}
	return list
}

// isDataFile reports whether a string begins with the path of something like a log, whose lines are no commands.
func isDataFile(text string) bool { return dataFile().MatchString(text) }

var dataFile = convert.Pattern(`^/(var|run|tmp)/|^\S+\.(log|conf|txt)\b`)

func joinLiterals(list string) string {
	var words []string
	for _, text := range literal().FindAllString(list, -1) {
		words = append(words, text[1:len(text)-1])
	}
	return strings.Join(words, " ")
}

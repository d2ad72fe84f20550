package escape

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[\w.:/=,@%+-]+$`)

// ShellWord returns text as one word of a shell command, with quotes if it needs them.
func ShellWord(text string) string {
	if plainWord.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

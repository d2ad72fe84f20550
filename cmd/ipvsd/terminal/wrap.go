package terminal

import (
	"io"
	"os"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Width returns the number of columns for output to w: COLUMNS, or else those of the terminal. It is 0 for a pipe or a
// file, whose lines stay whole for grep.
func Width(w io.Writer) int {
	if width, _ := strconv.Atoi(os.Getenv("COLUMNS")); width > 0 { // set only if the user exported it
		return width
	}
	f, ok := File(w)
	if !ok {
		return 0
	}
	width, _ := Size(f)
	return width
}

var (
	// A command in quotes is one word of a sentence, and any text in quotes is one word of a command.
	textWord  = regexp.MustCompile("(?:`[^`]{1,70}`|\"ipvsd [^\"]{1,40}\"|\\S)+")
	shellWord = regexp.MustCompile(`#.*|(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|\S)+`)

	// command matches the programs of the commands that ipvsd prints for operators, and the arguments of ipvsadm.
	command = regexp.MustCompile(`^(?:fix: )?(?:ipvsd|sudo|systemctl|ip|sysctl|modprobe|echo|cat|cp|chmod|chown|mkdir|ln|rm|apt|tc|ssh|scp|` +
		`ip6?tables\S*|nft|ufw|firewall-cmd|-[AEDaed]) `)

	// firstColumn matches a line of a list with two columns, up to the second one.
	firstColumn = regexp.MustCompile(`^ +[^ '"][^'"]*?  +`)
)

// Wrap splits text into lines at spaces; a width below 20 means no limit.
func Wrap(text string, width int) []string {
	if width < 20 {
		return []string{text}
	}
	return fill(textWord.FindAllString(text, -1), "", "", width)
}

// Fold is like Wrap for a line that is laid out already: it keeps the indentation, and indents what follows. A shell
// command continues after a backslash and a comment after a #, so that they can still be pasted.
func Fold(line string, width int) []string {
	if width < 20 || utf8.RuneCountInString(line) <= width {
		return []string{line}
	}
	text := strings.TrimLeft(line, " \t")
	indent := line[:len(line)-len(text)]
	column := firstColumn.FindString(line)
	rest := line[len(column):]
	switch {
	case strings.HasPrefix(text, "# "):
		return fill(strings.Fields(text), indent, indent+"# ", width)
	case column != "" && len(column) <= width-20 && !strings.HasPrefix(rest, "#"):
		return fill(textWord.FindAllString(rest, -1), column, strings.Repeat(" ", len(column)), width)
	case command.MatchString(text):
		return foldCommand(shellWord.FindAllString(text, -1), indent, width)
	}
	return fill(textWord.FindAllString(text, -1), indent, indent+"  ", width)
}

func foldCommand(words []string, indent string, width int) []string {
	var comment []string
	if last := words[len(words)-1]; strings.HasPrefix(last, "#") {
		words, comment = words[:len(words)-1], Fold(indent+last, width)
	}
	lines := fill(words, indent, indent+"  ", width-2)
	for i := range len(lines) - 1 {
		lines[i] += ` \`
	}
	return append(lines, comment...)
}

// fill puts as many words on each line as fit. The first line begins with first, the others with next.
func fill(words []string, first, next string, width int) []string {
	var lines []string
	line := first
	for i, word := range words {
		switch {
		case i == 0:
			line += word
		case utf8.RuneCountInString(line)+1+utf8.RuneCountInString(word) <= width:
			line += " " + word
		default:
			lines = append(lines, line)
			line = next + word
		}
	}
	return append(lines, line)
}

// Folding returns a writer that folds each line at the width. It holds nothing back, so a prompt appears at once.
func Folding(w io.Writer, width int) io.Writer {
	if width == 0 {
		return w
	}
	return &folder{to: w, width: width}
}

// Unfolded undoes Folding, for output that programs read.
func Unfolded(w io.Writer) io.Writer {
	if f, ok := w.(*folder); ok {
		return f.to
	}
	return w
}

type folder struct {
	to     io.Writer
	width  int
	column int // how much of the current line is written
}

func (f *folder) Write(p []byte) (int, error) {
	var out strings.Builder
	for line := range strings.Lines(string(p)) {
		text, ends := strings.CutSuffix(line, "\n")
		if f.column > 0 && strings.HasPrefix(text, " ") && f.column+utf8.RuneCountInString(text) > f.width {
			out.WriteString("\n")
		}
		if !strings.HasPrefix(text, "\r") { // such a line replaces the previous one
			text = strings.Join(Fold(text, f.width), "\n")
		}
		out.WriteString(text)
		f.column += utf8.RuneCountInString(text)
		if ends {
			out.WriteString("\n")
			f.column = 0
		}
	}
	if _, err := io.WriteString(f.to, out.String()); err != nil {
		return 0, err
	}
	return len(p), nil
}

package stopscript

import (
	"cmp"
	"errors"
	"io"
	"runtime"
	"strings"

	"mvdan.cc/sh/v3/syntax"

	"github.com/ipvsd/ipvsd/director/convert"
)

// simpleCommand is a program with its arguments, without redirections.
type simpleCommand struct {
	line  int      // the first is 0
	words []string // without their quotes
	input string   // the commands before it in its pipeline
}

var (
	variable   = convert.Pattern(`\$(\w+)|\$\{(\w+)(?::?[-=]([^}]*))?\}`)
	assignment = convert.Pattern(`(?s)^(\w+)=(.*)`)
)

// splitCommands returns the commands of shell text, also those in substitutions. Like the shell, it stops at a syntax error.
func splitCommands(text string) (list []simpleCommand, err error) {
	text = strings.ToValidUTF8(text, "?")
	source := func(n syntax.Node) string {
		end := min(int(n.End().Offset()), len(text))
		return unquote(clip(text[min(int(n.Pos().Offset()), end):end]))
	}
	writers := map[syntax.Node]string{} // the left side of each pipe, by its right side
	input := ""
	depth := 0
	visit := func(n syntax.Node) bool {
		if n == nil { // the end of a node
			depth--
			return true
		}
		if depth == maxNesting { // the parser needs no stack for a chain such as "a | b | c", but Walk does
			err = errNesting
			return false
		}
		depth++
		if pipe, ok := n.(*syntax.BinaryCmd); ok && pipe.Op == syntax.Pipe {
			writers[pipe.Y] = strings.ReplaceAll(source(pipe.X), "|", " ")
		}
		input = cmp.Or(writers[n], input)
		if words := wordsOf(n, source); words != nil {
			list = append(list, simpleCommand{max(int(n.Pos().Line())-1, 0), words, input})
			input = ""
		}
		return true
	}
	for statement, failure := range syntax.NewParser().StmtsSeq(shallowReader{strings.NewReader(text)}) {
		if err = cmp.Or(err, failure); err == nil {
			syntax.Walk(statement, visit)
		}
	}
	return list, err
}

var errNesting = errors.New("nested too deeply")

// shallowReader fails if its caller's stack is deep. The parser is recursive and has no limit of its own, and a stack
// overflow ends the process. It reads 1 KiB at a time, which bounds how far it gets beyond the limit.
type shallowReader struct{ text io.Reader }

func (r shallowReader) Read(p []byte) (int, error) {
	if _, _, _, tooDeep := runtime.Caller(maxNesting); tooDeep {
		return 0, errNesting
	}
	return r.text.Read(p)
}

// wordsOf returns the words of a command. An assignment and the head of a for loop become one word, NAME=VALUE.
func wordsOf(n syntax.Node, source func(syntax.Node) string) []string {
	sources := func(words []*syntax.Word) (list []string) {
		for _, word := range words {
			list = append(list, source(word))
		}
		return list
	}
	switch n := n.(type) {
	case *syntax.CallExpr:
		return sources(n.Args)
	case *syntax.Assign:
		if !n.Naked {
			return []string{source(n)}
		}
	case *syntax.WordIter:
		return []string{n.Name.Value + "=" + strings.Join(sources(n.Items), " ")}
	}
	return nil
}

// expand fills in the known variables. The text of a substitution stands for its output.
func expand(words []string, vars map[string]string) (out []string) {
	for _, word := range words {
		out = append(out, clip(variable().ReplaceAllStringFunc(word, func(use string) string {
			m := variable().FindStringSubmatch(use)
			return cmp.Or(vars[m[1]+m[2]], m[3], use)
		})))
	}
	return out
}

var (
	quoted      = convert.Pattern(`(?s)\\(.)|'([^']*)'|"((?:\\.|[^"\\])*)"`)
	programPath = convert.Pattern("(?:\\$\\(|`)(?:which|command -v) (\\w+)[)`]")
)

func unquote(word string) string {
	return programPath().ReplaceAllString(quoted().ReplaceAllString(word, "$1$2$3"), "$1")
}

// assign records the variable that a command sets. input has the commands that write to it.
func assign(vars map[string]string, words []string, input string) {
	if m := assignment().FindStringSubmatch(words[0]); m != nil {
		vars[m[1]] = m[2]
	}
	if words[0] == "read" {
		vars[words[len(words)-1]] = "$(" + input + ")"
	}
}

func clip(text string) string { return text[:min(len(text), maxWord)] }

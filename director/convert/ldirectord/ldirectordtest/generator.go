// Package ldirectordtest generates configuration files for ldirectord, from random values. The files contain only
// numeric addresses, and log only to places where this does no harm.
package ldirectordtest

import (
	"math/rand/v2"
	"strings"
)

// Generator writes random lines.
type Generator struct {
	*rand.Rand
	Slips float64 // fraction of lines with an error, 0 to 1
	Out   strings.Builder
}

// Maybe returns true with a probability.
func (g *Generator) Maybe(p float64) bool { return g.Float64() < p }

// Slip reports whether the next value has an error.
func (g *Generator) Slip() bool { return g.Maybe(g.Slips) }

func (g *Generator) Pick(words ...string) string { return words[g.IntN(len(words))] }

// Line writes one line, possibly with an error.
func (g *Generator) Line(indent, text string) {
	if g.Slip() {
		text = g.spoil(text)
	}
	if g.Slip() {
		indent = g.Pick("", " ", "  ", "   ", "    ", "\t", " \t", "        ")
	}
	g.Out.WriteString(indent + text + "\n")
	if g.Slip() {
		g.Out.WriteString(g.Pick("\n", "    \n", "     \n", "\t\n", "\t\t\n", "# c\n", "    # c\n", " # c\n", "\r\n"))
	}
}

// spoil changes a few random characters.
func (g *Generator) spoil(s string) string {
	i := g.IntN(len(s) + 1)
	switch g.IntN(5) {
	case 0:
		return s[:i] + g.Pick(" ", "#", `"`, ",", ":", "-", "_", ".", "=", "0", "5", "x", "\t", "\r", "\v", "'", "[", "]", "é", "->", "::") + s[i:]
	case 1:
		return s[:i] + s[min(i+1, len(s)):]
	case 2:
		return s + g.Pick(" ", " # comment", "#", " x", "\r", " 5", `"`, ";")
	case 3:
		return strings.Replace(s, "=", g.Pick(" = ", " =", "= ", " ", ":", "=="), 1)
	}
	return g.Pick(strings.ToUpper(s), " "+s, strings.ReplaceAll(s, `"`, "'"), strings.ReplaceAll(s, `"`, ""))
}

func (g *Generator) Yes() string {
	if g.Slip() {
		return g.Pick("Yes", "yes ", "true", `"yes"`, "", "no # c", "on", "yesno")
	}
	return g.Pick("yes", "no")
}

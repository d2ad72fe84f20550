package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
)

// commandGroups are the commands in the order of `ipvsd --help`.
var commandGroups = []struct{ title, commands string }{
	{"Find out what is wrong", "status explain doctor probe"},
	{"Change which real servers get clients (on a director)", "drain disable enable real"},
	{"Write and change the configuration", "init config plan apply confirm rollback firewall"},
	{"Work with several directors", "failover withdraw announce cluster"},
	{"Set up a real server (on that machine)", "realserver"},
	{"Run the daemons", "director ldirectord discover adopt clean"},
	{"Other commands", "demo version completion help"},
}

// helpWidth is the most that a help text takes, also in a pipe.
const helpWidth = 80

// switchValue is what pflag writes after each flag that needs no value.
const switchValue = "[=true|false]"

func printHelp(c *cobra.Command, _ []string) {
	w := terminal.Unfolded(c.OutOrStdout())
	width := min(cmp.Or(terminal.Width(w), helpWidth), helpWidth)
	w = terminal.Folding(w, width)
	for _, line := range joinLines(cmp.Or(c.Long, c.Short)) {
		if indentOf(line) == 0 {
			line = strings.Join(terminal.Wrap(line, width), "\n")
		}
		fmt.Fprintln(w, line)
	}
	if c.HasParent() {
		fmt.Fprint(w, "\n"+strings.ReplaceAll(c.UsageString(), switchValue, strings.Repeat(" ", len(switchValue))))
	} else {
		printCommands(w, c)
	}
}

func printCommands(w io.Writer, root *cobra.Command) {
	commands := root.Commands()
	for _, g := range commandGroups {
		fmt.Fprintf(w, "\n%s:\n", g.title)
		for name := range strings.FieldsSeq(g.commands) {
			i := slices.IndexFunc(commands, func(c *cobra.Command) bool { return c.Name() == name })
			fmt.Fprintf(w, "  %-10s  %s\n", name, commands[i].Short)
		}
	}
	fmt.Fprintln(w, "\nUsage: ipvsd COMMAND [flags]. \"ipvsd COMMAND -h\" describes a command.")
}

// joinLines returns each paragraph of a help text, and each item of an indented list, as one line.
func joinLines(text string) (lines []string) {
	previous := ""
	for line := range strings.SplitSeq(strings.TrimSpace(text), "\n") {
		inParagraph := indentOf(previous) == 0 && indentOf(line) == 0 && !strings.HasPrefix(line, "Exit status")
		inItem := indentOf(previous) > 0 && indentOf(line) > indentOf(previous)
		if previous != "" && line != "" && (inParagraph || inItem) {
			lines[len(lines)-1] += " " + strings.TrimSpace(line)
			continue
		}
		lines = append(lines, line)
		previous = line
	}
	return lines
}

func indentOf(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }

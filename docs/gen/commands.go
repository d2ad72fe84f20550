package gen

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Commands returns the commands below one with their flags, for a man page,
// sorted by name. One that skip names is left out with all below it.
func Commands(above *cobra.Command, skip func(*cobra.Command) bool) string {
	var b strings.Builder
	for _, c := range above.Commands() {
		if !c.IsAvailableCommand() || skip(c) {
			continue
		}
		command(&b, c)
		if c.Name() != "completion" { // its commands are one and the same for each shell
			b.WriteString(Commands(c, skip))
		}
	}
	return b.String()
}

func command(b *strings.Builder, c *cobra.Command) {
	use, flags := c.Use, c.NonInheritedFlags()
	if c.Name() == "completion" {
		var shells []string
		for _, s := range c.Commands() {
			shells = append(shells, s.Name())
			flags.AddFlagSet(s.NonInheritedFlags())
		}
		use += " " + strings.Join(shells, "|")
	}
	fmt.Fprintf(b, ".SS %s\n", macro(c.Parent().CommandPath()+" "+use))
	fmt.Fprintf(b, "%s.\n", roff(strings.TrimSuffix(c.Short, ".")))
	if c.Long != "" && c.Name() != "completion" {
		b.WriteString(".PP\n" + paragraphs(c.Long))
	}
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			flag(b, f)
		}
	})
	if c.Example != "" {
		b.WriteString(".PP\nExamples:\n" + paragraphs(c.Example))
	}
}

// valueNames are instead of pflag's names of types.
var valueNames = map[string]string{"string": "TEXT", "duration": "TIME", "int": "NUMBER", "uint32": "NUMBER"}

// flag writes one as the commands' own -h does: "-c, --config FILE".
func flag(b *strings.Builder, f *pflag.Flag) {
	name := `\fB` + roff("--"+f.Name) + `\fR`
	if f.Shorthand != "" {
		name = `\fB` + roff("-"+f.Shorthand) + `\fR, ` + name
	}
	value, usage := describe(f)
	if value != "" {
		name += ` \fI` + roff(value) + `\fR`
	}
	fmt.Fprintf(b, ".TP\n%s\n%s\n", name, roff(usage))
}

// describe returns the name of a flag's value, or "", and the flag's help with its default.
func describe(f *pflag.Flag) (value, usage string) {
	value, usage = pflag.UnquoteUsage(f)
	value = cmp.Or(valueNames[value], value)
	if value != "" && f.DefValue != "" && f.DefValue != "[]" && f.DefValue != "0s" && f.DefValue != "0" {
		usage += " (default: " + f.DefValue + ")"
	}
	return value, usage
}

// CommandsPage returns the commands below one with their flags, in Markdown.
// A paragraph that the help of several commands has stands once, at the end.
func CommandsPage(above *cobra.Command) string {
	var b strings.Builder
	commands := runnable(above)
	shared := sharedParagraphs(commands)
	for _, c := range commands {
		commandSection(&b, c, shared)
	}
	b.WriteString("## Notes for several commands\n\n")
	for _, s := range shared {
		fmt.Fprintf(&b, "For `%s`:\n\n```text\n%s\n```\n\n", strings.Join(s.commands, "`, `"), s.text)
	}
	return b.String()
}

func runnable(above *cobra.Command) (list []*cobra.Command) {
	for _, c := range above.Commands() {
		if c.IsAvailableCommand() && c.Name() != "completion" {
			if c.Runnable() {
				list = append(list, c)
			}
			list = append(list, runnable(c)...)
		}
	}
	return list
}

// helpParagraph is a paragraph with the commands whose help has it.
type helpParagraph struct {
	text     string
	commands []string
}

// sharedParagraphs leaves out single lines, such as an exit status, which are shorter than a link.
func sharedParagraphs(commands []*cobra.Command) (list []helpParagraph) {
	for _, c := range commands {
		for text := range strings.SplitSeq(c.Long, "\n\n") {
			at := slices.IndexFunc(list, func(p helpParagraph) bool { return p.text == text })
			if at < 0 {
				at, list = len(list), append(list, helpParagraph{text: text})
			}
			list[at].commands = append(list[at].commands, c.CommandPath())
		}
	}
	return slices.DeleteFunc(list, func(p helpParagraph) bool { return len(p.commands) < 2 || !strings.Contains(p.text, "\n") })
}

func commandSection(b *strings.Builder, c *cobra.Command, shared []helpParagraph) {
	own := slices.DeleteFunc(strings.Split(c.Long, "\n\n"), func(text string) bool {
		return slices.ContainsFunc(shared, func(p helpParagraph) bool { return p.text == text })
	})
	long := strings.Join(own, "\n\n")
	fmt.Fprintf(b, "## %s\n\n%s.", c.CommandPath(), strings.TrimSuffix(c.Short, "."))
	if long != c.Long {
		b.WriteString(" See also [the notes for several commands](#notes-for-several-commands).")
	}
	fmt.Fprintf(b, "\n\n```text\n%s %s\n", c.Parent().CommandPath(), c.Use)
	for _, text := range []string{long, c.Example} {
		if text != "" {
			fmt.Fprintf(b, "\n%s\n", strings.Trim(text, "\n"))
		}
	}
	b.WriteString("```\n\n")
	rows := ""
	c.NonInheritedFlags().VisitAll(func(f *pflag.Flag) {
		if f.Hidden || f.Name == "help" {
			return
		}
		value, usage := describe(f)
		name := strings.TrimSpace("--" + f.Name + " " + value)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		cell := strings.NewReplacer("|", `\|`, "\n", " ").Replace
		rows += fmt.Sprintf("| `%s` | %s |\n", cell(name), cell(usage))
	})
	if rows != "" {
		b.WriteString("| flag | meaning |\n|---|---|\n" + rows + "\n")
	}
}

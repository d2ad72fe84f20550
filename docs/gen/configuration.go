package gen

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
)

// Configuration returns the tables and keys of the file, for
// docs/configuration.md.
func Configuration(tables []*Table) string {
	var b strings.Builder
	for _, t := range tables {
		fmt.Fprintf(&b, "## `%s`\n\n", t.header())
		for _, p := range t.intro {
			fmt.Fprintf(&b, "%s\n\n", markdown(p))
		}
		for i, e := range t.keys {
			for _, p := range e.head {
				fmt.Fprintf(&b, "\n%s\n\n", markdown(p))
			}
			if i == 0 || len(e.head) > 0 {
				b.WriteString("| key | type | default | meaning |\n|---|---|---|---|\n")
			}
			fmt.Fprintf(&b, "| <a id=\"%s.%s\"></a>`%s` | %s | %s | %s |\n", t.path, e.name, e.name, cell(e.kind()), cell(e.deflt()), cell(e.meaning()))
		}
		b.WriteString("\n")
	}
	return strings.ReplaceAll(b.String(), "\n\n\n", "\n\n")
}

// kind is the type in Markdown; of an inline table what is in it.
func (e *entry) kind() string {
	if len(e.inside) == 0 {
		return markdown(e.typ)
	}
	var list []string
	for _, k := range e.inside {
		list = append(list, fmt.Sprintf("`%s` (%s)", k.Name, k.Type))
	}
	return "table: " + strings.Join(list, ", ")
}

func (e *entry) deflt() string {
	switch {
	case e.needed != "":
		return markdown(e.needed)
	case e.isValue:
		return "`" + e.std + "`"
	}
	return markdown(cmp.Or(e.std, "–"))
}

func (e *entry) meaning() string {
	text := markdown(e.text)
	if ex := e.example(); ex != "" {
		text = strings.TrimSuffix(text, ".") + ". Example: `" + ex + "`"
	}
	return strings.TrimPrefix(text, ". ")
}

// cell keeps a text in its cell of a table.
func cell(s string) string { return strings.ReplaceAll(s, "|", `\|`) }

var (
	aPage    = regexp.MustCompile(`\b(?:docs/)?([a-z0-9-]+\.md)\b`)
	aCommand = regexp.MustCompile(`^"((?:ipvsd|ipvsadm|ip|ps) .*)"$`)
	someCode = regexp.MustCompile(strings.Join([]string{
		"`[^`]*`", // marked already
		`(?:[a-z_]+ = )?(?:"[^"]*"|\[[^\]]*"[^\]]*\]|\{[^}]*\})`, // a string, list or inline table, perhaps with its key
		`\[\[?[a-z.]+\]\]?`,            // the header of a table
		`\b[a-z0-9]+(?:_[a-z0-9]+)+\b`, // a key
	}, "|"))
)

// markdown marks what is code in a comment: values, tables, keys and commands.
// It also makes links of the names of pages.
func markdown(s string) string {
	s = someCode.ReplaceAllStringFunc(s, func(code string) string {
		code = aCommand.ReplaceAllString(code, "$1")
		return "`" + strings.Trim(code, "`") + "`"
	})
	return aPage.ReplaceAllString(s, "[$1]($1)")
}

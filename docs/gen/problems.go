package gen

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/ipvsd/ipvsd/director/status"
)

// Problems returns the table of docs/problems.md. It fails unless problemDescriptions has exactly these codes.
func Problems(kinds []status.ProblemKind) (string, error) {
	var b strings.Builder
	var errs []error
	b.WriteString("| code | severity | meaning | example | fix |\n|---|---|---|---|---|\n")
	known := map[string]bool{}
	for _, k := range kinds {
		known[k.Code] = true
		d := problemDescriptions[k.Code]
		example := d.example(k)
		if d.meaning == "" {
			errs = append(errs, fmt.Errorf("describe the problem %s in docs/gen/problem_descriptions.go", k.Code))
		} else if strings.Contains(example, "%!") {
			errs = append(errs, fmt.Errorf("the example of the problem %s doesn't fit its text: %s", k.Code, example))
		}
		cure := strings.NewReplacer(`"`, "`", "|", `\|`).Replace(cmp.Or(k.Cure, "–"))
		fmt.Fprintf(&b, "| `%s` | %s | %s | `%s` | %s |\n", k.Code, severityText(k), d.meaning, example, cure)
	}
	for code := range problemDescriptions {
		if !known[code] {
			errs = append(errs, fmt.Errorf("there is no problem %s; remove it from docs/gen/problem_descriptions.go", code))
		}
	}
	return b.String(), errors.Join(errs...)
}

func severityText(k status.ProblemKind) string {
	text := k.Severity
	if k.Standby != "" {
		text += "; on a standby " + k.Standby
	}
	if k.WarnsFor != "" {
		text += "; for `" + k.WarnsFor + "` warning"
	}
	if k.Planned {
		text += ", but exit status 0"
	}
	return text
}

// problemDescription is what the manual says about a code.
//
// The words in args and reason are copied from the code, and a test looks for them there. Values, and words of the kernel
// or a library, stand in braces.
type problemDescription struct {
	meaning string
	args    []any // for status.ProblemKind.Text
	reason  string
}

// example returns the text of the problem as "ipvsd status" prints it.
func (d problemDescription) example(k status.ProblemKind) string {
	text := strings.TrimSuffix(fmt.Sprintf(k.Text, d.args...)+": "+d.reason, ": ")
	return strings.NewReplacer("{", "", "}", "").Replace(text)
}

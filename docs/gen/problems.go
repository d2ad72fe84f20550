package gen

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"github.com/ipvsd/ipvsd/director/status"
)

// Problems returns the table of docs/problems.md.
func Problems(kinds []status.ProblemKind) string {
	var b strings.Builder
	b.WriteString("| code | severity | text | cure |\n|---|---|---|---|\n")
	verb := regexp.MustCompile(`%[sd]`)
	for _, k := range kinds {
		severity := k.Severity
		if k.Standby != "" {
			severity += "; on a standby " + k.Standby
		}
		if k.Planned {
			severity += ", but exit status 0"
		}
		cure := strings.ReplaceAll(cmp.Or(k.Cure, "–"), `"`, "`")
		fmt.Fprintf(&b, "| `%s` | %s | %s | %s |\n", k.Code, severity, verb.ReplaceAllString(k.Text, "…"), cure)
	}
	return b.String()
}

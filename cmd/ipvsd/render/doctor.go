package render

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/doctor"
	"github.com/ipvsd/ipvsd/director/table"
)

// DoctorReport is the output of `ipvsd doctor --json`.
type DoctorReport struct {
	Machine  string           `json:"machine"`  // description of this machine
	Findings []doctor.Finding `json:"findings"` // remaining findings, the most serious kinds first
	Fixed    []string         `json:"fixed"`    // changes that --fix made, with old and new values
	Failed   []string         `json:"failed"`   // changes that --fix tried without success
	Lasting  []string         `json:"lasting"`  // commands that make the changes persistent
	Skipped  []string         `json:"unseen"`   // what could not be checked, and why

	// Clocks is the number of seconds by which the clock of each other director is ahead of
	// this machine's clock. Directors that did not reply are missing.
	Clocks map[string]float64 `json:"clocks,omitempty"`
}

// DoctorFlags are the flags of `ipvsd doctor` that change its text.
type DoctorFlags struct{ Fix bool }

// Doctor writes the text of `ipvsd doctor`.
func Doctor(w io.Writer, x DoctorReport, flags DoctorFlags) error {
	r := &renderer{opts: OptionsFor(w)}
	r.examination(x, flags)
	return r.flush(w)
}

func (r *renderer) examination(x DoctorReport, o DoctorFlags) {
	r.title("", "This is "+x.Machine+".")
	for _, s := range x.Fixed {
		r.labelled("fixed", terminal.Green, s)
	}
	for _, s := range x.Failed {
		r.labelled("failed", terminal.Red, s)
	}
	styles := map[doctor.Severity]terminal.Style{doctor.Error: terminal.Red, doctor.Warning: terminal.Yellow, doctor.Note: terminal.Dim}
	counts := map[doctor.Severity]int{}
	fixable := 0
	for _, f := range x.Findings {
		counts[f.Severity]++
		if f.Fixable {
			fixable++
		}
		r.newline()
		r.write(styles[f.Severity], fmt.Sprintf("%-*s", labelWidth, f.Severity))
		for i, line := range terminal.Wrap(f.Check+": "+terminal.Clean(f.Object), r.opts.Width-labelWidth) {
			r.out.WriteString(strings.Repeat(" ", min(i, 1)*labelWidth))
			r.write(terminal.Bold, line)
			r.newline()
		}
		if f.Reason != "" {
			r.labelled("", terminal.Plain, f.Reason)
		}
		for line := range strings.Lines(f.Fix) {
			r.labelledLines("fix", terminal.Plain, terminal.Fold(terminal.Clean(line), r.opts.Width-labelWidth))
		}
	}
	for _, s := range x.Skipped {
		r.newline()
		r.labelled("skipped", terminal.Yellow, s)
	}
	tally := ""
	for _, s := range []doctor.Severity{doctor.Error, doctor.Warning, doctor.Note} {
		if n := counts[s]; n > 0 {
			tally += ", " + table.Count(n, string(s))
		}
	}
	// Many healthy directors have these two notes.
	switch rest := slices.DeleteFunc(slices.Clone(x.Findings), func(f doctor.Finding) bool { return f.Check == "hash-size" }); {
	case len(rest) == 0:
		tally = "nothing found" + tally
	case len(rest) == 1 && rest[0].Check == "local-clients":
		tally = "nothing found for clients on other machines" + tally
	}
	r.newline()
	advice := ""
	if fixable > 0 && !o.Fix {
		advice = fmt.Sprintf("; `ipvsd doctor --fix` fixes %d of them", fixable)
	}
	r.title(strings.TrimPrefix(tally, ", "), advice)
	if len(x.Lasting) > 0 {
		r.out.WriteString("What was fixed lasts until the next boot. To keep it:\n")
		for _, line := range slices.Compact(slices.Sorted(slices.Values(x.Lasting))) {
			fmt.Fprintln(terminal.Folding(&r.out, r.opts.Width), "  "+line)
		}
	}
}

package render

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// differenceKinds has the words for each kind of difference, in the order of the summary.
var differenceKinds = []struct{ kind, words string }{
	{status.OutSooner, "removed sooner by ipvsd"},
	{status.OutLater, "removed later by ipvsd"},
	{status.InSooner, "restored sooner by ipvsd"},
	{status.InLater, "restored later by ipvsd"},
	{status.DiffersOut, "removed only by ipvsd"},
	{status.DiffersIn, "in service only with ipvsd"},
	{status.DiffersWeight, "different weight"},
	{status.DiffersSettings, "different settings"},
}

// Shadow writes the summary of a director with --shadow.
func Shadow(w io.Writer, s status.Shadow) error {
	r := &renderer{opts: OptionsFor(w)}
	r.shadow(&s)
	return r.flush(w)
}

// shadow writes how the table of a director with --shadow differs from the kernel's. It is also the summary at its end.
func (r *renderer) shadow(s *status.Shadow) {
	if s == nil {
		return
	}
	r.newline()
	if s.Since.IsZero() {
		r.labelled("shadow", terminal.Yellow, "nothing is compared yet; that needs root, IPVS in the kernel, and a check result for each real server")
		return
	}
	rows, ended := [][]cell{heading("ENDED DIFFERENCES", "TIMES", "AVERAGE", "LONGEST", "IN ALL")}, 0
	for _, k := range differenceKinds {
		if t := s.Totals[k.kind]; t.Count > 0 {
			ended += int(t.Count)
			rows = append(rows, []cell{
				{text: k.words},
				{text: fmt.Sprint(t.Count)},
				{text: lasted(t.Seconds / float64(t.Count))},
				{text: lasted(t.Longest)},
				{text: lasted(t.Seconds)},
			})
		}
	}
	r.labelled("shadow", terminal.Plain, fmt.Sprintf("compared with the IPVS table for %s: %s, %d of them open",
		r.age(s.Since), table.Count(ended+s.Differing, "difference"), s.Differing))
	if t := s.Totals[status.OutSooner]; t.Count > 0 {
		r.labelled("", terminal.Green, "ipvsd would have removed failed real servers "+lasted(t.Seconds/float64(t.Count))+" sooner on average")
	}
	if t := s.Totals[status.OutLater]; t.Count > 0 {
		r.labelled("", terminal.Yellow, fmt.Sprintf("%s ipvsd would have removed a real server later, by %s on average",
			table.Count(int(t.Count), "time"), lasted(t.Seconds/float64(t.Count))))
	}
	if len(s.NotInFile) > 0 {
		r.labelled("", terminal.Yellow, "not compared, because they are not in the configuration: "+config.JoinNames(s.NotInFile))
	}
	if ended > 0 {
		r.newline()
		r.rows(0, rows)
	}
	r.differences("Open differences:", s.Open)
	latest := slices.Clone(s.Recent[max(len(s.Recent)-10, 0):])
	slices.Reverse(latest)
	r.differences("Latest ended differences:", latest)
}

func (r *renderer) differences(title string, list []status.Difference) {
	var entries []cell
	for _, d := range list {
		words := d.Kind
		for _, k := range differenceKinds {
			if k.kind == d.Kind {
				words = k.words
			}
		}
		text := fmt.Sprintf("%s %s: %s, for %s (ipvsd: %s; kernel: %s); why: %s", d.Since.Local().Format(time.DateTime),
			strings.TrimSpace(d.Virtual+" "+config.WithoutZeroPort(d.Real)), words, lasted(d.Seconds),
			d.Ipvsd, d.Kernel, d.Why)
		entries = append(entries, cell{text: strings.Join(terminal.Wrap(terminal.Clean(text), r.opts.Width-4), "\n    ")})
	}
	r.list(title, entries)
}

func lasted(seconds float64) string {
	if seconds < 100 {
		return fmt.Sprintf("%.1fs", seconds)
	}
	return Span(time.Duration(seconds) * time.Second)
}

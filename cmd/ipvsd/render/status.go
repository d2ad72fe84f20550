// Package render owns the text that shows the state of a director: the status, its live view, the line for Nagios, and the
// doctor's report. It decides layout, order and colors; packages status and doctor decide what is a problem.
package render

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/pair"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// Options describe how to format a status.
type Options struct {
	Now   time.Time // reference time for ages
	Width int       // number of columns; longer text is wrapped; 0: no limit
	Color bool

	Arranged View // selection and order of the table
}

// Status writes the full status: the daemon, the table, the addresses, the cluster, and
// finally the problems.
func Status(w io.Writer, st status.Status, o Options) error {
	_, err := io.WriteString(w, statusText(st, o))
	return err
}

func statusText(st status.Status, o Options) string {
	r := &renderer{opts: o}
	r.head(&st)
	if !onlyAddresses(&st) {
		r.newline()
		r.table(&st)
	}
	r.held(&st)
	r.addresses(st.Addresses)
	r.cluster(&st)
	r.shadow(st.Shadow)
	r.problems("Problems:", terminal.Red, DistinctProblems(&st))
	r.problems("Notices:", terminal.Yellow, Notices(&st))
	return r.out.String()
}

// onlyAddresses reports whether the director has addresses but no virtual services. It then
// uses no IPVS.
func onlyAddresses(st *status.Status) bool { return len(st.Virtuals) == 0 && len(st.Addresses) > 0 }

// Table writes only the table of virtual services and real servers.
func Table(w io.Writer, st status.Status, o Options) error {
	r := &renderer{opts: o}
	r.table(&st)
	return r.flush(w)
}

type renderer struct {
	opts Options
	out  bytes.Buffer
}

func (r *renderer) write(s terminal.Style, text string) {
	if r.opts.Color {
		text = s.Apply(text)
	}
	r.out.WriteString(text)
}

func (r *renderer) flush(w io.Writer) error {
	_, err := w.Write(r.out.Bytes())
	return err
}

func (r *renderer) newline() { r.out.WriteByte('\n') }

// title writes a paragraph that begins in bold.
func (r *renderer) title(bold, rest string) {
	text := strings.Join(terminal.Wrap(bold+rest, r.opts.Width), "\n")
	end := min(len(bold), len(text))
	r.write(terminal.Bold, text[:end])
	r.out.WriteString(text[end:] + "\n")
}

func (r *renderer) head(st *status.Status) {
	r.title("ipvsd "+terminal.Clean(st.Version), fmt.Sprintf(", %s, pid %d, running %s", Role(st), st.PID, r.age(st.Started)))

	r.labelled("file", terminal.Plain, fmt.Sprintf("%s, loaded %s ago", st.Config.File, r.age(st.Config.Loaded)))
	if t := st.Config.Trial; t != nil {
		r.labelled("", terminal.Yellow, fmt.Sprintf("applied by %s, not confirmed yet: run \"ipvsd confirm\" within %s, or it is rolled back",
			t.By, t.Deadline.Sub(r.opts.Now).Round(time.Second)))
	}
	for _, note := range st.Config.Notes {
		r.labelled("", terminal.Yellow, note)
	}
	if st.Config.Error != "" {
		r.labelled("", terminal.Yellow, "the last configuration change is not in effect:")
		for line := range strings.Lines(st.Config.Error) {
			r.labelled("", terminal.Yellow, line)
		}
	}
	if !onlyAddresses(st) && st.Shadow == nil || st.Kernel.Error != "" || st.Kernel.ReadError != "" {
		r.kernel(&st.Kernel)
	}
	if d := st.Doctor; d != nil && d.Findings > 0 {
		r.labelled("doctor", terminal.Yellow, table.Count(d.Findings, "finding")+"; run \"ipvsd doctor\"")
	}

	if onlyAddresses(st) {
		r.labelled("virtual", terminal.Plain, "no virtual services, only VIPs")
		return
	}
	services, servers := Tally(st)
	r.labelled("virtual", terminal.Plain, services)
	r.labelled("real", terminal.Plain, servers)
}

// Role returns the role of a director in words, such as "standby".
func Role(st *status.Status) string {
	if c := st.Cluster; c != nil {
		active := 0
		for i := range c.Groups {
			if c.Groups[i].Active() {
				active++
			}
		}
		if active > 0 && active < len(c.Groups) {
			return fmt.Sprintf("active for %d of %d groups", active, len(c.Groups))
		}
	}
	if st.Shadow != nil {
		return "shadow (changes nothing)"
	}
	if len(st.Addresses) > 0 && st.Addresses[0].Unmanaged {
		return "VIPs managed by another program"
	}
	if st.Cluster == nil && len(st.Addresses) == 0 && slices.ContainsFunc(st.Virtuals, byMark) && pair.ActsAlone(st) {
		return "VIPs managed by another program" // the director knows none, so it can't tell whether it is the active one
	}
	if st.Active {
		return "active"
	}
	return "standby"
}

func byMark(v status.Virtual) bool { return strings.HasPrefix(v.Service, "fwmark") }

func (r *renderer) kernel(k *status.Kernel) {
	text := "IPVS table in sync, checked " + r.age(k.Synced) + " ago"
	if k.Synced.IsZero() {
		text = "IPVS table not programmed yet"
	} else if k.Error != "" {
		text = "IPVS table last in sync " + r.age(k.Synced) + " ago"
	}
	if k.Foreign > 0 {
		text += ", " + table.Count(k.Foreign, "virtual service") + " not managed by this director"
	}
	r.labelled("kernel", terminal.Plain, text)
	if k.Error != "" {
		r.labelled("", terminal.Red, k.Error)
	}
	if k.ReadError != "" {
		r.labelled("", terminal.Red, "weights and connections unknown: "+k.ReadError)
	}
	if drift := driftText(k.Drifts); drift != "" {
		r.labelled("drift", terminal.Plain, "outside changes repaired since the start: "+drift)
	}
}

// driftText lists what other programs changed in the kernel, the most frequent first.
func driftText(drifts map[string]uint64) string {
	kinds := slices.SortedFunc(maps.Keys(drifts), func(a, b string) int {
		return cmp.Or(cmp.Compare(drifts[b], drifts[a]), cmp.Compare(a, b))
	})
	var parts []string
	for _, kind := range kinds {
		if n := drifts[kind]; n > 0 {
			noun, state, _ := strings.Cut(kind, "_")
			noun = cmp.Or(map[string]string{"real": "real server", "service": "virtual service"}[noun], noun)
			parts = append(parts, table.Count(int(n), noun)+" "+state)
		}
	}
	return strings.Join(parts, ", ")
}

// labelWidth is the width of the label column at the top of the status.
const labelWidth = 9

// labelled writes a paragraph with a label in front, wrapped at the width.
func (r *renderer) labelled(label string, s terminal.Style, text string) {
	r.labelledLines(label, s, terminal.Wrap(terminal.Clean(text), r.opts.Width-labelWidth))
}

func (r *renderer) labelledLines(label string, s terminal.Style, lines []string) {
	for _, line := range lines {
		r.write(terminal.Dim, fmt.Sprintf("%-*s", labelWidth, label))
		r.write(s, line)
		r.newline()
		label = ""
	}
}

func (r *renderer) addresses(list []status.Address) {
	if len(list) == 0 {
		return
	}
	rows := [][]cell{heading("ADDRESS", "INTERFACE", "STATE")}
	for _, a := range list {
		s, text := stateStyle(a.State), a.State
		switch {
		case a.Unmanaged && a.Interface == "lo": // as on a standby that also serves, or on the holder of a routed VIP
			text = "only on lo, managed by another program"
		case a.Unmanaged && a.State == status.AddressOwn:
			text = "here, managed by another program"
		case a.Unmanaged:
			text = "not here, managed by another program"
		case a.State == status.AddressAdded:
			text = "added by ipvsd " + r.age(a.Since) + " ago"
		case a.NotRestored:
			text = "this machine's own address, which ipvsd won't restore; " +
				`before you retire whatever adds it, run "ipvsd adopt"`
		case a.State == status.AddressOwn:
			text = "this machine's own address"
		case a.Holder != "":
			text += ": on " + a.Holder
		}
		if a.Error != "" {
			s = terminal.Red
			text += ": " + a.Error
		}
		rows = append(rows, []cell{{text: a.Address}, {text: cmp.Or(a.Interface, "-")}, {text: text, style: s}})
	}
	r.newline()
	r.rows(0, rows)
}

// held lists the real servers that have a hold or leave by themselves, which are hard to find in a long table.
func (r *renderer) held(st *status.Status) {
	var list []cell
	for i := range st.Virtuals {
		v := &st.Virtuals[i]
		for j := range v.Reals {
			if real := &v.Reals[j]; real.Hold != nil || real.LeavesByItself() {
				var lines []string
				for _, text := range r.holdTexts(v, real) {
					lines = append(lines, terminal.Wrap(terminal.Clean(text), r.opts.Width-4)...)
				}
				list = append(list, cell{text: strings.Join(lines, "\n    "), style: stateStyle(real.ShownState())})
			}
		}
	}
	r.list("Maintenance:", list)
}

// holdTexts says why a real server is out. Several holds get a line each.
func (r *renderer) holdTexts(v *status.Virtual, real *status.Real) []string {
	head := fmt.Sprintf("%s of %s is %s", real.Label(), v.Label(), StateWords(real.ShownState()))
	if len(real.Holds) < 2 {
		return []string{head + ": " + real.Reason}
	}
	texts := []string{fmt.Sprintf("%s, with %d holds:", head, len(real.Holds))}
	for _, h := range real.Holds {
		texts = append(texts, fmt.Sprintf("%s ago: %s", r.age(h.Since), h.Cause()))
	}
	return texts
}

// list writes the first of many entries below a title.
func (r *renderer) list(title string, entries []cell) {
	const most = 30
	if len(entries) == 0 {
		return
	}
	r.newline()
	r.write(terminal.Bold, title)
	r.newline()
	for _, c := range entries[:min(most, len(entries))] {
		r.out.WriteString("  ")
		r.write(c.style, c.text)
		r.newline()
	}
	if more := len(entries) - most; more > 0 {
		fmt.Fprintf(&r.out, "  and %d more; --json has all\n", more)
	}
}

// problems prints the problems. The cure for a kind stands once.
func (r *renderer) problems(title string, style terminal.Style, problems []status.Problem) {
	var list []cell
	cures := map[string]bool{}
	for _, p := range problems {
		lines := terminal.Wrap(terminal.Clean(p.Text), r.opts.Width-4)
		if p.Cure != "" && !cures[p.Cure] {
			cures[p.Cure] = true
			lines = append(lines, terminal.Fold(terminal.Clean(p.Cure), r.opts.Width-4)...)
		}
		list = append(list, cell{text: strings.Join(lines, "\n    "), style: style})
	}
	r.list(title, list)
}

// Notices returns the problems with the severity info that report a failure.
func Notices(st *status.Status) []status.Problem {
	return slices.DeleteFunc(slices.Clone(st.Notices), status.Problem.OnlyInforms)
}

// DistinctProblems returns each problem once. The text of one that only other directors have begins with their names.
func DistinctProblems(st *status.Status) (list []status.Problem) {
	directors := map[[2]string][]string{}
	for _, p := range st.Problems {
		key := [2]string{p.Severity, p.Text}
		if directors[key] == nil {
			list = append(list, p)
		}
		directors[key] = append(directors[key], p.Director)
	}
	for i, p := range list {
		if st.Cluster != nil && p.Director != st.Cluster.Name {
			list[i].Text = "on " + strings.Join(directors[[2]string{p.Severity, p.Text}], " and ") + ": " + p.Text
		}
	}
	return list
}

// Tally counts the virtual services and the real servers by state.
func Tally(st *status.Status) (virtuals, reals string) {
	const keptOut = "kept out"
	services, servers := map[string]int{}, map[string]int{}
	for i := range st.Virtuals {
		services[st.Virtuals[i].State()]++
		for _, real := range st.Virtuals[i].Reals {
			if real.KeptOut() {
				servers[keptOut]++
			} else {
				servers[real.ShownState()]++
			}
		}
	}
	delete(servers, status.StateFallback)
	states := []string{
		status.StateUp, status.StateFallback, status.StateDown, status.StateUnknown, status.StateUnchecked, status.StateLeaving,
		status.StateDraining, status.StateDrained, status.StateDisabled, status.StateMaintenance, keptOut,
	}
	return countStates("service", services, states), countStates("server", servers, states)
}

// countStates returns how many there are in total and in each state, such as "3 servers: 2 up,
// 1 down". The first state is always in the text.
func countStates(noun string, counts map[string]int, states []string) string {
	all := 0
	for _, n := range counts {
		all += n
	}
	text := table.Count(all, noun) + ":"
	for i, s := range states {
		if n := counts[s]; i == 0 {
			text += fmt.Sprintf(" %d %s", n, s)
		} else if n > 0 {
			text += fmt.Sprintf(", %d %s", n, s)
		}
	}
	return text
}

// age formats how long ago t was.
func (r *renderer) age(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return Span(max(r.opts.Now.Sub(t), 0))
}

// Span formats a duration roughly, in one unit.
func Span(d time.Duration) string {
	switch {
	case d < 100*time.Second:
		return fmt.Sprintf("%ds", d/time.Second)
	case d < 100*time.Minute:
		return fmt.Sprintf("%dm", d/time.Minute)
	case d < 48*time.Hour:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return fmt.Sprintf("%dd", d/(24*time.Hour))
}

// OptionsFor returns the options for w: color and limited width on a terminal, the full text
// elsewhere.
func OptionsFor(w io.Writer) Options {
	o := Options{Now: time.Now(), Width: terminal.Width(w)}
	if _, ok := terminal.File(w); ok {
		o.Color = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	}
	return o
}

// StateWords returns a state as it follows "is".
func StateWords(state string) string {
	if state == status.StateMaintenance {
		return "in maintenance"
	}
	return state
}

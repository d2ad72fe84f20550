package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/director/table"
)

// renderOptions describe how to format a status.
type renderOptions struct {
	now   time.Time // reference time for ages
	width int       // number of columns; longer text is cut; 0: no limit
	color bool

	arranged viewOptions // selection and order of the table
}

// renderStatus writes the full status: the daemon, the table, the addresses, the cluster, and
// finally the problems.
func renderStatus(w io.Writer, st status.Status, o renderOptions) error {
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
	r.problems(&st)
	_, err := w.Write(r.out.Bytes())
	return err
}

// onlyAddresses reports whether the director has addresses but no virtual services. It then
// uses no IPVS.
func onlyAddresses(st *status.Status) bool { return len(st.Virtuals) == 0 && len(st.Addresses) > 0 }

func renderTable(w io.Writer, st status.Status, o renderOptions) error {
	r := &renderer{opts: o}
	r.table(&st)
	_, err := w.Write(r.out.Bytes())
	return err
}

type renderer struct {
	opts renderOptions
	out  bytes.Buffer
}

func (r *renderer) write(s terminal.Style, text string) {
	if r.opts.color {
		text = s.Apply(text)
	}
	r.out.WriteString(text)
}

func (r *renderer) newline() { r.out.WriteByte('\n') }

func (r *renderer) head(st *status.Status) {
	r.write(terminal.Bold, "ipvsd "+terminal.Clean(st.Version))
	fmt.Fprintf(&r.out, ", %s, pid %d, running %s\n", role(st), st.PID, r.age(st.Started))

	r.labelled("file", terminal.Plain, fmt.Sprintf("%s, loaded %s ago", st.Config.File, r.age(st.Config.Loaded)))
	if t := st.Config.Trial; t != nil {
		r.labelled("", terminal.Yellow, fmt.Sprintf("on trial since %s applied it: without \"ipvsd confirm\" within %s, the previous file is loaded again",
			t.By, t.Deadline.Sub(r.opts.now).Round(time.Second)))
	}
	for _, note := range st.Config.Notes {
		r.labelled("", terminal.Yellow, note)
	}
	if st.Config.Error != "" {
		r.labelled("", terminal.Yellow, "the file has errors; until they are fixed, a reload is refused:")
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
		r.labelled("virtual", terminal.Plain, "no virtual services, only addresses")
		return
	}
	services, servers := tally(st)
	r.labelled("virtual", terminal.Plain, services)
	r.labelled("real", terminal.Plain, servers)
}

func role(st *status.Status) string {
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
		return "shadow (its table is only in memory)"
	}
	if len(st.Addresses) > 0 && st.Addresses[0].Unmanaged {
		return "addresses left to another program"
	}
	if st.Active {
		return "active"
	}
	return "standby"
}

func (r *renderer) kernel(k *status.Kernel) {
	text := "as wanted " + r.age(k.Synced) + " ago"
	if k.Synced.IsZero() {
		text = "not programmed yet"
	} else if k.Error != "" {
		text = "last " + text
	}
	if k.Foreign > 0 {
		text += ", " + table.Count(k.Foreign, "virtual service") + " of others left alone"
	}
	r.labelled("kernel", terminal.Plain, text)
	if k.Error != "" {
		r.labelled("", terminal.Red, k.Error)
	}
	if k.ReadError != "" {
		r.labelled("", terminal.Red, "weights and connections unknown: "+k.ReadError)
	}
	if drift := driftText(k.Drifts); drift != "" {
		r.labelled("drift", terminal.Plain, drift+", repaired since the start")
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
			parts = append(parts, fmt.Sprintf("%d %s", n, strings.ReplaceAll(kind, "_", " ")))
		}
	}
	return strings.Join(parts, ", ")
}

// labelWidth is the width of the label column at the top of the status.
const labelWidth = 9

// labelled writes a paragraph with a label in front, wrapped at the width.
func (r *renderer) labelled(label string, s terminal.Style, text string) {
	for _, line := range terminal.Wrap(terminal.Clean(text), r.opts.width-labelWidth) {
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
		case a.Unmanaged && a.State == status.AddressOwn:
			text = "here, managed by another program"
		case a.Unmanaged:
			text = "not here, managed by another program"
		case a.State == status.AddressAdded:
			text = "added by ipvsd " + r.age(a.Since) + " ago"
		case a.State == status.AddressOwn:
			text = "the host's own"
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

// held lists the real servers with an operator's override and the full reason, which does not
// fit into the last column of the table.
func (r *renderer) held(st *status.Status) {
	var list []cell
	for i := range st.Virtuals {
		v := &st.Virtuals[i]
		for j := range v.Reals {
			if real := &v.Reals[j]; real.Hold != nil {
				text := fmt.Sprintf("%s of %s is %s: %s", real.Address, v.Name, stateWords(real.State), real.Reason)
				lines := terminal.Wrap(terminal.Clean(text), r.opts.width-4)
				list = append(list, cell{text: strings.Join(lines, "\n    "), style: stateStyle(real.State)})
			}
		}
	}
	r.list("Held back:", list)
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

// cureMark separates a problem from its cure, which begins a new line.
const cureMark = "\n\t"

const conflictCure = "clients may bypass this director; if that is a real server, run \"ipvsd realserver setup\" there, " +
	"otherwise remove the address there"

// problems prints the problems that cause exit status 2.
func (r *renderer) problems(st *status.Status) {
	var list []cell
	for _, p := range problems(st) {
		var lines []string
		for _, part := range strings.SplitN(p, cureMark, 2) {
			lines = append(lines, terminal.Wrap(terminal.Clean(part), r.opts.width-4)...)
		}
		list = append(list, cell{text: strings.Join(lines, "\n    "), style: terminal.Red})
	}
	r.list("Problems:", list)
}

// problems returns everything that is wrong: a virtual service without a real server or whose
// clients fail, a real server that is not up, a missing address, a difference between the kernel
// and the desired state, a group without a holder, a missing director. A real server that an
// operator took out of service is not a problem.
func problems(st *status.Status) []string {
	var list []string
	if st.Kernel.Error != "" {
		list = append(list, "kernel: "+st.Kernel.Error)
	}
	if st.Kernel.ReadError != "" && st.Kernel.ReadError != st.Kernel.Error {
		list = append(list, "kernel: "+st.Kernel.ReadError)
	}
	for _, loop := range st.Stuck {
		list = append(list, "the event loop of the "+loop+" is stuck")
	}
	if st.DiskError != "" {
		list = append(list, "the state directory is out of date: "+st.DiskError)
	}
	list = append(list, clusterProblems(st.Cluster)...)
	list = append(list, shadowProblems(st.Shadow)...)
	if d := st.Doctor; d != nil && d.Error != "" {
		list = append(list, "doctor: "+d.Error+cureMark+strings.ReplaceAll(d.Cure, "\n", "; "))
	}
	for _, a := range st.Addresses {
		if a.Conflict != "" {
			list = append(list, fmt.Sprintf("address %s: another machine answers for it, too: %s", a.Address, a.Conflict+cureMark+conflictCure))
		}
		if a.State == status.AddressMissing || a.Error != "" {
			list = append(list, strings.TrimSuffix(fmt.Sprintf("address %s is %s: %s", a.Address, a.State, a.Error), ": "))
		}
	}
	for i := range st.Virtuals {
		v := &st.Virtuals[i]
		if f := v.ClientsFail; f != nil {
			list = append(list, fmt.Sprintf("%s: clients fail: %s", v.Name, f.Reason+cureMark+f.Cure))
		}
		if v.FailOpen != "" {
			list = append(list, v.Name+": "+v.FailOpen)
		}
		list = append(list, discoveryProblems(v)...)
		switch serviceState(v) {
		case status.StateFallback:
			list = append(list, v.Name+": too few real servers are up, the fallback has the traffic")
		case status.StateDown:
			list = append(list, v.Name+": no real server is up")
		}
		for _, real := range v.Reals {
			if real.Damped {
				list = append(list, fmt.Sprintf("%s: %s is %s", v.Name, real.Address, real.WeightReason))
			}
			switch real.State {
			case status.StateDown:
				text := fmt.Sprintf("%s: %s is down: %s", v.Name, real.Address, real.Reason)
				if len(real.UpOn) > 0 {
					text = fmt.Sprintf("%s: %s is down only here: %s; %s", v.Name, real.Address, real.Reason, real.WeightReason)
				}
				list = append(list, text)
			case status.StateUnknown:
				list = append(list, fmt.Sprintf("%s: %s has no check result yet", v.Name, real.Address))
			}
		}
	}
	return list
}

// discoveryProblems returns what is wrong with the source in [virtual.discover].
func discoveryProblems(v *status.Virtual) []string {
	d := v.Discovery
	if d == nil {
		return nil
	}
	var list []string
	if d.Error != "" {
		list = append(list, fmt.Sprintf("%s: %s: %s; still in use: %s", v.Name, d.Source, d.Error, table.Count(d.Servers, "real server")))
	}
	if d.Held > 0 {
		list = append(list, fmt.Sprintf("%s: %d of %d real servers vanished from %s at once; they stay for a minute", v.Name, d.Held, d.Servers, d.Source))
	}
	for _, reason := range d.Refused {
		list = append(list, fmt.Sprintf("%s: %s: %s", v.Name, d.Source, reason))
	}
	return list
}

// clusterProblems returns the problems with groups, directors and connection synchronization.
func clusterProblems(c *cluster.Status) []string {
	if c == nil {
		return nil
	}
	var list []string
	for i := range c.Groups {
		if g := &c.Groups[i]; g.Holder == "" {
			list = append(list, strings.TrimSuffix(fmt.Sprintf("group %s: no director holds it: %s", g.Name, g.Reason), ": "))
		}
	}
	for i := range c.Members {
		if m := &c.Members[i]; severity(m.State) == sevFailed {
			list = append(list, strings.TrimSuffix(fmt.Sprintf("director %s is %s: %s", cmp.Or(m.Name, m.Address), m.State, m.Error), ": "))
		}
	}
	if s := c.Sync; s.Error != "" || s.Enabled && !s.Running {
		list = append(list, "sync: "+cmp.Or(s.Error, "not running"))
	}
	for _, p := range c.Problems {
		list = append(list, "cluster: "+p)
	}
	return list
}

// serviceState returns the state of a virtual service, in the words for real servers: up if a
// real server is up, and unchecked if only unchecked ones get the traffic.
func serviceState(v *status.Virtual) string {
	has := func(match func(status.Real) bool) bool { return slices.ContainsFunc(v.Reals, match) }
	switch {
	case v.Up && !v.Fallback:
		return status.StateUp
	case !v.Up && has(func(r status.Real) bool { return r.State == status.StateUnchecked && r.InKernel && r.Weight > 0 }):
		return status.StateUnchecked
	case v.Fallback:
		return status.StateFallback
	case has(func(r status.Real) bool { return r.State == status.StateUnknown }):
		return status.StateUnknown
	}
	return status.StateDown
}

// tally counts the virtual services and the real servers by state.
func tally(st *status.Status) (virtuals, reals string) {
	services, servers := map[string]int{}, map[string]int{}
	for i := range st.Virtuals {
		services[serviceState(&st.Virtuals[i])]++
		for _, real := range st.Virtuals[i].Reals {
			servers[real.State]++
		}
	}
	delete(servers, status.StateFallback)
	states := []string{
		status.StateUp, status.StateFallback, status.StateDown, status.StateUnknown, status.StateUnchecked, status.StateLeaving,
		status.StateDraining, status.StateDrained, status.StateDisabled, status.StateMaintenance,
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
	return span(max(r.opts.now.Sub(t), 0))
}

// span formats a duration roughly, in one unit.
func span(d time.Duration) string {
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

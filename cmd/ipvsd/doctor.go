package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/doctor"
	"github.com/ipvsd/ipvsd/director/table"
)

func newDoctorCommand(e *env) *cobra.Command {
	var o doctorOptions
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Find problems of this machine, and fix them with --fix",
		Long: `Checks the kernel, its modules and sysctls, interfaces, routes, ports, other
programs that write to the IPVS table, and the key file. It also sends ARP requests
and neighbor solicitations to find out which machines have the virtual addresses.
These have no sender address, so they don't change the neighbors' caches. Many
checks depend on the file; without one, only what every machine needs is checked.
A real server that "ipvsd realserver setup" prepared is checked, too.
docs/doctor.md lists all checks.

--fix sets sysctls, loads modules, makes the key file unreadable for other users,
repairs the setup of a real server, and prints old and new values. It asks no
questions and stops no program. Below /etc it writes only what "ipvsd realserver
setup --persist" wrote there, and for FTP a file that loads ip_vs_ftp at boot. It
prints what to write to keep the other changes after a reboot.

Exit status: 0 nothing found (notes don't count), 2 problems found, 1 error.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.named = cmd.Flags().Changed("config")
			return e.doctor(cmd.Context(), o)
		},
	}
	fileFlag(c, &o.file)
	socketFlag(c, &o.socket)
	c.Flags().BoolVar(&o.fix, "fix", false, "fix what can be fixed at run time")
	c.Flags().BoolVar(&o.asJSON, "json", false, "print the result as JSON")
	return c
}

type doctorOptions struct {
	file, socket string
	named        bool // the operator named the file
	fix, asJSON  bool
}

// report is the output of `ipvsd doctor --json`.
type report struct {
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

func (e *env) doctor(ctx context.Context, o doctorOptions) error {
	host := doctor.ThisMachine
	out := report{Fixed: []string{}, Failed: []string{}, Lasting: []string{}, Skipped: []string{}}
	tried := map[doctor.Action]bool{}
	for again := true; again; {
		asked, unseen, err := o.ask(ctx)
		if err != nil {
			return err
		}
		facts := host.Gather(ctx, asked)
		if err := ctx.Err(); err != nil {
			return err
		}
		out.Machine, out.Findings = machine(o.file, facts), append([]doctor.Finding{}, doctor.Diagnose(facts)...)
		out.Skipped = append(append([]string{}, unseen...), facts.Unknown...)
		out.Clocks = map[string]float64{}
		for addr, s := range facts.Skews {
			out.Clocks[addr.String()] = s.Offset.Seconds()
		}
		again = o.fix && out.fix(host, asked, tried) // loading a module adds sysctls to check
	}
	var err error
	if o.asJSON {
		err = printJSON(e.stdout, out)
	} else {
		r := &renderer{opts: renderFor(e.stdout)}
		r.examination(out, o.fix)
		_, err = e.stdout.Write(r.out.Bytes())
	}
	if err == nil && doctor.Count(out.Findings) > 0 {
		err = &exitError{code: 2}
	}
	return err
}

// fix performs the actions of the findings that were not tried yet, and reports whether
// anything changed.
func (x *report) fix(host doctor.Sources, asked doctor.Request, tried map[doctor.Action]bool) (changed bool) {
	for _, f := range x.Findings {
		for _, a := range f.Actions {
			if tried[a] {
				continue
			}
			tried[a] = true
			done, err := host.Do(a)
			if err != nil {
				x.Failed = append(x.Failed, err.Error())
				continue
			}
			changed = true
			x.Fixed = append(x.Fixed, done.Done())
			if line, file := a.Persistent(); line != "" && !asked.SetsItself(f.Check) {
				x.Lasting = append(x.Lasting, fmt.Sprintf("echo '%s' >> %s", line, file))
			}
		}
	}
	return changed
}

// ask finds the running daemon and reads the configuration file: the one that the operator
// named, or else the daemon's, or else the default one. A missing file is an error only if
// the operator named it; a file with mistakes is a finding.
func (o *doctorOptions) ask(ctx context.Context) (a doctor.Request, unseen []string, err error) {
	a.Network = true
	switch st, err := api.NewClient(o.socket).Status(ctx); {
	case err == nil:
		a.PID, a.Virtuals = st.PID, st.Virtuals
		if !o.named {
			o.file = st.Config.File
		}
	case !errors.Is(err, api.ErrNoDaemon):
		unseen = append(unseen, fmt.Sprintf("the running director: %v", err))
	}
	_, statErr := os.Stat(o.file)
	cfg, _, err := config.Load(o.file)
	a.Config = cfg
	var mistakes config.Errors
	switch {
	case err == nil:
	case errors.Is(statErr, fs.ErrNotExist) && !o.named:
	case errors.Is(statErr, fs.ErrNotExist) || !errors.As(err, &mistakes):
		return a, nil, err
	default:
		a.Mistakes = mistakes
	}
	return a, unseen, nil
}

func machine(file string, f doctor.Facts) string {
	var parts []string
	switch {
	case f.Config != nil && f.PID != 0:
		parts = append(parts, fmt.Sprintf("a director with the file %s, pid %d", file, f.PID))
	case f.Config != nil:
		parts = append(parts, fmt.Sprintf("a director with the file %s, not running", file))
	case len(f.Mistakes) > 0:
		parts = append(parts, "a director whose file has errors")
	}
	if f.Node != nil {
		parts = append(parts, "a real server that ipvsd set up")
	}
	if len(parts) == 0 {
		parts = append(parts, fmt.Sprintf("neither a director (there is no %s) nor a real server that ipvsd set up", file))
	}
	return strings.Join(parts, ", and ") + "; Linux " + f.Release
}

func (r *renderer) examination(x report, fix bool) {
	fmt.Fprintf(&r.out, "This is %s.\n", x.Machine)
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
		r.write(terminal.Bold, f.Check)
		fmt.Fprintf(&r.out, ": %s\n", terminal.Clean(f.Object))
		if f.Reason != "" {
			r.labelled("", terminal.Plain, f.Reason)
		}
		for line := range strings.Lines(f.Fix) { // not wrapped, so that it can be copied
			r.write(terminal.Dim, fmt.Sprintf("%-*s", labelWidth, "cure"))
			fmt.Fprintf(&r.out, "%s\n", terminal.Clean(line))
		}
	}
	for _, s := range x.Skipped {
		r.newline()
		r.labelled("unseen", terminal.Yellow, s)
	}
	tally := ""
	for _, s := range []doctor.Severity{doctor.Error, doctor.Warning, doctor.Note} {
		if n := counts[s]; n > 0 {
			tally += ", " + table.Count(n, string(s))
		}
	}
	if len(x.Findings) == 1 && x.Findings[0].Check == "local-clients" { // nearly every healthy director has this note
		tally = "nothing found for clients on other machines" + tally
	}
	r.newline()
	r.write(terminal.Bold, cmp.Or(strings.TrimPrefix(tally, ", "), "nothing found"))
	if fixable > 0 && !fix {
		fmt.Fprintf(&r.out, "; `ipvsd doctor --fix` fixes %d of them", fixable)
	}
	r.newline()
	if len(x.Lasting) > 0 {
		r.out.WriteString("What was fixed lasts until the next boot. To keep it:\n")
		for _, line := range slices.Compact(slices.Sorted(slices.Values(x.Lasting))) {
			fmt.Fprintf(&r.out, "  %s\n", line)
		}
	}
}

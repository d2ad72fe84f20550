package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/internal/rights"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/reload"
	"github.com/ipvsd/ipvsd/director/rollout"
	"github.com/ipvsd/ipvsd/realserver/host"
)

func newApplyCommand(e *env) *cobra.Command {
	var socket string
	var asJSON, all bool
	w := reload.Request{}
	c := &cobra.Command{
		Use:   "apply [--all [FILE]]",
		Short: "Load the changed configuration file, with --confirm on trial",
		Long: `Makes the running director read its file again, as SIGHUP does, and prints what
changed. "ipvsd plan" shows beforehand what this changes in the kernel's table.

The director first tries what is new: checks, real servers, tracks, interfaces and
addresses. If a virtual service would stop serving, an address would lose its
holder, or another machine has a new address, it refuses the file, and so does a
restart. --force loads it anyway. A file that lacks only real servers loads by
itself if they pass their checks within an hour. So does one with the address
of another machine, if that machine drops it within a minute.

With --confirm 5m the file runs on trial: without "ipvsd confirm" within five
minutes the director goes back to the previous file. It writes that to the path of
the changed file and keeps the changed one as FILE.rejected. A restart or a crash
doesn't end the trial. "ipvsd rollback" goes back at once, and so does the director
when a changed virtual service fails, or an address loses its holder. Passwords and
certificates in separate files are not restored.

With --all, every director of the cluster gets this director's file, or FILE. Each
of them first checks it on its own machine; then all use it, or none. Each keeps
its own name, listen, key_file, priority and interface in [cluster], and the
settings like these in other tables. --confirm, "ipvsd confirm" and "ipvsd
rollback" then apply to all directors. This replaces the files of the others, even
newer ones. The command prints the changes on each director, and where that
director keeps its replaced file.

An ldirectord.cf is only read again; --confirm and --all are refused.

Exit status: 0 loaded, 1 refused; all errors are printed.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 && !all {
				return errors.New("apply: FILE is for --all only; without it, the director reads its own file again")
			}
			if cmd.Flags().Changed("confirm") && (w.Confirm < reload.MinTrial || w.Confirm > reload.MaxTrial) {
				return fmt.Errorf("apply: --confirm %v: write a duration from %v to %v, such as 5m", w.Confirm, reload.MinTrial, reload.MaxTrial)
			}
			w.By = currentUser()
			client := api.NewClient(socket)
			if !all {
				return e.reload(cmd.Context(), client, "apply", w, asJSON)
			}
			q := rollout.Request{Request: w}
			if len(args) > 0 {
				// Root only passes the text on, and the directors accept it from no other user.
				text, _, err := rights.ReadAsAuthor(args[0], host.ReadOptions{Limit: config.MaxFile, Pipe: args[0] != config.DefaultFile})
				if err != nil {
					return fmt.Errorf("apply: %v", err)
				}
				q.Text, q.Name = string(text), args[0]
			}
			result, err := client.ApplyAll(cmd.Context(), q)
			if err != nil {
				if st, _ := client.Status(cmd.Context()); isLdirectordFile(st.Config.File) {
					return fmt.Errorf("apply --all: %s is ldirectord's file, which ipvsd never writes; edit it on each director, "+
						"or let its callback copy it", st.Config.File)
				}
				return err
			}
			return e.printReload(result, asJSON)
		},
	}
	c.Flags().BoolVar(&all, "all", false, "change the file of all directors of the cluster")
	c.Flags().BoolVar(&w.Force, "force", false, "load the file although it would stop something that serves")
	c.Flags().DurationVar(&w.Confirm, "confirm", 0, "go back to the previous file unless confirmed within this time")
	c.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	socketFlag(c, &socket)
	return c
}

func newConfirmCommand(e *env) *cobra.Command {
	return newTrialCommand(e, "confirm", "Keep the file that \"ipvsd apply --confirm\" loaded", `Ends the trial that "ipvsd apply --confirm" began, and keeps the running file.
Exit status: 0 confirmed, 1 nothing is on trial.`)
}

func newRollbackCommand(e *env) *cobra.Command {
	return newTrialCommand(e, "rollback", "Go back to the file that ran before \"ipvsd apply --confirm\"", `Ends the trial that "ipvsd apply --confirm" began: the director loads the previous
file again and writes it to its path. The changed one is kept as FILE.rejected.
If the files differ only in real servers and checks, and the previous one would
stop a virtual service, it is refused. --force loads it anyway.
Exit status: 0 done, 1 nothing is on trial, or the previous file was refused.`)
}

func newTrialCommand(e *env, use, short, long string) *cobra.Command {
	var socket string
	var asJSON, force bool
	c := &cobra.Command{
		Use: use, Short: short, Long: long, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return e.reload(cmd.Context(), api.NewClient(socket), use, reload.Request{By: currentUser(), Force: force}, asJSON)
		},
	}
	if use == "rollback" {
		c.Flags().BoolVar(&force, "force", false, "go back although the previous file would stop a virtual service")
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	socketFlag(c, &socket)
	return c
}

func (e *env) reload(ctx context.Context, client *api.Client, action string, w reload.Request, asJSON bool) error {
	a, err := client.Reload(ctx, action, w)
	if err != nil {
		return err
	}
	return e.printReload(a, asJSON)
}

func (e *env) printReload(a reload.Result, asJSON bool) error {
	if asJSON {
		err := printJSON(e.stdout, a)
		if err == nil && a.Error != "" {
			err = &exitError{code: 1}
		}
		return err
	}
	for _, w := range a.Warnings {
		fmt.Fprintln(e.stderr, w)
	}
	var done []string
	for _, d := range a.Directors {
		name := terminal.Clean(d.Name)
		if d.Error == "" {
			done = append(done, name)
		}
		for line := range strings.Lines(d.Error) {
			fmt.Fprintf(e.stderr, "%s: %s\n", name, terminal.Clean(line))
		}
	}
	if a.Error != "" {
		fmt.Fprintln(e.stderr, a.Error)
		return &exitError{code: 1}
	}
	for _, c := range a.Changes {
		fmt.Fprintln(e.stdout, c)
	}
	if a.Kept != "" {
		fmt.Fprintln(e.stdout, keptAs+a.Kept)
	}
	for _, other := range a.Others {
		e.printReport(other, a)
	}
	if len(done) > 0 {
		fmt.Fprintf(e.stdout, "done on %s\n", strings.Join(done, ", "))
	}
	if a.Note != "" {
		fmt.Fprintln(e.stdout, a.Note)
	}
	if !a.Deadline.IsZero() {
		fmt.Fprintf(e.stdout, "on trial: without \"ipvsd confirm\" by %s, the previous file is loaded again\n", a.Deadline.Local().Format(time.TimeOnly))
	}
	return nil
}

const keptAs = "the replaced file is kept as "

// printReport prints what has changed on another director. It doesn't repeat this director's own result.
func (e *env) printReport(other reload.Report, own reload.Result) {
	prefix := other.Name + ": "
	for _, w := range other.Warnings {
		if !slices.Contains(own.Warnings, w) {
			fmt.Fprintln(e.stderr, terminal.Clean(prefix+w))
		}
	}
	lines := other.Changes
	switch {
	case other.Unknown:
		lines = []string{"it didn't report its changes; a release before 0.7 doesn't, and keeps no copy of its file"}
	case len(lines) == 0:
		lines = []string{"no setting has changed"}
	case slices.Equal(lines, own.Changes):
		lines = []string{"the same changes as on this director"}
	}
	for _, line := range lines {
		fmt.Fprintln(e.stdout, terminal.Clean(prefix+line))
	}
	if other.Kept != "" {
		fmt.Fprintln(e.stdout, terminal.Clean(prefix+keptAs+other.Kept))
	}
}

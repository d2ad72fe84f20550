package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/instance"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/rights"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/ipvs"
	"github.com/ipvsd/ipvsd/director/reload/gate"
)

// newDaemonsCommand returns the hidden commands by which the scripts of the packages find and end daemons of ldirectord.
func newDaemonsCommand(e *env) *cobra.Command {
	c := &cobra.Command{Use: "ldirectord-daemons", Hidden: true}
	c.AddCommand(&cobra.Command{
		Use:  "list DIRECTORY",
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return listDaemons(args[0]) },
	}, &cobra.Command{
		Use:  "end PID...",
		RunE: func(_ *cobra.Command, pids []string) error { return ldcommand.EndDaemons(pids, e.ldirectordOptions()) },
	}, &cobra.Command{
		Use:  "rehearse running|standby FILE",
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			return e.rehearseTakeOver(cmd.Context(), readConfig(args[1]), args[0] == "running")
		},
	})
	return c
}

// listDaemons writes a file PID.FIELD for each field of each daemon.
func listDaemons(dir string) (err error) {
	for _, d := range instance.Daemons() {
		for field, value := range map[string]string{
			"version": d.Version, "file": d.File, "path": d.Path, "directory": d.Directory, "cgroup": d.Cgroup,
			"environment": strings.Join(d.Environment, "\x00"),
		} {
			err = errors.Join(err, os.WriteFile(filepath.Join(dir, strconv.Itoa(d.PID)+"."+field), []byte(value), 0o600))
		}
	}
	return err
}

// rehearseTakeOver fails if a director with this file would change which real server a client gets.
func (e *env) rehearseTakeOver(ctx context.Context, f configFile, running bool) error {
	if running { // root's daemon runs these checks already
		f.author = nil
	}
	cfg, warnings, err := f.load()
	if err != nil {
		return err
	}
	e.warn(undeliverable(warnings))
	if !running && (f.author != nil || len(rights.ChecksOf(cfg.Virtuals...).Writers()) > 0) {
		fmt.Fprintf(e.stderr, "note: the checks of %s are not tried, because other users than root can change them\n", f.path)
		return nil
	}
	kernel, err := ipvs.Open(ctx)
	if err != nil {
		return err
	}
	defer kernel.Close()
	_, err = e.report(cfg, nil, gate.TakeOver(ctx, cfg, kernel, running))
	return err
}

// undeliverable returns the warnings that nobody should have to run "config check" for.
func undeliverable(warnings []config.Warning) []config.Warning {
	return slices.DeleteFunc(warnings, func(w config.Warning) bool { return !w.Undeliverable })
}

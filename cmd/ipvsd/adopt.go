package main

import (
	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/adopt"
	"github.com/ipvsd/ipvsd/director/config"
)

func newAdoptCommand(e *env) *cobra.Command {
	var file string
	var o adopt.Options
	c := &cobra.Command{
		Use:   "adopt [-c FILE] [--dry-run | --check STEP]",
		Short: "Take over the VIPs that another program left on this machine",
		Long: `Marks the file's VIPs that this machine already has, so that the director keeps
them and later moves them. It adds and removes no address, and skips lo. It also
marks the table of keepalived's nftables_ipvs, for the director to remove. Run it as
root, after the old program has ended. docs/switch.md has the steps.

Exit status: 0 the VIPs are marked, or the machine has none; 1 refused or failed.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return adopt.Run(cmd.Context(), e.stdout, func() (*config.Config, error) { return e.load(readConfig(file)) }, o)
		},
	}
	fileFlag(c, &file)
	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "only print what it would do")
	c.Flags().StringVar(&o.Check, "check", "", "only test a `step` of the switch: kill, stop, start, or release, which lists the VIPs")
	c.Flags().StringSliceVar(&o.OnlyVIPs, "only-vips", nil, "this `interface` has no IPv4 address besides the VIPs; may be repeated")
	return c
}

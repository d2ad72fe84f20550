package main

import (
	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/instance"
)

func newLdirectordCommand(e *env) *cobra.Command {
	return &cobra.Command{
		Use:                   instance.Program + " [-d] [FILE] ACTION",
		Short:                 "Start, stop or query a daemon for ldirectord.cf, as ldirectord does",
		Long:                  ldcommand.Help,
		DisableFlagParsing:    true,
		DisableFlagsInUseLine: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			return &exitError{code: ldcommand.Run(cmd.Context(), args, e.ldirectordOptions())}
		},
	}
}

func (e *env) ldirectordOptions() ldcommand.Options {
	return ldcommand.Options{Stdout: e.stdout, Stderr: e.stderr, Version: version}
}

package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/status"
)

func newFailoverCommand(e *env) *cobra.Command {
	var socket string
	var request api.FailoverRequest
	c := &cobra.Command{
		Use:   "failover",
		Short: "Move the virtual addresses to another director",
		Long: `Moves the virtual addresses to another director by a planned failover: the new
director adds them before the old one removes them. Can be run on any director.
It warns if the new director lacks the connections of the old one.
Exit status: 0 moved, 1 not moved, with the reason.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var a status.FailoverResult
			if err := api.NewClient(socket).Post(cmd.Context(), "/v1/failover", request, &a); err != nil {
				return err
			}
			if !a.OK {
				return fmt.Errorf("failover: %s", a.Reason)
			}
			_, err := fmt.Fprintf(e.stdout, "%s; no director held the addresses for %.0f ms\n", a.Reason, 1000*a.Downtime)
			if a.Warning != "" {
				fmt.Fprintln(e.stderr, "warning:", a.Warning)
			}
			return err
		},
	}
	c.Flags().StringVar(&request.To, "to", "", "the director that takes them (default: the best)")
	c.Flags().StringVar(&request.Group, "group", "", "move only this group of addresses")
	socketFlag(c, &socket)
	return c
}

package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/director/discovery/orchestrator"
)

func newDiscoverCommand(e *env) *cobra.Command {
	return &cobra.Command{
		Use:   "discover SETTINGS [FILE]",
		Short: "List the real servers of Docker, Nomad, Kubernetes, AWS and others",
		Long: `Asks an orchestrator for its real servers, and prints the list in the format that
[virtual.discover] reads. With FILE, it writes the list there every few seconds until
it is stopped, and removes FILE while the orchestrator fails. The director then keeps
its real servers. An entry that can't be used is skipped and reported.

SETTINGS has a NAME=VALUE on each line. It must be writable only by root and the
caller. docs/discovery.md describes all settings.

  source=docker       label, port in the container; host, network, protocol, socket
  source=swarm        label, port in the container; protocol, socket
  source=nomad        api, service; namespace, tag
  source=marathon     api, label
  source=kubernetes   api, service=NAMESPACE/NAME, port of the service; protocol
  source=aws          group, port; region
  for all             interval
  with api            token or token_file, and ca; with them the default is https://

Exit status: 0 success, 1 the orchestrator fails, 2 the settings are wrong.`,
		Example: "  ipvsd discover /etc/ipvsd/discover/web.conf",
		Args:    cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			lister, err := orchestrator.New(args[0], e.stderr)
			if err != nil {
				fmt.Fprintf(e.stderr, "ipvsd: %v\n", err)
				return &exitError{code: 2}
			}
			if len(args) == 2 && args[1] != "" {
				lister.Follow(cmd.Context(), args[1])
				return nil
			}
			list, err := lister.List(cmd.Context())
			if err == nil {
				_, err = e.stdout.Write(list)
			}
			return err
		},
	}
}

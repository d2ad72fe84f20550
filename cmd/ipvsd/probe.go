package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/rights"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/daemon/probe"
)

func newProbeCommand(e *env) *cobra.Command {
	var file, socket string
	c := &cobra.Command{
		Use:   "probe VIRTUAL [REAL]",
		Short: "Run health checks now and print what was sent and received",
		Long: `Runs the check of one real server, or of all real servers of a virtual service,
once, from this machine, and prints what was sent and received. VIRTUAL is a name or
address from the configuration; REAL is a name or an address, with or without port.
Changes nothing: the result doesn't affect the real server's state.

The running director runs the check, with its running configuration, for users who
may use its control socket. If none is running, or with --config, this command reads
the configuration file and runs the check itself; then checks with path = "vip" need
a director that has added their virtual services to the IPVS table. Root runs the
check with the director's privileges or, if another user can change the file, as
that user.
Exit status: 0 healthy, 2 not healthy, 1 error.`,
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			request := api.ProbeRequest{Virtual: args[0]}
			if len(args) == 2 {
				request.Real = args[1]
			}
			if !cmd.Flags().Changed("config") {
				client := api.NewClient(socket)
				unhealthy, err := client.Probe(cmd.Context(), request, e.stdout)
				if !errors.Is(err, api.ErrNoDaemon) || cmd.Flags().Changed("socket") {
					return probeResult(unhealthy, err)
				}
			}
			f := readConfig(file)
			runner := f.runner(socket)
			cfg, err := e.load(f)
			if err == nil {
				err = e.prepareProbe(cmd.Context(), runner, cfg, request.Virtual)
			}
			if err != nil {
				return err
			}
			return probeResult(probe.Run(cmd.Context(), cfg, nil, request, e.stdout))
		},
	}
	fileFlag(c, &file)
	socketFlag(c, &socket)
	return c
}

func probeResult(unhealthy int, err error) error {
	if err == nil && unhealthy > 0 {
		return &exitError{code: 2}
	}
	return err
}

// prepareProbe takes the rights for the checks. It fails if a check can't use its files then.
func (e *env) prepareProbe(ctx context.Context, runner *rights.Runner, cfg *config.Config, virtual string) error {
	virtuals, err := config.FindVirtuals(cfg, virtual)
	if err != nil {
		return err
	}
	checks := rights.ChecksOf(virtuals...)
	note, err := runner.Become(ctx, checks, rights.Options{})
	if err != nil {
		return err
	}
	e.noteRights(note)
	return checks.Usable()
}

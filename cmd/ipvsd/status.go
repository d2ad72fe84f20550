package main

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/advice"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/render"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/status"
)

func newStatusCommand(e *env) *cobra.Command {
	var socket string
	var asJSON, watch, nagios bool
	arranged := render.View{Order: render.ByFile}
	c := &cobra.Command{
		Use:   "status [--filter TEXT]",
		Short: "Show virtual services, real servers, directors and their problems",
		Long: `Shows the state of the running director, and of each instance of "ipvsd ldirectord".
--socket chooses one of them.

WEIGHT is the weight in the IPVS table: 0/1 means 0 now and 1 configured (quiescent),
-/1 not in the table. ACTIVE counts established connections and unfinished
handshakes, INACT all others. SINCE is
how long the state has lasted, CHECK the time since the last check. A real server
that an operator took out of service is draining, drained, disabled or in
maintenance, and doesn't count as down. A narrow terminal gets fewer columns.

--sort chooses what is at the top: trouble, load (active connections) or name.
--watch is like top(1): s changes the order, / types a filter (Enter keeps it, Esc
removes it), arrows, space and b scroll, q quits.

With a [cluster] the output also lists the directors, and for each group of VIPs the
active director (HOLDER) and a number that grows with each failover (ELECTION). For
the last failover to this director it shows when each phase ended, in milliseconds
since the last advert from the failed director. A VIP with the state elsewhere is on
another director, as expected.

The problems at the end are those of all directors; those of another one begin
with its name. Exit status: 0 no problem, or only that another director is
stopped; 1 this director isn't running, doesn't answer or can't be asked; 2 a problem:
something is down, clients fail, a reload was refused, or the directors'
configurations differ.

--nagios prints one line with performance data for Nagios, Icinga and Checkmk, and
has their exit statuses: 0 OK, 1 WARNING (redundancy is gone), 2 CRITICAL (clients
are affected, or no director is running), 3 UNKNOWN.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if nagios && (asJSON || watch || arranged != render.View{Order: render.ByFile}) {
				return errors.New("status: --nagios can't be used with --json, --watch, --sort or --filter")
			}
			if asJSON && (arranged != render.View{Order: render.ByFile}) {
				return errors.New("status: --sort and --filter can't be used with --json, which has everything in the file's order")
			}
			list := findDirectors(cmd, socket)
			if !cmd.Flags().Changed("socket") && list[0] != api.DefaultSocket && hasOwnFile() {
				list = append(directors{api.DefaultSocket}, list...) // an instance must not hide that it is stopped
			}
			if nagios {
				return &exitError{code: render.Nagios(cmd.Context(), e.stdout, list)}
			}
			if !cmd.Flags().Changed("socket") && list[0] == api.DefaultSocket && api.IsClosed(list[0]) {
				if err := advice.WithoutFile("/"); err != nil {
					return err
				}
			}
			if watch {
				socket, err := list.one()
				if err != nil {
					return err
				}
				return render.Watch(cmd.Context(), e.stdout, api.NewClient(socket).Status, asJSON, arranged)
			}
			if asJSON {
				list = list.forJSON()
			}
			return list.each(func(socket string) error {
				if socket != list[0] && !asJSON {
					fmt.Fprintln(e.stdout)
				}
				return e.status(cmd.Context(), api.NewClient(socket).Status, asJSON, arranged)
			})
		},
	}
	c.Flags().BoolVar(&asJSON, "json", false, "print the JSON of /api/v1/status")
	c.Flags().BoolVar(&nagios, "nagios", false, "act as a plug-in for Nagios, Icinga and Checkmk")
	c.Flags().BoolVarP(&watch, "watch", "w", false, "refresh every second; s sorts, / filters, arrows scroll, q quits")
	c.Flags().Var(&arranged.Order, "sort", "file, trouble, load or name: what is at the top")
	c.Flags().StringVar(&arranged.Filter, "filter", "", "only the virtual services and real servers with this text: a name, an address, a state, a reason")
	socketFlag(c, &socket)
	return c
}

// socketFlag adds the flag --socket to a command that connects to the running director.
func socketFlag(c *cobra.Command, socket *string) {
	c.Flags().StringVar(socket, "socket", api.DefaultSocket, "the director's control socket")
	_ = c.MarkFlagFilename("socket", "sock") // fails only if the flag does not exist
}

type statusFunc func(context.Context) (status.Status, error)

func (e *env) status(ctx context.Context, ask statusFunc, asJSON bool, arranged render.View) error {
	st, err := ask(ctx)
	if err != nil {
		return err
	}
	if asJSON {
		err = printJSON(e.stdout, st)
	} else {
		o := render.OptionsFor(e.stdout)
		o.Arranged = arranged
		err = render.Status(e.stdout, st, o)
	}
	if err == nil && st.Failed() {
		err = &exitError{code: 2}
	}
	return err
}

func isPluginFlag(arg string) bool { return arg == "--nagios" || arg == "--nagios=true" }

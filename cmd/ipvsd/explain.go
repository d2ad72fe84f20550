package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/explain"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/ldcommand/instance"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/pair"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

func newExplainCommand(e *env) *cobra.Command {
	var file, socket string
	var since, timeout time.Duration
	var asJSON, asClient bool
	c := &cobra.Command{
		Use:   "explain [REAL | VIRTUAL | CLIENT | failover | reload]",
		Short: "Explain what is wrong now, what happened, and what happens next",
		Long: `Begins with what is wrong now. For a real server or a virtual service, the last
changes in the director's event journal follow: the cause, what changed in the kernel
and how soon, the current state, and what will happen next.

  ipvsd explain                  what is wrong, and the last changes; --since
                                 shows all, with the changes in the IPVS table
  ipvsd explain 192.168.0.101    a real server, in all its virtual services, and its
                                 busiest clients; its name, address, address:port
                                 or host name
  ipvsd explain web              a virtual service: its name, address or mark
  ipvsd explain 203.0.113.7      a client, by any other address or address:port: its
                                 real server, why, for how long, its connections
  ipvsd explain failover         which director took over the VIPs, and each
                                 phase of the failover
  ipvsd explain reload           what the last reload changed, or why it was refused

If no director is running, the command reads the event journal in the configuration's
state_dir. If several instances of "ipvsd ldirectord" run, it asks all of them.

Exit status: 0 explained, 1 nothing is known about it.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("since") && since <= 0 {
				return fmt.Errorf("explain: --since %v: write a duration, such as 1h", since)
			}
			if timeout <= 0 || timeout > api.MaxSearch {
				return fmt.Errorf("explain: --timeout %v: write a duration of at most %v", timeout, api.MaxSearch)
			}
			about := explain.PlainQuestion(strings.Join(args, ""))
			if _, ok := explain.ParseClient(about); asClient && !ok {
				return errors.New("explain: --client needs an address, such as 203.0.113.7")
			}
			list := findDirectors(cmd, socket)
			if asJSON {
				list = list.forJSON()
			}
			journals, err := e.loadJournals(cmd.Context(), list, file, timeout)
			q := explain.Question{About: about, Since: since, AsClient: asClient, Brief: about == "" && since == 0 && !asJSON}
			return errors.Join(err, e.explain(cmd.Context(), journals, q, asJSON))
		},
		ValidArgsFunction: completeFirst(&socket, func(st *status.Status) []string {
			return append([]string{"failover", "reload"}, realNames(st)...)
		}),
	}
	fileFlag(c, &file)
	c.Flags().DurationVar(&since, "since", 0, "everything that happened within this time (default: the last change)")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON: the sentences and the events that they are based on")
	c.Flags().BoolVar(&asClient, "client", false, "explain the address as a client, although it is that of a server")
	c.Flags().DurationVar(&timeout, "timeout", 5*time.Second, "how long to search the connection table for clients")
	socketFlag(c, &socket)
	return c
}

// explain prints the answer of each journal that has one. It fails only if none has.
func (e *env) explain(ctx context.Context, journals []explain.Journal, q explain.Question, asJSON bool) error {
	var unexplained []error
	gap := ""
	for _, j := range journals {
		answer, err := j.Explain(ctx, q)
		if err != nil {
			unexplained = append(unexplained, err)
			continue
		}
		if len(journals) > 1 && !asJSON {
			fmt.Fprintf(e.stdout, "%s== %s\n", gap, j.Source())
			gap = "\n"
		}
		if asJSON {
			err = printJSON(e.stdout, answer)
		} else {
			err = answer.WriteText(e.stdout)
		}
		if err != nil {
			return err
		}
	}
	if len(unexplained) < len(journals) {
		return nil
	}
	return errors.Join(unexplained...)
}

// loadJournals gets the journals from the running directors, or from disk if none runs.
func (e *env) loadJournals(ctx context.Context, list directors, file string, search time.Duration) (journals []explain.Journal, err error) {
	err = list.each(func(socket string) error {
		client := api.NewClient(socket)
		entries, err := client.Journal(ctx)
		if err != nil {
			return err
		}
		st, err := client.Status(ctx)
		if err == nil {
			find := func(a netip.AddrPort) (status.Client, error) { return client.FindClient(ctx, a, search) }
			busiest := func(reals []netip.AddrPort) (status.Clients, error) {
				return client.ListClients(ctx, reals, search)
			}
			journals = append(journals, explain.Journal{
				Now: time.Now(), Entries: entries, Status: &st, FindClient: find, ListClients: busiest,
			})
		}
		return err
	})
	if len(journals) > 0 || !errors.Is(err, api.ErrNoDaemon) {
		return journals, err
	}
	if pair.MayBeStandby("/") {
		fmt.Fprintln(e.stderr, "note:", pair.ErrStandby)
	}
	dirs := []string{config.DefaultStateDir}
	f := readConfig(file)
	if cfg, _, err := f.load(); err == nil { // if the file has mistakes, use the default directory
		dirs[0] = cfg.Director.StateDir
	} else if others := instance.StateDirs(); file == config.DefaultFile && !hasOwnFile() && len(others) > 0 {
		dirs = others
	}
	for _, dir := range dirs {
		j := explain.Journal{Now: time.Now(), Dir: dir}
		if j.Entries, j.Skipped, err = event.Read(dir); err != nil && len(j.Entries) == 0 {
			return journals, fmt.Errorf("no director is running, and %w", err)
		}
		journals = append(journals, j)
	}
	return journals, nil
}

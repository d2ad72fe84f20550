package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/event"
	"github.com/ipvsd/ipvsd/director/status"
)

func newExplainCommand(e *env) *cobra.Command {
	var file, socket string
	var since time.Duration
	var asJSON bool
	c := &cobra.Command{
		Use:   "explain [REAL | VIRTUAL | failover | reload]",
		Short: "Explain what happened last, why, and what happens next",
		Long: `Explains the last changes from the director's journal: first the cause, then what
changed in the kernel and how soon, the current state, and what will happen next.

  ipvsd explain                  the last changes
  ipvsd explain 192.168.0.101    a real server, in all its virtual services;
                                 address, address:port or host name
  ipvsd explain web              a virtual service: its name, address or mark
  ipvsd explain failover         which director took over the addresses, and each
                                 phase of the failover
  ipvsd explain reload           what the last reload changed, or why it was refused

If no director is running, the command reads the journal on disk, in the file's
state_dir.

Exit status: 0 explained, 1 the journal has nothing about it.`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("since") && since <= 0 {
				return fmt.Errorf("explain: --since %v: write a duration, such as 1h", since)
			}
			s, err := e.loadJournal(cmd.Context(), file, socket)
			if err != nil {
				return err
			}
			s.since = since
			if len(args) == 1 {
				s.about = args[0]
			}
			s.lookup = func(host string) []string {
				limited, cancel := context.WithTimeout(cmd.Context(), 2*time.Second)
				defer cancel()
				addrs, _ := net.DefaultResolver.LookupHost(limited, host) // if the lookup fails, there are no addresses
				return addrs
			}
			if err := s.explain(); err != nil {
				return err
			}
			if asJSON {
				return s.writeJSON(e.stdout)
			}
			return s.write(e.stdout)
		},
		ValidArgsFunction: completeFirst(&socket, func(st *status.Status) []string {
			return append([]string{"failover", "reload"}, realNames(st)...)
		}),
	}
	fileFlag(c, &file)
	c.Flags().DurationVar(&since, "since", 0, "everything that happened within this time (default: the last change)")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON: the sentences and the journal entries that they are based on")
	socketFlag(c, &socket)
	return c
}

// loadJournal gets the journal from the running director, or from disk if none runs.
func (e *env) loadJournal(ctx context.Context, file, socket string) (*explainer, error) {
	s := &explainer{now: time.Now()}
	client := api.NewClient(socket)
	entries, err := client.Journal(ctx)
	switch {
	case err == nil:
		st, err := client.Status(ctx)
		if err != nil {
			return nil, err
		}
		s.entries, s.status = entries, &st
		return s, nil
	case !errors.Is(err, api.ErrNoDaemon):
		return nil, err
	}
	s.dir = config.DefaultStateDir
	f := readConfig(file)
	if cfg, _, err := f.load(f.here()); err == nil { // if the file has mistakes, use the default directory
		s.dir = cfg.Director.StateDir
	}
	if s.entries, s.skipped, err = event.Read(s.dir); err != nil && len(s.entries) == 0 {
		return nil, fmt.Errorf("no director is running, and %w", err)
	}
	return s, nil
}

func (s *explainer) writeJSON(w io.Writer) error {
	entries := append([]event.Event{}, s.shown...) // [] instead of null
	return printJSON(w, map[string]any{"about": s.about, "running": s.status != nil, "sentences": s.out, "entries": entries})
}

package main

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
)

func newWithdrawCommand(e *env) *cobra.Command {
	q := override.DirectorRequest{Wish: override.Withdraw}
	c := e.newDirectorRequestCommand(&q, "withdraw [DIRECTOR]", "Take one of several active directors out of service",
		`Removes the addresses of all groups with holders = "all" from a director: this one,
unless another one is named. Routers then send their clients to the other directors.
The director continues to forward what still arrives.

It stays withdrawn, also after a restart, until "ipvsd announce". All directors show
it in "ipvsd status". The last director with the addresses is only withdrawn with
--last. "ipvsd failover" moves addresses that one director has.
Exit status: 0 the addresses are gone there, 1 they are not, with the reason.`)
	c.Flags().BoolVar(&q.Last, "last", false, "withdraw it even if no other director has the addresses")
	return c
}

func newAnnounceCommand(e *env) *cobra.Command {
	q := override.DirectorRequest{Wish: override.Announce}
	return e.newDirectorRequestCommand(&q, "announce [DIRECTOR]", "Bring a withdrawn director back into service",
		`Ends "ipvsd withdraw" for a director: this one, unless another one is named. It adds
the addresses as soon as it can serve them, and prints why if it can't yet.`)
}

func (e *env) newDirectorRequestCommand(q *override.DirectorRequest, use, short, long string) *cobra.Command {
	var socket string
	var asJSON bool
	c := &cobra.Command{
		Use: use, Short: short, Long: long,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			q.Director, q.By = strings.Join(args, ""), currentUser()
			var a override.DirectorResponse
			if err := api.NewClient(socket).Post(cmd.Context(), "/v1/"+string(q.Wish), q, &a); err != nil {
				return err
			}
			if a.Error != "" {
				return fmt.Errorf("%s: %s", q.Wish, a.Error)
			}
			if !asJSON {
				printHoldings(e.stdout, &a)
			} else if err := printJSON(e.stdout, a); err != nil {
				return err
			}
			if q.Wish == override.Withdraw && !a.Done {
				return &exitError{code: 1}
			}
			return nil
		},
		ValidArgsFunction: completeFirst(&socket, directorNames),
	}
	c.Flags().StringVar(&q.Reason, "reason", "", "the reason, which the status shows")
	c.Flags().BoolVar(&asJSON, "json", false, "print the result as JSON")
	socketFlag(c, &socket)
	return c
}

// printHoldings prints which directors have the addresses now, and which ones know of the
// request.
func printHoldings(w io.Writer, a *override.DirectorResponse) {
	for _, g := range a.Groups {
		holders, have := cmp.Or(strings.Join(g.Holders, ", "), "no director"), "has"
		if len(g.Holders) > 1 {
			have = "have"
		}
		fmt.Fprintf(w, "group %s (%s): %s %s the addresses\n", g.Group, strings.Join(g.Addresses, ", "), terminal.Clean(holders), have)
	}
	printPeers(w, a.Directors)
	for _, n := range a.Warnings {
		fmt.Fprintf(w, "warning: %s\n", terminal.Clean(n))
	}
}

func directorNames(st *status.Status) []string {
	var list []string
	if st.Cluster != nil {
		for _, m := range st.Cluster.Members {
			if m.Name != "" {
				list = append(list, m.Name)
			}
		}
	}
	return list
}

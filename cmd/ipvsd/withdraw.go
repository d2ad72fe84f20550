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
	c := e.newDirectorRequestCommand(&q, "withdraw [DIRECTOR]", "Keep the VIPs away from a director, for maintenance",
		`Takes the VIPs from a director: this one, unless you name a different one.
It stays withdrawn, also after a restart and with preempt, until "ipvsd announce".
All directors show it in "ipvsd status".

If the director is active, the VIPs move as with "ipvsd failover". If that failover
is refused or undone, the director is not withdrawn. If all other directors fail, a
withdrawn one still takes the VIPs, until another one is back.

If there are groups with holders = "all", only these are withdrawn, unless --group
names a different one. Routers then send their clients to the other directors. The
director continues to forward what still arrives. The last director with these VIPs
is only withdrawn with --last.

Exit status: 0 the director no longer has the VIPs, 1 it still has, with the reason.`)
	c.Flags().BoolVar(&q.Last, "last", false, "withdraw it even if no other director has the VIPs")
	c.Flags().BoolVar(&q.Force, "force", false, "move the VIPs even if a virtual service would stop working")
	return c
}

func newAnnounceCommand(e *env) *cobra.Command {
	q := override.DirectorRequest{Wish: override.Announce}
	return e.newDirectorRequestCommand(&q, "announce [DIRECTOR]", "Bring a withdrawn director back into service",
		`Ends "ipvsd withdraw" for a director: this one, unless you name a different one. It
adds the VIPs of groups with holders = "all" as soon as it is ready to serve them, and
prints why if it isn't yet. Other VIPs return with preempt or "ipvsd failover".`)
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
			post := api.NewClient(socket).Post
			if q.Wish == override.Withdraw {
				post = api.NewClient(socket).Move
			}
			if err := post(cmd.Context(), "/v1/"+string(q.Wish), q, &a); err != nil {
				return err
			}
			if a.Error != "" {
				return fmt.Errorf("%s: %s", q.Wish, terminal.Clean(a.Error))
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
	c.Flags().StringVar(&q.Group, "group", "", "only for this group of VIPs")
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
		fmt.Fprintf(w, "group %s (%s): %s %s the VIPs\n", g.Group, strings.Join(g.Addresses, ", "), terminal.Clean(holders), have)
	}
	if a.Clients != "" {
		fmt.Fprintln(w, terminal.Clean(a.Clients))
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

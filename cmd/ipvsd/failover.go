package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cluster/worker"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/status"
)

func newFailoverCommand(e *env) *cobra.Command {
	var socket string
	var unpin bool
	var request api.FailoverRequest
	c := &cobra.Command{
		Use:   "failover [--to DIRECTOR]",
		Short: "Move the VIPs to another director (planned failover)",
		Long: `Moves the VIPs to another director by a planned failover: the new active director
adds them before the old one removes them. You can run it on any director. It waits
up to a minute for connection sync to catch up. If connections would break, it says
why, and fails over 5 s later unless you stop it.

--lossless is for scripts. It fails over only to a director that is known to have
all connections, even with --force. It refuses if connection sync is off, if the address
for snat doesn't move with the VIP, or if connections that end on a director would break.

The command refuses a director that is known to be unable to serve a virtual service
that works now. After the failover it watches new clients for a few seconds, and
prints the result. If clients were served before and fail now, the VIPs move back.
--force skips both tests, and doesn't wait for clients.

The VIPs are then pinned: they stay there in spite of preempt, until a new fault or
--unpin. A fault that all directors had counts as new when another director recovers.
Exit status: 0 moved, 1 not moved or moved back, with the reason.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if unpin {
				return unpinAddresses(cmd.Context(), e, api.NewClient(socket))
			}
			return failover(cmd.Context(), e, api.NewClient(socket), request)
		},
	}
	c.Flags().StringVar(&request.To, "to", "", "the director that takes the VIPs (default: the best standby)")
	c.Flags().StringVar(&request.Group, "group", "", "move only this group of VIPs")
	c.Flags().BoolVar(&request.Force, "force", false, "fail over even if a virtual service would stop working")
	c.Flags().BoolVar(&request.Lossless, "lossless", false, "move nothing if connections could break")
	c.Flags().BoolVar(&unpin, "unpin", false, "move nothing, but let preempt apply again after a failover")
	for _, other := range []string{"to", "group", "force", "lossless"} {
		c.MarkFlagsMutuallyExclusive("unpin", other)
	}
	socketFlag(c, &socket)
	return c
}

func unpinAddresses(ctx context.Context, e *env, client *api.Client) error {
	if err := client.Post(ctx, "/v1/failover/unpin", struct{}{}, new(struct{})); err != nil {
		return err
	}
	_, err := fmt.Fprintln(e.stdout, "no VIP is pinned to its director; preempt applies if it is set")
	return err
}

const (
	tableWait    = time.Minute
	lossesWait   = 800 * time.Millisecond
	timeToCancel = 5 * time.Second
)

func failover(ctx context.Context, e *env, client *api.Client, request api.FailoverRequest) error {
	before, warnings := awaitTables(ctx, e, client, request.To)
	var losses []string
	if !request.Lossless {
		losses = append(slices.Sorted(maps.Values(warnings)), askForLosses(ctx, client, request)...)
	}
	warns := len(losses) > 0
	if warns {
		for _, loss := range losses {
			fmt.Fprintln(e.stderr, "warning:", terminal.Clean(loss))
		}
		fmt.Fprintf(e.stderr, "moving in %.0f s; Ctrl-C leaves the VIPs where they are\n", timeToCancel.Seconds())
		if !worker.Sleep(ctx, timeToCancel) {
			return ctx.Err()
		}
	}
	a, err := client.Failover(ctx, request)
	if err != nil {
		return err
	}
	if !a.OK {
		return fmt.Errorf("failover: %s", terminal.Clean(a.Reason))
	}
	if a.Warning != "" && !warns {
		fmt.Fprintln(e.stderr, "warning:", terminal.Clean(a.Warning))
	}
	moves := func(g cluster.GroupStatus) bool {
		return !g.Shared() && g.Holder != request.To && (request.Group == "" || request.Group == g.Name)
	}
	outcome := "a director held the VIPs all the time"
	if a.Downtime > 0 {
		outcome = fmt.Sprintf("no director held the VIPs for %.0f ms", 1000*a.Downtime)
	} else if request.To != "" && len(before.Groups) > 0 && !slices.ContainsFunc(before.Groups, moves) {
		outcome = "nothing had to move"
	}
	if a.Clients != "" {
		outcome += "\n" + terminal.Clean(a.Clients)
	}
	_, err = fmt.Fprintf(e.stdout, "%s; %s\n", a.Reason, outcome)
	return err
}

// askForLosses returns why connections break whichever director takes over. A director that hangs doesn't delay the move for long.
func askForLosses(ctx context.Context, client *api.Client, request api.FailoverRequest) []string {
	ctx, cancel := context.WithTimeout(ctx, lossesWait)
	defer cancel()
	var warning string
	if client.Post(ctx, "/v1/failover/losses", request, &warning) != nil || warning == "" {
		return nil
	}
	return []string{warning}
}

// awaitTables waits while a director that may take over is receiving the connections. Without a status it returns
// an empty cluster: the addresses must be able to leave a director whose kernel hangs.
func awaitTables(ctx context.Context, e *env, client *api.Client, to string) (last cluster.Status, warnings map[string]string) {
	wait := status.ConnectionWait{To: to, Limit: tableWait, Every: 250 * time.Millisecond}
	wait.Cluster = func() cluster.Status {
		st, err := client.StatusOf(ctx, status.Part{Director: true})
		if err != nil || st.Cluster == nil {
			return cluster.Status{}
		}
		return *st.Cluster
	}
	began, said := time.Now(), false
	wait.Waiting = func(director string) {
		if !said && time.Since(began) > time.Second {
			fmt.Fprintf(e.stderr, "waiting until %s has all connections, for a minute at most\n", director)
			said = true
		}
	}
	return wait.Run(ctx)
}

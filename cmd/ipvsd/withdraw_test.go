package main

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
)

// TestWithdrawExitStatus: it says whether the addresses are gone, with --json, too.
func TestWithdrawExitStatus(t *testing.T) {
	socket := controlSocket(t, api.Commands{
		// Without Failover, there is no cluster and so no withdraw.
		Move: func(context.Context, api.FailoverRequest) (status.FailoverResult, error) {
			return status.FailoverResult{}, nil
		},
		Withdraw: func(_ context.Context, q override.DirectorRequest) override.DirectorResponse {
			return override.DirectorResponse{Director: q.Director, Done: q.Director == "lb1"}
		},
	})
	for args, want := range map[string]int{
		"withdraw lb1": 0, "withdraw lb1 --json": 0,
		"withdraw lb2": 1, "withdraw lb2 --json": 1,
		"announce lb2": 0, "announce lb2 --json": 0,
	} {
		var out, stderr bytes.Buffer
		code := run(&env{stdout: &out, stderr: &stderr}, append(strings.Fields(args), "--socket", socket))
		if code != want || strings.Contains(args, "--json") != strings.Contains(out.String(), `"done": `) || stderr.Len() > 0 {
			t.Errorf("%s: exit %d, want %d\n%s%s", args, code, want, &out, &stderr)
		}
	}
}

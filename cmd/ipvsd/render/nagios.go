package render

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/pair"
	"github.com/ipvsd/ipvsd/cmd/ipvsd/terminal"
	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/status"
)

// pluginState is the result of a monitoring plug-in, and its exit status.
type pluginState int

const (
	pluginOK pluginState = iota
	pluginWarning
	pluginCritical
	pluginUnknown
)

const (
	pluginTimeout = 8 * time.Second // check_nrpe waits for 10 s
	pluginWidth   = 500             // of the text; NRPE version 2 transmits 1024 bytes
)

// pluginReport is the output of `ipvsd status --nagios`, for one or more directors.
type pluginReport struct {
	texts    [pluginUnknown + 1][]string // by state
	statuses []status.Status
}

// Nagios asks the directors and prints one line about all of them. It returns the exit status.
func Nagios(ctx context.Context, w io.Writer, sockets []string) int {
	ctx, cancel := context.WithTimeout(ctx, pluginTimeout)
	defer cancel()
	var r pluginReport
	for _, socket := range sockets {
		r.add(api.NewClient(socket).Status(ctx))
	}
	return int(r.write(w))
}

// NagiosFailure reports a wrong command line, and returns the exit status.
func NagiosFailure(w io.Writer, err error) int {
	var r pluginReport
	r.add(status.Status{}, err)
	return int(r.write(w))
}

func (r *pluginReport) add(st status.Status, err error) {
	note := func(state pluginState, texts ...string) { r.texts[state] = append(r.texts[state], texts...) }
	switch {
	case errors.Is(err, api.ErrNoDaemon) && pair.MayBeStandby("/"):
		note(pluginCritical, pair.ErrStandby.Error())
	case errors.Is(err, api.ErrNoDaemon):
		note(pluginCritical, api.ErrNoDaemon.Error())
	case errors.Is(err, context.DeadlineExceeded):
		note(pluginCritical, fmt.Sprintf("the director doesn't answer within %v", pluginTimeout))
	case err != nil:
		note(pluginUnknown, err.Error())
	default:
		r.statuses = append(r.statuses, st)
		for _, p := range DistinctProblems(&st) {
			if p.Severity == status.Critical {
				note(pluginCritical, p.Text)
			} else {
				note(pluginWarning, p.Text)
			}
		}
		summary := Role(&st)
		if !onlyAddresses(&st) {
			services, servers := Tally(&st)
			summary += ", " + services + ", " + servers
		}
		note(pluginOK, summary)
	}
}

// write prints the texts of the worst state, and returns that state.
func (r *pluginReport) write(w io.Writer) pluginState {
	state := pluginOK
	for _, s := range []pluginState{pluginWarning, pluginUnknown, pluginCritical} {
		if len(r.texts[s]) > 0 {
			state = s
		}
	}
	const most = 3
	var parts []string
	for _, text := range r.texts[state][:min(most, len(r.texts[state]))] {
		parts = append(parts, terminal.Clean(text))
	}
	line := terminal.Cut(strings.ReplaceAll(strings.Join(parts, "; "), "|", "/"), pluginWidth) // | begins the performance data
	if more := len(r.texts[state]) - most; more > 0 {
		line += fmt.Sprintf(" (and %d more)", more)
	}
	if len(r.statuses) > 0 {
		line += " | " + performanceData(r.statuses)
	}
	fmt.Fprintf(w, "IPVSD %s - %s\n", [...]string{"OK", "WARNING", "CRITICAL", "UNKNOWN"}[state], line)
	return state
}

// performanceData returns the sums of all directors. The labels don't depend on the file, because some graphing
// add-ons store the values by position.
func performanceData(statuses []status.Status) string {
	var virtuals, serving, reals, up, down, members, alive, holding int
	var active, inactive, total uint64
	counted := true
	count := func(n *int, condition bool) {
		if condition {
			*n++
		}
	}
	for _, st := range statuses {
		counted = counted && st.Kernel.ReadError == ""
		count(&holding, st.Active)
		for _, v := range st.Virtuals {
			virtuals++
			count(&serving, v.Serving && !v.Fallback)
			total += v.Counters.Connections
			for _, r := range v.Reals {
				count(&reals, r.State != status.StateFallback)
				count(&up, r.State == status.StateUp)
				count(&down, r.State == status.StateDown)
				active, inactive = active+uint64(r.Active), inactive+uint64(r.Inactive)
			}
		}
		for _, m := range cmp.Or(st.Cluster, &cluster.Status{Members: []cluster.Member{{State: "alive"}}}).Members {
			members++
			count(&alive, m.State == "alive")
		}
	}
	data := fmt.Sprintf("virtuals_up=%d;;;0;%d reals_up=%d;;;0;%d reals_down=%d;;;0;%d directors_alive=%d;;;0;%d active=%d;;;0;1",
		serving, virtuals, up, reals, down, reals, alive, members, min(holding, 1))
	if counted { // zeros would look like a drop in traffic
		data += fmt.Sprintf(" active_connections=%d;;;0 inactive_connections=%d;;;0 connections=%dc", active, inactive, total)
	}
	return data
}

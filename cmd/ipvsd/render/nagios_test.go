package render

import (
	"bytes"
	"context"
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/cluster"
	"github.com/ipvsd/ipvsd/director/status"
	"github.com/ipvsd/ipvsd/test/statustest"
)

// pairStatus is the status of the active one of two healthy directors.
func pairStatus() status.Status {
	st := statustest.New(statustest.Web(
		statustest.Real("192.168.0.101:80", status.StateUp, "", 1, 12, 40),
		statustest.Real("192.168.0.102:80", status.StateUp, "", 1, 11, 38),
	))
	st.Virtuals[0].Counters.Connections = 5000
	st.Cluster = &cluster.Status{
		Members: []cluster.Member{
			{Name: "lb1", State: "alive", Self: true, Active: []string{"default"}, Reals: &cluster.RealCount{Up: 2}},
			{Name: "lb2", State: "alive", Reals: &cluster.RealCount{Up: 2}},
		},
		Groups: []cluster.GroupStatus{{Name: "default", State: "active", Holder: "lb1"}},
	}
	return st
}

func TestNagios(t *testing.T) {
	type change = func(*status.Status)
	server := func(i int, state, reason string) change {
		return func(st *status.Status) {
			reals := st.Virtuals[0].Reals
			reals[i].State, reals[i].Reason = state, reason
			st.Virtuals[0], st.Cluster.Members[0].Reals.Up = statustest.Web(reals...), st.Cluster.Members[0].Reals.Up-1
		}
	}
	standby := func(st *status.Status) {
		c := st.Cluster
		st.Active, c.Groups[0].State, c.Groups[0].Holder = false, "standby", "lb2"
		c.Members[0].Active, c.Members[1].Active = nil, c.Members[0].Active
	}
	down1, down2 := server(0, status.StateDown, "refused"), server(1, status.StateDown, "refused")
	idle1 := func(st *status.Status) { st.Virtuals[0].Reals[0].Weight = 0 }
	kernel := func(st *status.Status) { st.Kernel.Error = "no memory" }
	for want, changes := range map[string][]change{
		"OK - active, 1 service: 1 up, 2 servers: 2 up |":            nil,
		"OK - standby, 1 service":                                    {standby},
		"OK - active, 1 service: 1 up, 2 servers: 1 up, 1 drained |": {server(0, status.StateDrained, "")},

		"WARNING - web: 192.168.0.101:80 is down: a/b=1 c |":                 {server(0, status.StateDown, "a|b=1\nc")},
		"WARNING - web: 192.168.0.101:80 is down: xxx":                       {server(0, status.StateDown, strings.Repeat("x", 5000))},
		"WARNING - director lb2 is dead |":                                   {func(st *status.Status) { st.Cluster.Members[1].State = "dead" }},
		"WARNING - director lb2 is stopped |":                                {func(st *status.Status) { st.Cluster.Members[1].State = "left" }},
		"WARNING - director lb2: its configuration differs |":                {func(st *status.Status) { st.Cluster.Members[1].Skew = true }},
		"WARNING - this director can't take over":                            {standby, func(st *status.Status) { st.Cluster.Groups[0].State = "fault" }},
		"WARNING - connection sync: not running |":                           {func(st *status.Status) { st.Cluster.Sync.Enabled = true }},
		"WARNING - the last configuration change is not in effect: line 1 |": {func(st *status.Status) { st.Config.Error = "line 1" }},
		"WARNING - kernel: no memory |":                                      {standby, kernel},
		"WARNING - web: no real server is up;": {standby, down1, down2, func(st *status.Status) {
			st.Cluster.Members[0].WouldServe = []cluster.WouldServe{{Value: cluster.Unknown, Lacks: []string{"web"}}}
		}},

		"CRITICAL - web: no real server is up |":         {down1, down2},
		"CRITICAL - web: no real server is up | virt":    {standby, down1, down2},
		"CRITICAL - web: the fallback has the traffic":   {down1, idle1, server(1, status.StateFallback, "")},
		"CRITICAL - kernel: no memory |":                 {down1, kernel},
		"CRITICAL - group default: no director holds it": {standby, func(st *status.Status) { st.Cluster.Groups[0].Holder = "" }},
		"CRITICAL - address 192.168.0.105 is missing |":  {func(st *status.Status) { st.Addresses[0].State = status.AddressMissing }},
		"CRITICAL - web: clients fail: no answer |": {func(st *status.Status) {
			st.Virtuals[0].ClientsFail = &status.ClientFailure{Reason: "no answer"}
		}},
	} {
		st := pairStatus()
		for _, change := range changes {
			change(&st)
		}
		var r pluginReport
		var out bytes.Buffer
		statustest.Complete(&st, statustest.Now)
		r.add(st, nil)
		state, line := r.write(&out), out.String()
		if !strings.HasPrefix(line, "IPVSD "+want) || strings.Count(line, "\n") != 1 || strings.Count(line, "|") != 1 || len(line) > 1024 {
			t.Errorf("got %q, want one line that begins with %q", line, want)
		}
		if int(state) != strings.IndexByte("OWC", want[0]) {
			t.Errorf("%s: exit status %d", want, state)
		}
	}
}

func TestNagiosWithFailedRequest(t *testing.T) {
	for err, want := range map[error]pluginState{context.DeadlineExceeded: pluginCritical, errors.New("permission denied"): pluginUnknown} {
		var r pluginReport
		r.add(pairStatus(), nil) // of another instance
		r.add(status.Status{}, err)
		if got := r.write(new(bytes.Buffer)); got != want {
			t.Errorf("%v: state %d, want %d", err, got, want)
		}
	}
}

// TestNagiosPerformanceData uses the parser of the Monitoring Plugins project, from libmonitoring-plugin-perl.
func TestNagiosPerformanceData(t *testing.T) {
	const script = `printf "%s %s%s %s, ", $_->label, $_->value, $_->uom, $_->max
		for Monitoring::Plugin::Performance->parse_perfstring(shift)`
	st := pairStatus()
	statustest.Complete(&st, statustest.Now)
	data := performanceData([]status.Status{st})
	out, err := exec.Command("perl", "-MMonitoring::Plugin::Performance", "-e", script, data).CombinedOutput()
	want := "virtuals_up 1 1, reals_up 2 2, reals_down 0 2, directors_alive 2 2, active 1 1, " +
		"active_connections 23 , inactive_connections 78 , connections 5000c , "
	if err != nil || string(out) != want {
		t.Errorf("got %q (%v), want %q; \"make deps-test\" installs the parser", out, err, want)
	}
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
)

// controlSocket serves the commands as a director would, and returns the socket's path.
func controlSocket(t *testing.T, c api.Commands) string {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "ipvsd.sock")
	ln, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	c.Register(mux)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Second}
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { _ = server.Close() })
	return socket
}

// TestOperateCommands runs the commands against a control socket that stands for
// the director.
func TestOperateCommands(t *testing.T) {
	t.Setenv("SUDO_USER", "alice")
	asked := make(chan override.Request, 1)
	socket := controlSocket(t, api.Commands{OverrideAll: func(_ context.Context, _ override.Action, b override.Batch) override.Response {
		w := b.Requests[0]
		asked <- w
		if w.Real == "nobody" {
			return override.Response{Error: `no real server "nobody"; there are 10.0.0.1:80 (web)`}
		}
		return override.Response{
			Reals:     []override.Result{{Virtual: "web", Real: "10.0.0.1:80", State: status.StateDraining, Active: 3, Next: "weight 0, 3 connections left; out when they have ended"}},
			Steps:     []string{"-e -t 192.0.2.10:80 -r 10.0.0.1:80 -g -w 0"},
			Directors: []override.PeerResult{{Name: "lb2", Knows: true}, {Name: "lb3", Error: "it isn't there"}},
			Notes:     []string{"a note"},
			Warnings:  []string{"a warning"},
		}
	}})

	for _, tt := range []struct {
		args     []string
		want     override.Request // zero: nobody is asked
		code     int
		out, err string
	}{
		{
			args: []string{"drain", "10.0.0.1", "--deadline", "30m", "--virtual", "web", "--reason", "kernel update"},
			want: override.Request{Wish: override.Drain, Real: "10.0.0.1", Virtual: "web", Deadline: 30 * time.Minute, By: "alice", Reason: "kernel update"},
			out: `10.0.0.1:80 of web: weight 0, 3 connections left; out when they have ended
kernel: -e -t 192.0.2.10:80 -r 10.0.0.1:80 -g -w 0
director lb2: has received it
director lb3: hasn't received it yet: it isn't there; it will receive it as soon as it answers
note: a note
warning: a warning
`,
		},
		{args: []string{"disable", "nobody"}, want: override.Request{Wish: override.Disable, Real: "nobody", By: "alice"}, code: 1, err: "ipvsd: disable: no real server \"nobody\"; there are 10.0.0.1:80 (web)\n"},
		{args: []string{"enable", "nobody"}, want: override.Request{Wish: override.Enable, Real: "nobody", By: "alice"}, code: 1, err: "ipvsd: enable: no real server \"nobody\"; there are 10.0.0.1:80 (web)\n"},
		{args: []string{"drain", "10.0.0.1", "--deadline", "0s"}, code: 1, err: "ipvsd: drain: a deadline of 0s is not in the future; write a longer one, such as 30m, or use \"ipvsd disable\"\n"},
		{args: []string{"disable", "10.0.0.1", "--deadline", "30m"}, code: 1, err: "ipvsd: unknown flag: --deadline; \"ipvsd disable -h\" has the flags\n"},
		{
			args: []string{"enable", "nobody", "--by", "ben", "--all"}, want: override.Request{Wish: override.Enable, Real: "nobody", By: "ben", All: true},
			code: 1, err: "ipvsd: enable: no real server \"nobody\"; there are 10.0.0.1:80 (web)\n",
		},
		{args: []string{"enable", "web1", "--by", ""}, code: 1, err: "ipvsd: enable: --by needs a name of 1 to 52 bytes of printable text, not \"\"\n"},
		{args: []string{"drain"}, code: 1, err: "ipvsd: an argument is missing; write ipvsd drain REAL... [flags]\n"},
	} {
		t.Run(strings.Join(tt.args, " "), func(t *testing.T) {
			var out, stderr bytes.Buffer
			code := run(&env{stdout: &out, stderr: &stderr}, append(tt.args, "--socket", socket))
			if code != tt.code || stderr.String() != tt.err || out.String() != tt.out {
				t.Errorf("exit %d\n%s%s\nwant exit %d\n%s%s", code, &out, &stderr, tt.code, tt.out, tt.err)
			}
			var got override.Request
			select {
			case got = <-asked:
			default:
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("asked for (-want +got):\n%s", diff)
			}
		})
	}
	var out, stderr bytes.Buffer
	if code := run(&env{stdout: &out, stderr: &stderr}, []string{"enable", "10.0.0.1", "--socket", socket + ".none"}); code != 1 || !strings.Contains(stderr.String(), "no director is running") {
		t.Errorf("no director: exit %d, %s", code, &stderr)
	}
}

// TestWaitDrained shows drains to their end: 2 connections less each second.
func TestWaitDrained(t *testing.T) {
	reals := []override.Result{{Virtual: "web", Real: "192.0.2.11:80"}, {Virtual: "mail", Real: "192.0.2.11:25"}}
	for _, tc := range []struct {
		name    string
		last    string // the state once there is no connection
		cancel  time.Duration
		want    string
		problem string
	}{
		{
			"to the end", status.StateDrained, time.Hour,
			"1 of 2 real servers drained, 5 active connections left, cut in 1m0s\n" +
				"1 of 2 real servers drained, 3 active connections left, cut in 59s\n" +
				"1 of 2 real servers drained, 1 active connection left, cut in 58s\n" +
				"2 of 2 real servers drained, 0 active connections left\ndrained after 3s\n", "",
		},
		{
			"enabled meanwhile", status.StateUp, time.Hour,
			"1 of 2 real servers drained, 5 active connections left, cut in 1m0s\n" +
				"1 of 2 real servers drained, 3 active connections left, cut in 59s\n" +
				"1 of 2 real servers drained, 1 active connection left, cut in 58s\n",
			"drain: 192.0.2.11:80 of web is up: another command changed its state while this one waited",
		},
		{
			"interrupted", status.StateDrained, 1500 * time.Millisecond,
			"1 of 2 real servers drained, 5 active connections left, cut in 1m0s\n" +
				"1 of 2 real servers drained, 3 active connections left, cut in 59s\n" +
				"the drain continues; \"ipvsd status\" shows it\n", "exit status 1",
		},
		{
			"restarted meanwhile", "away", time.Hour,
			"1 of 2 real servers drained, 5 active connections left, cut in 1m0s\n" +
				"1 of 2 real servers drained, 3 active connections left, cut in 59s\n" +
				"1 of 2 real servers drained, 1 active connection left, cut in 58s\n" +
				"waiting for the director: no director is running\n" +
				"2 of 2 real servers drained, 0 active connections left\ndrained after 20s\n", "",
		},
		{
			"away for long", "gone", time.Hour,
			"1 of 2 real servers drained, 5 active connections left, cut in 1m0s\n" +
				"1 of 2 real servers drained, 3 active connections left, cut in 59s\n" +
				"1 of 2 real servers drained, 1 active connection left, cut in 58s\n" +
				"waiting for the director: no director is running\n",
			"the drain continues, but its progress can't be read: no director is running",
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start, deadline := time.Now(), time.Now().Add(time.Minute)
				ctx, cancel := context.WithTimeout(t.Context(), tc.cancel)
				defer cancel()
				ask := func(ctx context.Context) (status.Status, error) {
					web := status.Real{Address: "192.0.2.11:80", Verdict: "up", State: status.StateDraining, Hold: &status.Override{Deadline: &deadline}}
					if gone := 2 * int(time.Since(start).Seconds()); gone < 5 {
						web.Active, web.Inactive = uint32(5-gone), 7
					} else {
						web.State = tc.last
					}
					if away := time.Since(start) < 20*time.Second; web.State == "gone" || web.State == "away" && away {
						return status.Status{}, api.ErrNoDaemon
					} else if web.State == "away" {
						web.State = status.StateDrained
					}
					mail := status.Real{Address: "192.0.2.11:25", Verdict: "up", State: status.StateDrained}
					return status.Status{Virtuals: []status.Virtual{
						{Name: "web", Reals: []status.Real{web}}, {Name: "mail", Reals: []status.Real{mail}},
					}}, ctx.Err()
				}
				var out bytes.Buffer
				err := waitDrained(ctx, &out, ask, reals, "")
				got := errText(err)
				if exit, ok := errors.AsType[*exitError](err); ok {
					got = fmt.Sprintf("exit status %d", exit.code)
				}
				if got != tc.problem {
					t.Errorf("error %q, want %q", got, tc.problem)
				}
				if want := "\"ipvsd explain 192.0.2.11\" lists the clients\n" + tc.want; out.String() != want {
					t.Errorf("got:\n%s\nwant:\n%s", out.String(), want)
				}
			})
		})
	}
	if _, _, lost := drainProgress(&status.Status{}, reals, "", time.Now()); !strings.Contains(lost, "removed from the configuration") {
		t.Errorf("of an empty file: %q", lost)
	}
}

func TestDrainNamesExplainOnlyIfItWaits(t *testing.T) {
	web1 := override.Result{Virtual: "web", Real: "192.0.2.11:80", RealName: "web1"}
	web2 := override.Result{Virtual: "web", Real: "192.0.2.12:80"}
	for want, reals := range map[string][]override.Result{"web1": {web1}, "192.0.2.12": {web2}, "REAL": {web1, web2}} {
		if got := clientsHint(reals); !strings.Contains(got, `"ipvsd explain `+want+`"`) {
			t.Errorf("got %s, want it to name %s", got, want)
		}
	}
	drained := func(context.Context) (status.Status, error) {
		reals := []status.Real{{Address: web1.Real, Verdict: "up", State: status.StateDrained}}
		return status.Status{Virtuals: []status.Virtual{{Name: "web", Reals: reals}}}, nil
	}
	var out bytes.Buffer
	if err := waitDrained(t.Context(), &out, drained, []override.Result{web1}, ""); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(out.String(), "explain") {
		t.Errorf("a drain that is over printed %q, want no hint", &out)
	}
}

func errText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}

// TestJoinDrains has a machine whose web server drains, and whose mail server doesn't.
func TestJoinDrains(t *testing.T) {
	now := time.Now()
	hold := &status.Override{Wish: "drain", By: "anna", Reason: "new disk", Deadline: new(now.Add(time.Minute))}
	st := &status.Status{Virtuals: []status.Virtual{
		{Name: "web", Reals: []status.Real{{Address: "10.0.0.1:80", Verdict: "up", State: status.StateDraining, Hold: hold, Holds: []status.Override{*hold}}}},
		{Name: "mail", Reals: []status.Real{{Address: "10.0.0.1:25", Verdict: "up", State: status.StateUp}}},
	}}
	for _, tt := range []struct {
		request override.Request
		want    string
	}{
		{override.Request{Virtual: "web"}, "watch web"},
		{override.Request{}, "[mail 10.0.0.1:25 0s ] watch web"},
		{override.Request{Virtual: "mail"}, "[mail 10.0.0.1 0s ]"},
		{override.Request{Virtual: "web", Reason: "fan"}, "[web 10.0.0.1:80 1m0s fan] joins"},
		{override.Request{Virtual: "web", Reason: "new disk"}, "watch web"},
		{override.Request{Virtual: "web", Deadline: time.Hour}, "[web 10.0.0.1:80 1h0m0s new disk]"},
		{override.Request{Deadline: time.Hour, Reason: "fan"}, "[ 10.0.0.1 1h0m0s fan]"},
		{override.Request{Virtual: "web", MoveSessions: true}, "[web 10.0.0.1:80 1m0s new disk] move joins"},
		{override.Request{By: "ben"}, "[web 10.0.0.1:80 1m0s ] joins [mail 10.0.0.1:25 0s ]"},
		{override.Request{By: "ben", Deadline: time.Hour}, "[ 10.0.0.1 1h0m0s ]"},
	} {
		tt.request.Real = "10.0.0.1"
		if tt.request.By == "" {
			tt.request.By = hold.By
		}
		requests, running := joinDrains(indexReals(st).requested(tt.request), tt.request, tt.request.By, now)
		var got []string
		for _, r := range requests {
			got = append(got, fmt.Sprint([]any{r.Virtual, r.Real, r.Deadline, r.Reason}))
			if r.MoveSessions {
				got = append(got, "move")
			}
			if r.Joins {
				got = append(got, "joins")
			}
		}
		for _, r := range running {
			got = append(got, "watch "+r.Virtual)
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%+v: %q, want %q", tt.request, got, tt.want)
		}
	}
}

func TestChangesDrain(t *testing.T) {
	own := &status.Override{Reason: "new disk", MoveSessions: true}
	for _, tt := range []struct {
		name           string
		request        override.Request
		draining, want bool
	}{
		{"a new reason after the end", override.Request{Reason: "fan"}, false, true},
		{"the same reason", override.Request{Reason: "new disk"}, false, false},
		{"a deadline after the end", override.Request{Deadline: time.Hour}, false, false},
		{"a deadline before the end", override.Request{Deadline: time.Hour}, true, true},
		{"the sessions have moved", override.Request{MoveSessions: true}, true, false},
	} {
		if got := changesDrain(tt.request, own, tt.draining); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestRequestedReals(t *testing.T) {
	st := &status.Status{}
	for _, port := range []string{"80", "443"} {
		st.Virtuals = append(st.Virtuals, status.Virtual{Name: "web-" + port, Service: "192.0.2.10:" + port + "/tcp", Reals: []status.Real{
			{Name: "web1", Address: "192.0.2.11:" + port, Verdict: status.StateUp},
			{Address: "192.0.2.12:" + port, Verdict: status.StateUp},
		}})
	}
	st.Virtuals = append(st.Virtuals, status.Virtual{Name: "six", Service: "[fd00::10]:80/tcp", Reals: []status.Real{
		{Name: "web1", Address: "[fd00::11]:81", Verdict: status.StateUp},
	}})
	for request, want := range map[override.Request]string{
		{Real: "192.0.2.11"}:                         "192.0.2.11:80 192.0.2.11:443 [fd00::11]:81",
		{Real: "192.0.2.11", Wish: override.Disable}: "192.0.2.11:80 192.0.2.11:443",
		{Real: "web1"}:                               "192.0.2.11:80 192.0.2.11:443 [fd00::11]:81",
		{Real: "web1", Virtual: "web"}:               "192.0.2.11:80 192.0.2.11:443",
		{Real: "web1", Virtual: "web-80"}:            "192.0.2.11:80",
		{Real: "web1:443"}:                           "192.0.2.11:443",
		{Real: "web1", Virtual: "mail"}:              "",
		{Real: ""}:                                   "",
	} {
		var got []string
		for _, r := range indexReals(st).requested(request) {
			got = append(got, r.Address)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%+v: %v, want %s", request, got, want)
		}
	}
}

func TestBatchCommands(t *testing.T) {
	var today api.Commands
	today.OverrideAll = func(_ context.Context, wish override.Action, b override.Batch) override.Response {
		keep, _ := json.Marshal(b.Keep)
		return override.Response{Notes: []string{fmt.Sprintln(wish, len(b.Requests), string(keep))}}
	}
	today.Serving = func(_ context.Context, b override.Batch) override.Serving {
		return override.Serving{Done: b.Requests[0].Real == "up", Lines: []string{"a line"}}
	}
	for _, tt := range []struct {
		director api.Commands
		args     string
		code     int
		want     string
	}{
		{today, "disable a b --keep 2", 0, "disable 2 2"},
		{today, "drain a", 0, "drain 1 null"},
		{today, "drain a --keep 0", 0, "drain 1 0"},
		{today, "drain a --keep -1", 1, "--keep"},
		{today, "enable a --timeout 1s", 1, "needs --wait"},
		{today, "enable up b --wait", 0, "a line"},
		{today, "enable down --wait --timeout 1ms", 1, "they stay enabled"},
	} {
		var out bytes.Buffer
		code := run(&env{stdout: &out, stderr: &out}, append(strings.Fields(tt.args), "--socket", controlSocket(t, tt.director)))
		if code != tt.code || !strings.Contains(out.String(), tt.want) {
			t.Errorf("%s: exit %d\n%s", tt.args, code, &out)
		}
	}
}

func TestKeepInSingleRequest(t *testing.T) {
	socket := controlSocket(t, api.Commands{OverrideAll: func(_ context.Context, _ override.Action, b override.Batch) override.Response {
		return override.Response{Notes: []string{fmt.Sprint(b.Requests[0].Real, " ", b.Keep != nil)}}
	}})
	for body, want := range map[string]string{`{"real": "a"}`: "a false", `{"real": "a", "keep": 0}`: "a true"} {
		var a override.Response
		if err := api.NewClient(socket).Post(t.Context(), "/v1/drain", json.RawMessage(body), &a); err != nil {
			t.Fatal(err)
		}
		if a.Notes[0] != want {
			t.Errorf("%s: got %q, want %q", body, a.Notes[0], want)
		}
	}
}

func TestProgressCountsUDPFlows(t *testing.T) {
	reals := []status.Real{{Address: "10.0.0.1:53", Verdict: "up", State: status.StateDraining, Inactive: 2}}
	st := status.Status{Virtuals: []status.Virtual{
		{Name: "udp", Service: "192.0.2.10:53/udp", Reals: reals},
		{Name: "tcp", Service: "192.0.2.10:53/tcp", Reals: reals},
	}}
	got, _, _ := drainProgress(&st, []override.Result{{Virtual: "udp", Real: "10.0.0.1:53"}, {Virtual: "tcp", Real: "10.0.0.1:53"}}, "", time.Time{})
	if want := "0 of 2 real servers drained, 0 active connections and 2 UDP flows left"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	st.Virtuals[0].Service, st.Virtuals[0].Ports = "fwmark 118/ipv4", []string{"192.0.2.10:53/tcp", "192.0.2.10:53/udp"}
	got, _, _ = drainProgress(&st, []override.Result{{Virtual: "udp", Real: "10.0.0.1:53"}}, "", time.Time{})
	if want := "2 UDP flows or closed connections left"; !strings.HasSuffix(got, want) {
		t.Errorf("with a firewall mark: got %q, want %q", got, want)
	}
}

package main

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ipvsd/ipvsd/director/api"
	"github.com/ipvsd/ipvsd/director/override"
	"github.com/ipvsd/ipvsd/director/status"
)

// drainedDirector serves a whole status in which a real server of web is drained, whatever the query is.
// queries returns those of the requests for it.
func drainedDirector(t *testing.T, real string) (socket string, queries func() []string) {
	socket = filepath.Join(t.TempDir(), "ipvsd.sock")
	ln, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var asked []string
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/status", func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		asked = append(asked, r.URL.RawQuery)
		reals := []status.Real{{Address: real, Verdict: status.StateUp, State: status.StateDrained}}
		_ = json.NewEncoder(w).Encode(status.Status{Virtuals: []status.Virtual{{Name: "web", Reals: reals}}})
	})
	api.Commands{OverrideAll: func(context.Context, override.Action, override.Batch) override.Response {
		return override.Response{Reals: []override.Result{{Virtual: "web", Real: real}}}
	}}.Register(mux)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Second}
	go func() { _ = server.Serve(ln) }()
	t.Cleanup(func() { _ = server.Close() })
	return socket, func() []string {
		mu.Lock()
		defer mu.Unlock()
		return slices.Clone(asked)
	}
}

func TestDrainAsksOnlyForItsServers(t *testing.T) {
	socket, queries := drainedDirector(t, "10.0.0.1:80")
	var out bytes.Buffer
	args := append(strings.Fields("drain 10.0.0.1 --virtual web --wait --socket"), socket)
	if code := run(&env{stdout: &out, stderr: &out}, args); code != 0 {
		t.Fatalf("exit status %d:\n%s", code, &out)
	}
	want := []string{"part=reals&real=10.0.0.1&virtual=web", "part=reals", "part=reals&real=10.0.0.1%3A80"}
	if diff := cmp.Diff(want, queries()); diff != "" {
		t.Errorf("queries (-want +got):\n%s", diff)
	}
}

func TestShareOutAsksEachDirectorOnce(t *testing.T) {
	one, queries := drainedDirector(t, "10.0.0.1:80")
	two, _ := drainedDirector(t, "10.0.0.2:80")
	silent := filepath.Join(t.TempDir(), "none.sock")
	requests := []override.Request{{Real: "10.0.0.1"}, {Real: "10.0.0.2"}}
	_, got := shareOut(t.Context(), directors{one, two, silent}, requests)
	want := map[string][]override.Request{one: requests[:1], two: requests[1:], silent: requests}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("shares (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff([]string{"part=reals&real=10.0.0.1&real=10.0.0.2"}, queries()); diff != "" {
		t.Errorf("queries (-want +got):\n%s", diff)
	}
}

func TestNoteThatDrainStaysOnThisDirector(t *testing.T) {
	for _, unmanaged := range []bool{false, true} {
		socket := filepath.Join(t.TempDir(), "ipvsd.sock")
		ln, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		answer := func(w http.ResponseWriter, _ *http.Request) {
			_ = json.NewEncoder(w).Encode(status.Status{Addresses: []status.Address{{Unmanaged: unmanaged}}})
		}
		server := &http.Server{Handler: http.HandlerFunc(answer), ReadHeaderTimeout: time.Minute}
		go func() { _ = server.Serve(ln) }()
		t.Cleanup(func() { _ = server.Close() })

		var out bytes.Buffer
		(&env{stderr: &out}).noteIfLocal(t.Context(), directors{socket})
		if got := strings.Contains(out.String(), "affects only this director"); got != unmanaged {
			t.Errorf("another program moves the VIP: %t; got %q", unmanaged, &out)
		}
	}
}

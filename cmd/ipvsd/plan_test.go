package main

import (
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ipvsd/ipvsd/director/config"
	"github.com/ipvsd/ipvsd/director/kernel/snat"
)

func TestPlanWithoutFacts(t *testing.T) {
	cfg, _, err := config.Parse("a.toml", []byte("[[virtual]]\naddress = '192.0.2.1:80'\nreal = [{ address = '192.0.2.11' }]\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name    string
		running string // hash of the director's file; "": there is no director
		warning string
		untried bool
	}{
		{"no director", "", "no director answers on", false},
		{"the same file", cfg.Hash, "the loop is stuck", false},
		{"another file", "other", "the loop is stuck", true},
	} {
		socket := filepath.Join(t.TempDir(), "s")
		if c.running != "" {
			serveOnlyStatus(t, socket, `{"config": {"hash": "`+c.running+`"}}`)
		}
		var now machineNow
		if err := now.askDirector(t.Context(), socket); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		p, err := makePlan(cfg, now, storedState{}, func([]snat.Rule) (bool, error) { return false, nil })
		if err != nil || !strings.Contains(p.Warning, c.warning) || p.untried != c.untried {
			t.Errorf("%s: warning %q, untried %v, error %v", c.name, p.Warning, p.untried, err)
		}
	}
}

func serveOnlyStatus(t *testing.T, socket, status string) {
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/status" {
			http.Error(w, "the loop is stuck", http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, status)
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
}

func TestOutcomeOfPlan(t *testing.T) {
	for _, c := range []struct {
		name          string
		plan          plan
		exit2, inSync bool
	}{
		{"no change", plan{}, false, true},
		{"a step", plan{Steps: []planStep{{Step: "-A -f 1"}}}, true, false},
		{"only rules", plan{Marks: "The new nftables rules for firewall marks are: none."}, true, false},
		{"a changed check passes", plan{Checks: []planCheck{{Result: "up"}}}, false, false},
		{"a changed check fails", plan{Checks: []planCheck{{Result: "down"}}}, true, false},
		{"a check can't be run", plan{Checks: []planCheck{{Result: "unknown"}}, untried: true}, true, false},
	} {
		if got := c.plan.needsReview(); got != c.exit2 {
			t.Errorf("%s: got the exit status 2: %t, want %t", c.name, got, c.exit2)
		}
		var out strings.Builder
		writePlan(&out, &config.Config{}, c.plan)
		if strings.Contains(out.String(), "Nothing to do") != c.inSync {
			t.Errorf("%s: got %q, want nothing to do: %t", c.name, &out, c.inSync)
		}
	}
}

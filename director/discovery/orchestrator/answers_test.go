package orchestrator

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
)

// TestCostOfAnswers: many tiny values don't take much more memory than their text.
func TestCostOfAnswers(t *testing.T) {
	many := func(value string, n int) string { return "[" + strings.Repeat(value+",", n-1) + value + "]" }
	const docker, kube = "source=docker\nlabel=a\nport=80", "source=kubernetes\nservice=a/b\nport=80"
	for _, tt := range []struct {
		settings string
		answers  map[string]string
		want     string
	}{
		{docker, map[string]string{"/containers/json": many("{}", 1e6)}, "more than 200000 values"},
		{docker, map[string]string{"/containers/json": `[{"Ports": ` + many("{}", 1e6) + `}]`}, "? | container number 1 is skipped: it has more"},
		{kube, map[string]string{"/api/v1/namespaces/a/services/b": `{"spec": {"ports": ` + many("{}", 1e6) + `}}`}, "more than 200000 values"},
		{"source=swarm\nlabel=a\nport=80", map[string]string{
			"/nodes":    many(`{"Status": {"Addr": "10.0.0.1"}}`, 20_000),
			"/services": many(`{"Endpoint": {"Ports": [{"TargetPort": 80, "PublishedPort": 8}]}}`, 11),
		}, "more than 200000 real servers"},
	} {
		settings := mock(t, tt.answers) + tt.settings
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := describe(t, settings)
		runtime.ReadMemStats(&after)
		if mb := (after.TotalAlloc - before.TotalAlloc) >> 20; mb > 128 || !strings.Contains(got, tt.want) {
			t.Errorf("%q: %d MiB allocated; got %.200s, want %s", tt.settings, mb, got, tt.want)
		}
	}
}

// checkList asserts what the director relies on in any list.
func checkList(t *testing.T, source string, data []byte) {
	var groups []struct {
		Targets []string
		Labels  map[string]string
	}
	if err := json.Unmarshal(data, &groups); err != nil || len(groups) == 0 {
		t.Fatalf("%v: %s", err, data)
	}
	for _, g := range groups {
		for _, target := range g.Targets {
			addr, err := netip.ParseAddrPort(target)
			_, wrongWeight := strconv.ParseUint(g.Labels["weight"], 10, 16)
			if err != nil || wrongWeight != nil || addr.Port() == 0 || addr.Addr().IsUnspecified() || addr.Addr().Zone() != "" {
				t.Errorf("no real server: %+v", g)
			}
		}
	}
	if problem := groups[0].Labels["ipvsd_problem"]; len(problem) > 1000 || strings.ContainsAny(problem, "\n\x1b") {
		t.Errorf("the problem is no short line: %q", problem)
	}
	if groups[0].Labels["ipvsd_complete"] == "true" && (source == "nomad" || source == "kubernetes") {
		t.Errorf("%s can't know that its list is complete", source)
	}
}

// noNames makes each lookup of a host name fail without a question to any DNS server.
func noNames(f *testing.F) {
	before := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, io.EOF }}
	f.Cleanup(func() { net.DefaultResolver = before })
}

// FuzzAnswers gives each source with an API the same two answers.
func FuzzAnswers(f *testing.F) {
	f.Add(`[{"State": "running", "Labels": {"ipvsd.weight": "2"}, "NetworkSettings": {"Networks": {"a": {"IPAddress": "10.0.0.1"}}},
		"Ports": [{"IP": "::", "PrivatePort": 80, "PublicPort": 1}], "Address": "fd00::1", "Port": 1}]`, "")
	f.Add(`[{"ID": "1", "NodeID": "1", "ServiceID": "s", "ManagerStatus": {"Addr": "10.0.0.1:1"},
		"Status": {"State": "running", "PortStatus": {"Ports": [{"TargetPort": 80, "PublishedPort": 9}]}}}]`,
		`[{"ID": "s", "Endpoint": {"Ports": [{"TargetPort": 80, "PublishedPort": 8}, {"TargetPort": 80, "PublishMode": "host"}]}}]`)
	f.Add(`{"apps": [{"instances": 1, "tasks": [{"state": "TASK_RUNNING", "host": "10.0.0.1", "ports": [1]}]}]}`, "")
	f.Add(`{"items": [{"status": {"conditions": [{"type": "Ready", "status": "True"}],
		"addresses": [{"type": "InternalIP", "address": "10.0.0.1"}]}}]}`, `{"spec": {"ports": [{"port": 80, "nodePort": 8}]}}`)
	f.Add(`[{"Address": "::ffff:0.0.0.0", "Port": 1}, {"AllocID": "\u001b\n", "Address": "a.invalid"}]`, "")
	noNames(f)
	var answers atomic.Pointer[[2]string]
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		answer := answers.Load()[0]
		if strings.Contains(r.URL.Path, "/services") {
			answer = answers.Load()[1]
		}
		_, _ = io.WriteString(w, answer)
	})
	where := serve(f, h)
	f.Fuzz(func(t *testing.T, first, services string) {
		answers.Store(&[2]string{first, services})
		for _, source := range []string{"docker", "docker\nhost=10.0.0.7", "swarm", "nomad", "marathon", "kubernetes"} {
			s, err := parseSettings("f", where+"label=a\nport=80\nservice=a/b\nsource="+source, func(string) {})
			if err != nil {
				t.Fatal(err)
			}
			data, err := (&Lister{settings: s, messages: io.Discard}).List(t.Context())
			if err != nil {
				continue
			}
			checkList(t, source, data)
			if !json.Valid([]byte(first)) {
				t.Errorf("%s makes a list of what is no JSON: %s", source, data)
			}
		}
	})
}

// FuzzAWS: besides, nothing in an answer becomes an option of the program aws.
func FuzzAWS(f *testing.F) {
	const instances = `{"Reservations": [{"Instances": [{"State": {"Name": "running"}, "PrivateIpAddress": "10.0.0.1"}]}]}`
	for _, id := range []string{"i-01", "--debug", "file:///x"} {
		f.Add(`{"AutoScalingGroups": [{"Instances": [{"InstanceId": "`+id+`", "LifecycleState": "InService"}]}]}`, instances)
	}
	f.Setenv("PATH", filepath.Dir(write(f, "aws", `#!/bin/sh
[ "$3" = autoscaling ] && { printf %s "$GROUPS_ANSWER"; exit; }
shift 5
for id; do case $id in -* | *://*) echo "misread argument" >&2; exit 1 ;; esac; done
printf %s "$INSTANCES_ANSWER"`)))
	f.Fuzz(func(t *testing.T, groups, instances string) {
		t.Setenv("GROUPS_ANSWER", strings.ReplaceAll(groups, "\x00", ""))
		t.Setenv("INSTANCES_ANSWER", strings.ReplaceAll(instances, "\x00", ""))
		data, err := (&Lister{settings: settings{source: "aws", group: "web", port: 80}, messages: io.Discard}).List(t.Context())
		if err == nil {
			checkList(t, "aws", data)
		} else if strings.HasSuffix(err.Error(), "misread argument") {
			t.Error(err)
		}
	})
}

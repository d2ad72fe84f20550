package discover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The answers have the form that the documentation of each API shows, and besides
// the real servers also what must not be one.
const (
	containers = `[
	{"Id": "a1", "State": "running", "Labels": {"ipvsd": "web", "ipvsd.weight": "3"},
	 "Ports": [{"IP": "0.0.0.0", "PrivatePort": 80, "PublicPort": 32768, "Type": "tcp"}, {"IP": "::", "PrivatePort": 80, "PublicPort": 32768, "Type": "tcp"}, {"PrivatePort": 443, "Type": "tcp"}],
	 "NetworkSettings": {"Networks": {"none": {"IPAddress": ""}, "bridge": {"IPAddress": "172.17.0.2"}}}},
	{"Id": "a2", "State": "paused", "Labels": {"ipvsd": "web"}, "Ports": [], "NetworkSettings": {"Networks": {"bridge": {"IPAddress": "172.17.0.3"}}}}]`
	nodes = `[
	{"ID": "n1", "Spec": {"Role": "manager", "Availability": "active"}, "Status": {"State": "ready", "Addr": "10.0.0.1"}, "ManagerStatus": {"Leader": true}},
	{"ID": "n2", "Spec": {"Role": "worker", "Availability": "active"}, "Status": {"State": "ready", "Addr": "10.0.0.2"}},
	{"ID": "n3", "Spec": {"Role": "worker", "Availability": "drain"}, "Status": {"State": "ready", "Addr": "10.0.0.3"}},
	{"ID": "n4", "Spec": {"Role": "worker", "Availability": "active"}, "Status": {"State": "down", "Addr": "10.0.0.4"}}]`
	services = `[{"ID": "s1", "Spec": {"Name": "web", "Labels": {"ipvsd": "web"}},
	 "Endpoint": {"Ports": [{"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 30080, "PublishMode": "%s"}, {"Protocol": "tcp", "TargetPort": 443, "PublishedPort": 30443, "PublishMode": "ingress"}]}}]`
	tasks = `[
	{"ID": "t1", "ServiceID": "s1", "NodeID": "n2", "Status": {"State": "running", "PortStatus": {"Ports": [{"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 30080, "PublishMode": "host"}]}}},
	{"ID": "t2", "ServiceID": "s1", "NodeID": "n1", "Status": {"State": "starting", "PortStatus": {}}},
	{"ID": "t3", "ServiceID": "s1", "NodeID": "n3", "Status": {"State": "running", "PortStatus": {"Ports": [{"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 30080, "PublishMode": "host"}]}}},
	{"ID": "t4", "ServiceID": "s9", "NodeID": "n1", "Status": {"State": "running", "PortStatus": {"Ports": [{"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 30099, "PublishMode": "host"}]}}}]`
	nomadService = `[{"ServiceName": "web", "Address": "10.0.0.5", "Port": 23185, "Datacenter": "dc1"}, {"ServiceName": "web", "Address": "fd00::6", "Port": 23186, "Datacenter": "dc1"}]`
	apps         = `{"apps": [{"id": "/web", "labels": {"ipvsd": "web", "ipvsd.weight": "2"}, "tasks": [
	{"id": "web.1", "host": "127.0.0.1", "ports": [31045, 31046], "state": "TASK_RUNNING"}, {"id": "web.2", "host": "10.0.0.8", "ports": [31000], "state": "TASK_STAGING"}]}]}`
	kubeService = `{"kind": "Service", "spec": {"type": "NodePort", "ports": [{"name": "metrics", "port": 9100, "nodePort": 30100}, {"name": "http", "port": 80, "nodePort": 30080}]}}`
	kubeNodes   = `{"kind": "NodeList", "items": [
	{"metadata": {"name": "k1", "labels": {}}, "spec": {}, "status": {"addresses": [{"type": "Hostname", "address": "k1"}, {"type": "InternalIP", "address": "10.0.0.1"}], "conditions": [{"type": "DiskPressure", "status": "False"}, {"type": "Ready", "status": "True"}]}},
	{"metadata": {"name": "k2"}, "spec": {"unschedulable": true}, "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.2"}], "conditions": [{"type": "Ready", "status": "True"}]}},
	{"metadata": {"name": "k3"}, "spec": {}, "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.3"}], "conditions": [{"type": "Ready", "status": "Unknown"}]}},
	{"metadata": {"name": "k4", "labels": {"node.kubernetes.io/exclude-from-external-load-balancers": ""}}, "spec": {}, "status": {"addresses": [{"type": "InternalIP", "address": "10.0.0.4"}], "conditions": [{"type": "Ready", "status": "True"}]}}]}`

	// awsProgram stands in for AWS's own command line.
	awsProgram = `#!/bin/sh
case "$*" in
"--region eu-central-1 --output json autoscaling describe-auto-scaling-groups --auto-scaling-group-names web")
  echo '{"AutoScalingGroups": [{"AutoScalingGroupName": "web", "Instances": [
    {"InstanceId": "i-01", "LifecycleState": "InService"}, {"InstanceId": "i-02", "LifecycleState": "Terminating:Wait"}, {"InstanceId": "i-03", "LifecycleState": "InService"}]}]}' ;;
"--region eu-central-1 --output json ec2 describe-instances --instance-ids i-01 i-03")
  echo '{"Reservations": [{"Instances": [{"InstanceId": "i-01", "PrivateIpAddress": "10.0.0.1"}]}, {"Instances": [{"InstanceId": "i-03", "PrivateIpAddress": "10.0.0.3"}]}]}' ;;
*) echo "Unable to locate credentials" >&2; exit 253 ;;
esac
`
)

// TestMain builds ipvsd, unless the environment names a binary, and puts it into PATH.
func TestMain(m *testing.M) {
	syscall.Umask(0o022) // with the 002 of many users, the files in t.TempDir would not be trusted
	dir, err := os.MkdirTemp("", "ipvsd-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	provide := exec.Command("go", "build", "-o", dir+"/ipvsd", "../../cmd/ipvsd")
	if binary := os.Getenv("IPVSD_BINARY"); binary != "" {
		provide = exec.Command("ln", "-s", binary, dir+"/ipvsd")
	}
	if out, err := provide.CombinedOutput(); err != nil {
		log.Fatalf("%v: %s", err, out)
	}
	os.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	m.Run()
}

// orchestrators answers as all of them, on a TCP port and as Docker's socket.
func orchestrators(t *testing.T, answers map[string]string) (api *httptest.Server, socket string, env []string) {
	t.Helper()
	h := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		query, _ := url.QueryUnescape(r.URL.RawQuery)
		answer, ok := answers[strings.TrimSuffix(r.URL.Path+"?"+query, "?")]
		if !ok || strings.HasPrefix(r.URL.Path, "/api/") && r.Header.Get("Authorization") != "Bearer secret" {
			http.Error(w, r.URL.String(), http.StatusForbidden)
			return
		}
		_, _ = io.WriteString(w, answer)
	})
	dir := t.TempDir()
	l, err := net.Listen("unix", filepath.Join(dir, "docker.sock"))
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = http.Serve(l, h) }()
	t.Cleanup(func() { l.Close() })
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	if err := os.WriteFile(filepath.Join(dir, "aws"), []byte(awsProgram), 0o755); err != nil {
		t.Fatal(err)
	}
	return s, "socket=" + l.Addr().String(), append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
}

func write(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "web.conf")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestDiscover(t *testing.T) {
	const labelled = `?filters={"label":["ipvsd=web"]}`
	answers := map[string]string{
		"/containers/json" + labelled: containers,
		"/nodes":                      nodes,
		"/services" + labelled:        fmt.Sprintf(services, "ingress"),
		`/services?filters={"label":["mode=host"]}`:    fmt.Sprintf(services, "host"),
		`/tasks?filters={"desired-state":["running"]}`: tasks,
		"/v1/service/web": nomadService,
		"/v2/apps?label=ipvsd==web&embed=apps.tasks": apps,
		"/api/v1/namespaces/default/services/web":    kubeService,
		"/api/v1/nodes": kubeNodes,
	}
	server, socket, env := orchestrators(t, answers)
	api := server.URL
	for settings, want := range map[string]string{
		"source=docker\nlabel=ipvsd=web\nport=80":                                   "172.17.0.2:80/3",
		"source=docker\nlabel=ipvsd=web\nport=80\nhost=10.0.0.7":                    "10.0.0.7:32768/3",
		"source=swarm\nlabel=ipvsd=web\nport=80":                                    "10.0.0.1:30080/1 10.0.0.2:30080/1",
		"source=swarm\nlabel=mode=host\nport=80":                                    "10.0.0.2:30080/1",
		"source=nomad\nservice=web\napi=" + api:                                     "10.0.0.5:23185/1 [fd00::6]:23186/1",
		"source=marathon\nlabel=ipvsd=web\napi=" + api:                              "127.0.0.1:31045/2",
		"source=kubernetes\nservice=default/web\nport=80\ntoken=secret\napi=" + api: "10.0.0.1:30080/1",
		"source=aws\ngroup=web\nport=80\nregion=eu-central-1":                       "10.0.0.1:80/1 10.0.0.3:80/1",

		"source=kubernetes\nservice=default/web\nport=80\ntoken=wrong\napi=" + api: "",
		"source=aws\ngroup=other\nport=80\nregion=eu-central-1":                    "",
		"source=swarm\nlabel=none\nport=80":                                        "",
		"source=mesos":                                                             "",
	} {
		t.Run(strings.ReplaceAll(settings, "\n", ","), func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), "./discover", write(t, settings+"\n"+socket+"\n"))
			cmd.Env = env
			var stderr strings.Builder
			cmd.Stderr = &stderr
			out, err := cmd.Output()
			if want == "" {
				if err == nil || stderr.Len() == 0 {
					t.Errorf("no error, but %s%s", out, &stderr)
				}
				return
			}
			if err != nil {
				t.Fatalf("%v: %s", err, &stderr)
			}
			if got := targets(t, out); got != want {
				t.Errorf("%s, want %s", got, want)
			}
		})
	}
}

// targets describes a list: each address with its weight.
func targets(t *testing.T, text []byte) string {
	t.Helper()
	var groups []struct {
		Targets []string          `json:"targets"`
		Labels  map[string]string `json:"labels"`
	}
	if err := json.Unmarshal(text, &groups); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
	var out []string
	for _, g := range groups {
		out = append(out, strings.Join(g.Targets, ",")+"/"+g.Labels["weight"])
	}
	return strings.Join(out, " ")
}

// TestFile: the file exists only while the list can be read.
func TestFile(t *testing.T) {
	server, _, env := orchestrators(t, map[string]string{"/v1/service/web": nomadService})
	file := filepath.Join(t.TempDir(), "list.json")
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	cmd := exec.CommandContext(ctx, "./discover", write(t, "source=nomad\nservice=web\ninterval=0.1\napi="+server.URL+"\n"), file)
	cmd.Env = env
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { stop(); _ = cmd.Wait() }()
	for _, exists := range []bool{true, false} {
		for {
			text, err := os.ReadFile(file)
			if exists && err == nil && targets(t, text) != "" || !exists && os.IsNotExist(err) {
				break
			}
			if ctx.Err() != nil {
				t.Fatalf("file exists: never %v", exists)
			}
			time.Sleep(10 * time.Millisecond)
		}
		server.Close()
	}
}

func TestShellcheck(t *testing.T) {
	if out, err := exec.CommandContext(t.Context(), "shellcheck", "discover").CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

// TestUntrustedSettings: the script refuses settings that another user can change, before it runs any program with them.
func TestUntrustedSettings(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root to give files to another user")
	}
	server, _, _ := orchestrators(t, map[string]string{"/v1/service/web": nomadService})
	for change, want := range map[string]string{
		"true":                               "",
		"mv a/b c; ln -s ../c a/b":           "",
		"chmod 1777 a":                       "",
		"chown 65534 a/b/web.conf":           "web.conf belongs to the user nobody",
		"chown 65534 a/b":                    "b belongs to the user nobody",
		"chown 65534 a":                      "a belongs to the user nobody",
		"cd a/b; chgrp 65534 *; chmod 620 *": "can write",
		"chgrp 65534 a/b; chmod 775 a/b":     "can write",
		"chmod 757 a":                        "other users can write",
		"rm a/b/web.conf":                    "no such file",
		"cd a/b; rm *; mkfifo web.conf":      "not a regular file",
		"cd a/b; ln -sf loop web.conf; ln -s web.conf loop": "too many",
		"mkdir -m 777 c; mv a/b c; ln -s $PWD/c/b a/b":      "other users can write",
		"mv a/b c; ln -s ../c a/b; chown -h 65534 a/b":      "belongs to the user nobody",
	} {
		dir := t.TempDir()
		prepare := exec.CommandContext(t.Context(), "sh", "-ec", `umask 022; mkdir -p a/b; echo "$0" >a/b/web.conf; `+change,
			"source=nomad\nservice=web\napi="+server.URL)
		prepare.Dir = dir
		if out, err := prepare.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", change, err, out)
		}
		out, err := exec.CommandContext(t.Context(), "./discover", dir+"/a/b/web.conf").CombinedOutput()
		if (err == nil) != (want == "") || !strings.Contains(string(out), want) {
			t.Errorf("after %s: %v, want %q\n%s", change, err, want, out)
		}
	}
}

// TestSettingsAreNoOptions: no setting makes a program read or write a file.
func TestSettingsAreNoOptions(t *testing.T) {
	server, socket, env := orchestrators(t, map[string]string{"/v1/service/web": nomadService})
	dir := t.TempDir()
	marker := filepath.Join(dir, "marker")
	for name, text := range map[string]string{"web": "url=" + server.URL + "/v1/service/web\noutput=" + marker, "list": nomadService} {
		if err := errors.Join(os.MkdirAll(dir+"/v1/service", 0o700), os.WriteFile(dir+"/v1/service/"+name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	for _, settings := range []string{
		"source=nomad\nservice=web\napi=-K" + dir,
		"source=nomad\nservice=list\napi=file://" + dir,
		"source=docker\nport=--help",
		"source=aws\ngroup=file://" + marker,
	} {
		cmd := exec.CommandContext(t.Context(), "./discover", write(t, settings+"\n"+socket))
		cmd.Env = env
		out, err := cmd.CombinedOutput()
		if _, missing := os.Stat(marker); err == nil || missing == nil || strings.Contains(string(out), "10.0.0.5") {
			t.Errorf("%q: %v; marker: %v\n%s", settings, err, missing, out)
		}
	}
}

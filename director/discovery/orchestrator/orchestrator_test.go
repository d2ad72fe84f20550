package orchestrator

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func write(t testing.TB, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// mock answers on a port and on a socket, and returns the settings that name both. A key is a path, with or without its query.
func mock(t *testing.T, answers map[string]string) string {
	t.Helper()
	return serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, key := range []string{r.URL.RequestURI(), r.URL.Path} {
			if answer, ok := answers[key]; ok {
				_, _ = io.WriteString(w, answer)
				return
			}
		}
		http.Error(w, `{"message": "no such page"}`, http.StatusNotFound)
	}))
}

func serve(t testing.TB, h http.Handler) string {
	t.Helper()
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	l, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() { _ = http.Serve(l, h) }()
	return fmt.Sprintf("api=%s/\nsocket=%s\n", server.URL, l.Addr())
}

// describe returns the targets with weights and local addresses, "?" unless the list is complete, and the messages.
func describe(t *testing.T, settings string) string {
	t.Helper()
	var messages strings.Builder
	o, err := New(write(t, "web.conf", settings), &messages)
	if err != nil {
		t.Fatal(err)
	}
	messages.Reset() // mock names both api and socket, and one of them is unused
	data, err := o.List(t.Context())
	if err != nil {
		return "error: " + err.Error()
	}
	var groups []struct {
		Targets []string
		Labels  map[string]string
	}
	if err := json.Unmarshal(data, &groups); err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, g := range groups {
		for _, target := range g.Targets {
			out = append(out, strings.TrimSuffix(strings.TrimSuffix(target+"/"+g.Labels["weight"], "/1")+">"+g.Labels["ipvsd_local"], ">"))
		}
	}
	if groups[0].Labels["ipvsd_complete"] != "true" {
		out = append(out, "?")
	}
	if strings.Contains(messages.String(), "skipped") != (groups[0].Labels["ipvsd_problem"] != "") {
		t.Errorf("the director isn't told the same as the log: %s%s", &messages, data)
	}
	return strings.Join(out, " ") + strings.ReplaceAll(strings.TrimSuffix("\n"+messages.String(), "\n"), "\nipvsd: ", " | ")
}

func TestSources(t *testing.T) {
	const (
		docker, containers = "source=docker label=a port=80", "/containers/json"
		running            = `"Names": ["/c"], "State": "running"`
		good               = `{` + running + `, "NetworkSettings": {"Networks": {"bridge": {"IPAddress": "172.17.0.2"}}}}`
		twoNetworks        = `[{` + running + `, "NetworkSettings": {"Networks": {"db": {"IPAddress": "172.19.0.2"}, "web": {"IPAddress": "172.20.0.2"}}}}]`
		onHost             = `[{` + running + `, "HostConfig": {"NetworkMode": "host"}}]`
		published          = `[{` + running + `, "Ports": [{"IP": "0.0.0.0", "PrivatePort": 80, "PublicPort": 1, "Type": "tcp"},
			{"IP": "::", "PrivatePort": 80, "PublicPort": 2, "Type": "tcp"}, {"IP": "0.0.0.0", "PrivatePort": 80, "PublicPort": 3, "Type": "udp"},
			{"IP": "127.0.0.1", "PrivatePort": 80, "PublicPort": 4, "Type": "tcp"}, {"IP": "0.0.0.0", "PrivatePort": 53, "PublicPort": 5, "Type": "udp"}]}]`

		swarm = "source=swarm label=a port=80"
		nodes = `[{"ID": "1", "Status": {"State": "ready", "Addr": "0.0.0.0"}, "ManagerStatus": {"Addr": "10.0.0.1:2377"}},
			{"ID": "2", "Spec": {"Availability": "pause"}, "Status": {"State": "unknown", "Addr": "10.0.0.2"}},
			{"ID": "3", "Spec": {"Availability": "drain"}, "Status": {"State": "ready", "Addr": "10.0.0.3"}}`
		mesh = `[{"ID": "s", "Endpoint": {"Ports": [{"TargetPort": 80, "PublishedPort": 8}, {"Protocol": "udp", "TargetPort": 80, "PublishedPort": 9}]}}]`

		instances = `[{"Address": "10.0.0.1", "Port": 1, "Tags": ["live"]}, {"Address": "10.0.0.1", "Port": 2, "Tags": ["canary"]}]`

		kube, service = "source=kubernetes service=default/web port=80", "/api/v1/namespaces/default/services/web"
		dualStack     = `{"items": [{"status": {"conditions": [{"type": "Ready", "status": "True"}],
			"addresses": [{"type": "InternalIP", "address": "10.0.0.1"}, {"type": "InternalIP", "address": "fd00::1"}]}}]}`
	)
	for _, tt := range []struct {
		settings string
		answers  []string // paths and their answers
		want     string   // the beginning
	}{
		{docker, []string{containers, `[]`}, ""},
		{docker, []string{containers, `[{"Id": "a"}]`}, "?"},
		{docker, []string{containers, `null`}, "error: the answer has no list of containers"},
		{docker, []string{containers, `<html>`}, "error: GET /containers/json from "},
		{docker, []string{containers, `[{"State": 1}, ` + good + `]`}, "172.17.0.2:80 ? | container number 1 is skipped: State is an unexpected number"},
		{
			docker,
			[]string{containers, `[{` + running + `, "Labels": {"ipvsd.weight": "2x"}}, ` + good + `]`},
			`172.17.0.2:80 ? | container c is skipped: its label ipvsd.weight is "2x"`,
		},
		{docker, []string{containers, twoNetworks}, "172.19.0.2:80 | container c is in the networks db, web; the first"},
		{docker + " network=web", []string{containers, twoNetworks}, "172.20.0.2:80"},
		{docker + " network=x", []string{containers, twoNetworks}, " | container c is skipped: it is not in the network x, but in db, web"},
		{docker, []string{containers, onHost}, " | container c is skipped: it uses the network of the host; add"},
		{docker + " host=10.0.0.7", []string{containers, onHost}, "10.0.0.7:80"},
		{docker + " host=10.0.0.7", []string{containers, published}, "10.0.0.7:1"},
		{docker + " host=fd00::7", []string{containers, published}, "[fd00::7]:2"},
		{docker + " host=10.0.0.7 protocol=UDP", []string{containers, published}, "10.0.0.7:3"},
		{docker + " host=10.0.0.7 port=53", []string{containers, published}, "10.0.0.7:5"},
		{docker + " host=10.0.0.7 port=81", []string{containers, published}, " | container c is skipped: its port 81 is not published at 10.0.0.7"},

		{swarm, []string{"/nodes", nodes + "]", "/services", mesh}, "10.0.0.1:8>none 10.0.0.2:8>none"},
		{swarm, []string{
			"/nodes", nodes + `, {"ID": "4", "Status": {"State": "down"}}]`, "/services", mesh, "/info", `{"Swarm": {"NodeID": "1"}}`,
			"/networks/docker_gwbridge", `{"Containers": {"ingress-sbox": {"IPv4Address": "172.18.0.2/16"}}}`,
		}, "10.0.0.1:8>172.18.0.2:8 10.0.0.2:8>none ?"},
		{swarm, []string{"/nodes", `[{"ID": "1", "Status": {"Addr": "0.0.0.0"}}]`, "/services", mesh}, `? | node 1 is skipped: "0.0.0.0" is not`},
		{swarm, []string{"/nodes", nodes + "]", "/services", "[]"}, " | no service has the label a"},
		{swarm + " port=81", []string{"/nodes", nodes + "]", "/services", mesh}, " | service s is skipped: it doesn't publish port 81"},

		{"source=nomad service=web namespace=prod tag=live", []string{"/v1/service/web?namespace=prod", instances}, "10.0.0.1:1 ?"},
		{"source=nomad service=web?namespace=prod", []string{"/v1/service/web?namespace=prod", instances}, "10.0.0.1:1 10.0.0.1:2 ?"},
		{"source=nomad service=web", []string{"/v1/service/web", "[]"}, "? | the service web has no instance"},

		{"source=marathon label=a=b,c!=d,e==f", []string{
			"/v2/apps?label=a%3D%3Db%2Cc%21%3Dd%2Ce%3D%3Df&embed=apps.tasks", `{"apps": [
			{"container": {"portMappings": [{"containerPort": 80}]}, "tasks": [{"state": "TASK_RUNNING", "ipAddresses": [{"ipAddress": "9.0.0.2"}]}]},
			{"tasks": [{"id": "t", "state": "TASK_RUNNING", "host": "10.0.0.1"}, {"state": "TASK_UNREACHABLE", "host": "10.0.0.2", "ports": [1]}]}]}`,
		}, "9.0.0.2:80 ? | task t is skipped: it has no port"},
		{`source=marathon label=example.org/path=/a\=b`, []string{
			"/v2/apps?label=" + url.QueryEscape(`example.org\/path==\/a\=b`) + "&embed=apps.tasks", `{"apps": [
			{"container": {"docker": {"portMappings": [{"containerPort": 80}]}}, "tasks": [
				{"state": "TASK_RUNNING", "ports": [], "ipAddresses": [{"ipAddress": "9.0.0.2", "protocol": "IPv4"}]},
				{"state": "TASK_KILLING", "host": "10.0.0.1", "ports": [1]}, {"state": "TASK_STAGING", "host": "10.0.0.2", "ports": [1]}]},
			{"container": null, "tasks": [{"id": "t", "host": "10.0.0.3", "ports": [1]}]}]}`,
		}, "9.0.0.2:80 ? | task t is skipped: it has no state"},
		{"source=marathon label=a", []string{"/v2/apps", `{"apps": [{"instances": 0, "tasks": []}]}`}, ""},
		{"source=marathon label=a", []string{"/v2/apps", `{"apps": [{"instances": 1, "tasks": [{"state": "TASK_STAGING"}]}]}`}, "?"},
		{"source=marathon label=a", []string{"/v2/apps", `{"apps": [{"tasks": [{"state": "TASK_UNKNOWN"}]}]}`}, "?"},
		{"source=marathon label=a", []string{"/v2/apps", `{}`}, "error: the answer has no list of apps"},

		{kube + " namespace=prod", nil, "error: the settings service and namespace name different"},
		{kube, []string{service, `{"spec": {"ports": [{"port": 80}]}}`}, "error: the service default/web has no NodePort for port 80"},
		{kube, []string{service, `{"spec": {"ports": [{"port": 80, "nodePort": 8}]}}`, "/api/v1/nodes", dualStack}, "10.0.0.1:8 [fd00::1]:8 ?"},
		{
			kube,
			[]string{service, `{"spec": {"ipFamilies": ["IPv6"], "ports": [{"port": 80, "nodePort": 8}]}}`, "/api/v1/nodes", dualStack},
			"[fd00::1]:8 ?",
		},
		{kube, []string{service, `{"spec": {"ports": [{"port": 80, "nodePort": 8}]}}`, "/api/v1/nodes", `{"items": []}`}, "? | each node is"},
	} {
		answers := map[string]string{}
		for i := 0; i < len(tt.answers); i += 2 {
			answers[tt.answers[i]] = tt.answers[i+1]
		}
		got := describe(t, mock(t, answers)+strings.ReplaceAll(tt.settings, " ", "\n"))
		if hasMessage := strings.Contains(tt.want, "|") || strings.HasPrefix(tt.want, "error"); got != tt.want &&
			!(hasMessage && strings.HasPrefix(got, tt.want)) {
			t.Errorf("%s\ngot  %s\nwant %s", tt.settings, got, tt.want)
		}
	}
}

func TestAWS(t *testing.T) {
	t.Setenv("PATH", filepath.Dir(write(t, "aws", `#!/bin/sh
case "$*" in
*"names web") echo '{"AutoScalingGroups": [{"Instances": [{"InstanceId": "i-1", "LifecycleState": "InService"}]}]}' ;;
*"names none") echo '{"AutoScalingGroups": [{"Instances": []}]}' ;;
*"names odd") echo '{"AutoScalingGroups": [{}]}' ;;
*"names option") echo '{"AutoScalingGroups": [{"Instances": [{"InstanceId": "--debug", "LifecycleState": "InService"}]}]}' ;;
*"names two") echo '{"AutoScalingGroups": [{"Instances": [{"InstanceId": "i-3", "LifecycleState": "InService"},
  {"InstanceId": "i-4", "LifecycleState": "InService"}]}]}' ;;
*"ids i-3 i-4") echo '{"Reservations": [{"Instances": [{"InstanceId": "i-3", "PrivateIpAddress": "10.0.0.3"}]}]}' ;;
*autoscaling*) echo '{"AutoScalingGroups": []}' ;;
*) echo '{"Reservations": [{"Instances": [{"State": {"Name": "running"}, "PrivateIpAddress": "10.0.0.1"},
  {"InstanceId": "i-2", "State": {"Name": "terminated"}}]}]}' ;;
esac`)))
	for group, want := range map[string]string{
		"web": "10.0.0.1:80 | instance i-2 is skipped: it is terminated", "wbe": `error: there is no auto-scaling group "wbe"`,
		"odd": "error: aws autoscaling", "option": `? | instance "--debug" is skipped`, "two": "10.0.0.3:80 ?",
	} {
		if got := describe(t, "source=aws\nport=80\ngroup="+group); !strings.HasPrefix(got, want) {
			t.Errorf("%s, want %s", got, want)
		}
	}
	if got := describe(t, "source=aws\nport=80\ngroup=none"); got != "" {
		t.Errorf("an empty group: %s", got)
	}
}

// TestCredentials: a token file is read for each request, and ca decides which server is trusted.
func TestCredentials(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer new" {
			http.Error(w, "Permission denied", http.StatusForbidden)
			return
		}
		_, _ = io.WriteString(w, "[]")
	}))
	defer server.Close()
	token := write(t, "token", "old\n")
	settings := "source=nomad\nservice=web\napi=" + server.URL + "\ntoken_file=" + token
	if got := describe(t, settings); !strings.Contains(got, "certificate") {
		t.Errorf("without ca: %s", got)
	}
	ca := write(t, "ca", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	o, err := New(write(t, "web.conf", settings+"\nca="+ca), io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := o.List(t.Context()); err == nil || !strings.HasSuffix(err.Error(), "403 Forbidden: Permission denied") {
		t.Errorf("with the old token: %v", err)
	}
	if err := os.WriteFile(token, []byte("\ufeffnew\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := o.List(t.Context()); err != nil {
		t.Errorf("with the new token: %v", err)
	}
}

func TestSettings(t *testing.T) {
	for _, text := range []string{
		"source=docker\nlabel=a=b#c\nport=80\ninterval=90",
		"# web\n\nsource=aws\nport=x\nsource=Docker \nlabel=a=b#c\nport=80  \nhost=\ninterval=1.5m\n",
		"\ufeffexport SOURCE = 'docker' # here\r\n\u00a0label=\"a=b#c\"\r\nport=“80”\r\ninterval=90 s\t# slow\r\n",
	} {
		s, err := readSettings(write(t, "web.conf", text), func(string) {})
		if want := (settings{source: "docker", label: "a=b#c", port: 80, interval: 90 * time.Second, socket: s.socket}); err != nil || s != want {
			t.Errorf("%q: %+v, %v", text, s, err)
		}
	}
	for text, want := range map[string]string{
		"":                                     "f: a line source=… is missing",
		"source=docker\nlable=a":               `f:2: unknown setting "lable"; there are api, ca,`,
		"source docker":                        "f:1: this line has no =",
		"source=docker\nport=80":               "f: source=docker needs a line label=…",
		"source=mesos":                         `f:1: source: "mesos" is not one of aws, docker,`,
		"port=65536":                           `f:1: port: "65536" is not a number from 1 to 65535`,
		"interval=-1":                          `f:1: interval: "-1" is not a number of seconds`,
		"api=file:///etc":                      "f:1: api: not a URL",
		"group=file://x":                       `f:1: group: "file://x" is not a name`,
		"source=swarm\nlabel=a\nport=1\ntag=b": "f:4: tag is only for nomad",
	} {
		if _, err := parseSettings("f", text, func(string) {}); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

func FuzzSettings(f *testing.F) {
	f.Add("source=nomad\napi='x' # y\nservice=web\ninterval=2 s")
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := parseSettings("f", text, func(string) {}); err == nil && s.interval <= 0 || err != nil && len(err.Error()) > 1000 {
			t.Errorf("%+v, %v", s, err)
		}
	})
}

func TestUnusedSettings(t *testing.T) {
	const nomad, docker = "source=nomad api=http://a service=b ", "source=docker label=a port=1 "
	for text, want := range map[string]string{
		nomad + "tag=a tag=a":               "",
		nomad + "tag=a tag=b":               ":4: tag is set again in line 5",
		nomad + "label=a":                   ":4: label is only for docker, swarm, marathon",
		nomad + "port=1":                    ":4: port is only for docker,",
		nomad + "ca=/a":                     ":4: ca is only for an api with https://",
		docker + "api=http://a":             ":4: api is only for nomad, marathon, kubernetes",
		docker + "ca=/a":                    ":4: ca is only for nomad,",
		docker + "protocol=udp":             ":4: protocol is only for docker with host",
		docker + "network=a host=192.0.2.1": ":4: network is only for docker without host",
	} {
		var messages strings.Builder
		_, err := New(write(t, "web.conf", strings.ReplaceAll(text, " ", "\n")), &messages)
		if got := messages.String(); err != nil || strings.Count(got, "\n") != min(len(want), 1) || !strings.Contains(got, want) {
			t.Errorf("%s: %v, %q; want %q", text, err, got, want)
		}
	}
}

// TestAPIWithoutScheme has a server without TLS. It must get no credentials unless api begins with http://.
func TestAPIWithoutScheme(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "got <"+r.Header.Get("Authorization")+">", http.StatusNotFound)
	}))
	defer server.Close()
	const refused = "begin the setting api with http://"
	for lines, want := range map[string]string{
		"api=HOST":          "got <>",
		"api=HOST/v1":       "GET /v1/v1/service/web from",
		"api=HOST\ntoken=t": refused,
		"api=HOST\ntoken_file=" + write(t, "t", "t"): refused,
		"api=user:password@HOST":                     refused,
		"api=http://HOST\ntoken=t":                   "got <Bearer t>",
	} {
		lines = strings.Replace(lines, "HOST", server.Listener.Addr().String(), 1)
		if got := describe(t, "source=nomad\nservice=web\n"+lines); !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %q", lines, got, want)
		}
	}
}

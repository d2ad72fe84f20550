//go:build hashicorp

package discovery

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ipvsd/ipvsd/director/discovery/orchestrator"
)

// agent starts a real Consul or Nomad from PATH as the user nobody. `make test-hashicorp` runs these tests.
func agent(t *testing.T, argv ...string) {
	t.Helper()
	if links, err := net.Interfaces(); err != nil || len(links) != 1 {
		t.Fatal("these programs look for clouds and updates; run the test in a network namespace that has only lo")
	}
	dir, err := os.MkdirTemp("", "ipvsd-")
	if err != nil || os.Chown(dir, 65534, 65534) != nil {
		t.Fatal("no directory for nobody: ", err)
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + dir, "CHECKPOINT_DISABLE=1"}
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &out, 20*time.Second
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait()
		_ = os.RemoveAll(dir)
		if t.Failed() {
			t.Log(out.String()[max(0, out.Len()-2000):])
		}
	})
}

// until repeats try until it returns what is wanted.
func until(t *testing.T, want string, try func() string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(300 * time.Millisecond) {
		got := try()
		if got == want {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

func call(t *testing.T, method, url, body string) {
	t.Helper()
	until(t, "", func() string {
		q, _ := http.NewRequest(method, url, strings.NewReader(body))
		r, err := http.DefaultClient.Do(q)
		if err != nil {
			return err.Error()
		}
		defer r.Body.Close()
		if text, _ := io.ReadAll(r.Body); r.StatusCode != http.StatusOK {
			return r.Status + string(text)
		}
		return ""
	})
}

func TestRealConsul(t *testing.T) {
	agent(t, "consul", "agent", "-dev", "-log-level=warn")
	register := func(service, address string) {
		call(t, "PUT", "http://127.0.0.1:8500/v1/catalog/register",
			fmt.Sprintf(`{"Node": %q, "Address": %q, "Service": {"Service": %q, "Port": 80}}`, strings.ReplaceAll(address, ".", "-"), address, service))
	}
	resolver := netip.MustParseAddrPort("127.0.0.1:8600")
	for _, address := range []string{"10.0.0.1", "10.0.0.2", "web3.example.test"} {
		register("web", address)
	}
	f := follow("_web._tcp.service.consul", resolver, List{})
	if n := f.ask(t); n != 2 || !strings.Contains(strings.Join(f.list.Problems, ""), "web3.example.test") {
		t.Errorf("with an instance that has a host name: %+v", f.list)
	}
	call(t, "PUT", "http://127.0.0.1:8500/v1/catalog/deregister", `{"Node": "10-0-0-2"}`)
	if f.ask(t) != 1 {
		t.Errorf("after an instance has left: %+v", f.list)
	}
	typo := follow("_wbe._tcp.service.consul", resolver, List{})
	if typo.ask(t); !strings.Contains(typo.list.Error, "NXDOMAIN") {
		t.Errorf("a wrong name: %+v", typo.list)
	}

	const many = 1300 // more than fit into an answer
	for i := range many {
		register("many", fmt.Sprintf("10.1.%d.%d", i/250, 1+i%250))
	}
	f, n := follow("_many._tcp.service.consul", resolver, List{}), 0
	for i := range 25 {
		before := n
		if n = f.ask(t); n < before || i == 0 && n == many {
			t.Fatalf("answer %d: %d real servers after %d; %s", i+1, n, before, f.list.Error)
		}
	}
	if n != many {
		t.Errorf("%d of %d real servers; %s", n, many, f.list.Error)
	}
}

func TestRealNomad(t *testing.T) {
	const api = "http://127.0.0.1:4646"
	dir, err := os.MkdirTemp("", "ipvsd-")
	if err != nil || os.Chmod(dir, 0o755) != nil {
		t.Fatal("no directory: ", err)
	}
	defer os.RemoveAll(dir)
	write := func(name, text string) string {
		if err := os.WriteFile(dir+"/"+name, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return dir + "/" + name
	}
	agent(t, "nomad", "agent", "-dev", "-log-level=warn", "-config", write("nomad.hcl", `
		client {
			cpu_total_compute = 1000
			options = {
				"fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean,consul,vault"
				"driver.allowlist" = "raw_exec"
			}
		}
		consul {
			auto_advertise = false
			server_auto_join = false
			client_auto_join = false
		}`))
	run := func(port int) {
		call(t, "POST", api+"/v1/jobs", fmt.Sprintf(`{"Job": {"ID": "web", "Namespace": "prod", "TaskGroups": [{"Name": "web",
			"Update": {"Canary": 1, "MinHealthyTime": 1}, "Networks": [{"ReservedPorts": [{"Label": "http", "Value": %d}]}],
			"Services": [{"Name": "web", "Provider": "nomad", "PortLabel": "http", "Tags": ["live"], "CanaryTags": ["canary"]}],
			"Tasks": [{"Name": "web", "Driver": "raw_exec", "Config": {"command": "/bin/sleep", "args": ["300"]}}]}]}}`, port))
	}
	lists := func(settings, want string) {
		t.Helper()
		o, err := orchestrator.New(write("web.conf", "source=nomad\nservice=web\napi="+api+"/\n"+settings), io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		until(t, want, func() string {
			data, err := o.List(t.Context())
			if err != nil {
				return err.Error()
			}
			return parsed("list.json", data, List{})
		})
	}
	call(t, "POST", api+"/v1/namespace/prod", `{"Name": "prod"}`)
	run(8001)
	lists("namespace=prod", "127.0.0.1:8001")
	lists("", "error: "+errEmpty.Error())
	run(8002) // a canary
	lists("namespace=prod", "127.0.0.1:8001 127.0.0.1:8002")
	lists("namespace=prod\ntag=live", "127.0.0.1:8001")
	call(t, "DELETE", api+"/v1/job/web?namespace=prod", "")
	lists("namespace=prod", "error: "+errEmpty.Error())
}
